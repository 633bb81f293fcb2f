package exec

// RecordKey is the key under which pbft.Config.Context carries Config.Record, which is not part of the public API.
type RecordKey struct{}

// record shows a block to Config.Record and then to observe, unless the session table is about to refuse the number of
// its results.
func (x *Executor) record(b Batch, results [][]byte, observe Observer) error {
	for _, show := range [...]Observer{x.cfg.Record, observe} {
		if show == nil || len(results) != b.Operations() {
			continue
		}
		if err := show(b, results); err != nil {
			return err
		}
	}
	return nil
}
