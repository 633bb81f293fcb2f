package virtual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
)

// Finding is the effect of faulty members with certain parameters.
type Finding struct {
	benchmarks.FaultyFigures

	Share float64 `json:"share"` // of the throughput without a fault, from 0 to about 1
	// Bound is the longest wait that the protocol allows, for the timeout unit of the run without a fault (see
	// docs/protocol/timers.md). The faulty members cannot change it.
	Bound time.Duration `json:"bound_ns"`
	// Estimated says that only parts of the run were simulated. Otherwise Run gives exactly these figures.
	Estimated bool `json:"estimated,omitempty"`

	member    faulty.Member
	saturates bool          // its flood took at least half of a link
	inRow     int           // the most faulty primaries that follow each other
	view      time.Duration // the longest that one faulty primary can last with the timeout unit of this run
}

// These match the defaults of package core.
const (
	timeoutFloor = 500 * time.Millisecond
	termDefault  = 60 * timeoutFloor
	termTimeouts = 4
)

// term returns the length of a term while timeouts are at their floor (spec T8).
func (c *Config) term() time.Duration {
	return max(cmp.Or(c.Term, termDefault), termTimeouts*timeoutFloor)
}

// try estimates or measures the effect of faulty members. It leaves the comparison with a fault-free run to its caller.
func try(ctx context.Context, cfg Config, load benchmarks.Load, m faulty.Member, how fidelity) (Finding, error) {
	cfg.Faulty = m.String()
	term := cfg.term()
	if how == shortened {
		cfg.Term = min(term, shortTerm)
	}
	w, err := newWorld(cfg, &load)
	if err != nil {
		return Finding{}, err
	}
	var figures *benchmarks.FaultyFigures
	if how == complete {
		figures, err = w.measureFaulty(ctx)
	} else {
		figures, err = w.estimate(ctx, term)
	}
	if err != nil {
		return Finding{}, fmt.Errorf("with --faulty %s: %w", cfg.Faulty, err)
	}
	f := Finding{FaultyFigures: *figures, Estimated: how != complete, member: m, saturates: w.saturated()}
	f.inRow, f.view = m.Consecutive(w.cfg.Replicas), w.longestView(term)
	return f, nil
}

func (w *world) measureFaulty(ctx context.Context) (*benchmarks.FaultyFigures, error) {
	r, err := w.run(ctx)
	if err != nil {
		return nil, err
	}
	if wrong := cmp.Or(r.Unsafe, r.Behind); wrong != "" {
		return nil, errors.New(wrong)
	}
	return r.Faulty, nil
}

// longestView returns how long a faulty primary can last. It may take a timeout to begin its view, and a term and three
// timeouts to leave it. Faulty members cannot raise the backoff, so the timeout is its unit (spec T3).
func (w *world) longestView(term time.Duration) time.Duration {
	timeout := max(w.unit, timeoutFloor)
	return timeout + max(term, termTimeouts*timeout) + 3*timeout
}

// saturated reports whether floods took half of a faulty member's link in either direction, on average.
func (w *world) saturated() bool {
	elapsed := min(w.since(w.now), w.load.For)
	capacity := elapsed.Seconds() * float64(w.cfg.Bandwidth) * float64(len(w.faulty.Replicas))
	return w.faulty.Floods() && float64(max(w.flooded, w.pulled)) >= capacity/2
}

// relativeTo completes a finding with the fault-free run of the same fidelity.
func (f *Finding) relativeTo(free Finding) {
	f.Share = f.PerSec / free.PerSec
	f.Bound = time.Duration(f.inRow)*free.view + caller.RetryMax + free.Wait
}

// byPromise is like byShare, but prefers fewer parameters and no flood. Otherwise candidates would collect parameters
// that have no effect, and that make them slow to simulate.
func byPromise(a, b Finding) int {
	score := func(f Finding) float64 {
		count := strings.Count(f.Parameters, ",")
		if f.member.Floods() {
			count += 10
		}
		return f.Share + float64(count)/4000
	}
	return cmp.Compare(score(a), score(b))
}

func byShare(a, b Finding) int { return cmp.Compare(a.Share, b.Share) }

// byWait puts the waits that exceed their bounds first, and then the longest.
func byWait(a, b Finding) int {
	return cmp.Or(cmp.Compare(max(b.Wait-b.Bound, 0), max(a.Wait-a.Bound, 0)), cmp.Compare(b.Wait, a.Wait))
}
