package apply

import (
	"bytes"
	"errors"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// When replicas stop because the results of operations differ, each knows only digests of the others' results (spec
// C2). So its error shows its own results, and an operator can compare the errors of two replicas.

// Limits of the results that a replica keeps for that purpose: their number, the bytes of each, and the checkpoints. A
// replica may execute two intervals beyond the checkpoint that fails.
const (
	resultsMax     = 8
	resultBytesMax = 64
	checkpointsMax = 3
)

// recent holds the results of the newest operations before a checkpoint.
type recent struct {
	seq     message.Seq
	results []core.Result
}

// keepRecent stores the newest results at a checkpoint.
func (x *Executor) keepRecent(seq message.Seq) {
	e := recent{seq: seq, results: recentResults(x.Table())}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.recent = append(x.recent, e); len(x.recent) > checkpointsMax {
		x.recent = x.recent[1:]
	}
}

func recentResults(t *session.Table) (list []core.Result) {
	for id, a := range t.Recent() {
		for i, result := range resultsIn(&a.Reply) {
			if len(list) == resultsMax {
				return list
			}
			list = append(list, core.Result{
				Session: id, Number: a.Number, Index: i, Seq: a.Seq,
				Size: len(result), Start: bytes.Clone(result[:min(len(result), resultBytesMax)]),
			})
		}
	}
	return list
}

// resultsIn returns the first resultsMax results of a reply.
func resultsIn(r *session.Reply) (list [][]byte) {
	if r.Type != message.RequestBundle {
		return [][]byte{r.Result}
	}
	for rest := r.Result; len(rest) > 0 && len(list) < resultsMax; {
		part, after := message.CutPart(rest)
		rest = after
		_, more, _ := message.ParsePart(part, message.BundleMax) // encoded by this replica, so it is valid
		list = append(list, more...)
	}
	return list
}

// ShowResults adds the own results to an error about differing results.
func (x *Executor) ShowResults(err error) {
	all, _ := errors.AsType[*core.NondeterministicError](err)
	mine, _ := errors.AsType[*core.DivergedError](err)
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range x.recent {
		switch {
		case all != nil && all.Seq == e.seq:
			all.Results = e.results
		case mine != nil && mine.Seq == e.seq:
			mine.Results = core.ShowResults(e.results)
		}
	}
}
