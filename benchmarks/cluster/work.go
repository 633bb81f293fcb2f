package cluster

import (
	"sync"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
	"github.com/twothirds-bft/twothirds/state/signed"
)

func workOf(s *refusals.Summary) *benchmarks.Work {
	if s == nil {
		return nil
	}
	return &benchmarks.Work{Succeeded: s.Succeeded, Refused: s.Refused, DigestUnchanged: s.Unchanged, Summary: s.String(), Warning: s.Warning()}
}

// signedWork counts the refusals of an unknown application. It reports them only if the load has signed envelopes,
// because nothing else tells a client that the results are those of package state.
type signedWork struct {
	mu      sync.Mutex
	results refusals.Counter
	onState bool
}

func (w *signedWork) told(op, result []byte, err error) {
	if err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.results.Add(result)
	if !w.onState {
		_, malformed := signed.Parse(op)
		w.onState = malformed == nil
	}
}

// Work returns the counts since its last call, because a system may serve several runs.
func (w *signedWork) Work() (work *benchmarks.Work) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.onState {
		work = workOf(w.results.Summary(true))
	}
	w.results = refusals.Counter{}
	return work
}
