package state

// Lend implements access.View.
func (v accessedView) Lend(prefix string, rest []byte) []byte {
	value, err := v.db().Lend(userPrefix + prefix + string(rest))
	v.store.must(err)
	return value
}
