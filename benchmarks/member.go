package benchmarks

import (
	"fmt"
	"io"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
)

// FaultyFigures measure a system in which some members are faulty during the whole measurement.
type FaultyFigures struct {
	Parameters string `json:"parameters"` // as 'twothirds bench --faulty' takes them

	// PerSec is the number of operations per second over Rounds whole rounds of views, in each of which every member
	// has one turn as the primary. If Rounds is 0, it covers the whole measurement.
	PerSec float64 `json:"per_s"`
	Rounds int     `json:"rounds"`

	// Wait is the longest time that a client waited for an operation, including those still unanswered at the end.
	Wait time.Duration `json:"wait_ns"`
}

// withMembers is a system that may be configured with faulty members.
type withMembers interface {
	Failing
	// FaultyMembers returns their parameters, or "" if all members are correct.
	FaultyMembers() string
}

// planFaults prepares the load's fault or the system's faulty members.
func (r *run) planFaults() (err error) {
	s, ok := r.system.(withMembers)
	if !ok || s.FaultyMembers() == "" {
		if r.load.Fault != "" {
			r.inject, err = newInjector(r.load.Fault, r.system)
		}
		return err
	}
	if r.load.Fault != "" {
		return fmt.Errorf("%w: fault %s cannot be combined with faulty members", ErrLoad, r.load.Fault)
	}
	m, err := faulty.Parse(s.FaultyMembers(), s.Replicas())
	if err != nil {
		return err
	}
	fault := &Fault{Name: m.String(), how: Failure(faulty.Prefix + m.String()), who: func(Faulty) []int { return m.Replicas }}
	r.inject = &injector{fault: fault, system: s, rounds: &faulty.Rounds{Replicas: s.Replicas()}}
	return nil
}

// memberSteps returns the schedule of faulty members. They recover at the end, so that all replicas can be compared.
func (x *injector) memberSteps(l *Load, rec *recorder) []step {
	observe := func(now func() time.Duration) error {
		view := x.system.View()
		x.rounds.Observe(faulty.Sample{At: now(), View: view, Done: float64(rec.acknowledged.Load())})
		return nil
	}
	steps := []step{{l.Warm, func(now func() time.Duration) error { return x.begin(now, l, rec) }}}
	for at := l.Warm; at < l.total(); at += intervalLength {
		steps = append(steps, step{at, observe})
	}
	return append(steps, step{l.total(), observe}, step{l.total(), func(func() time.Duration) error { return x.healAll() }})
}

func (x *injector) memberFigures(rec *recorder) *FaultyFigures {
	f := &FaultyFigures{Parameters: x.fault.Name, Wait: rec.longestWait()}
	f.PerSec, f.Rounds, _ = x.rounds.Rate()
	return f
}

func (r *Result) membersText(w io.Writer) {
	f := r.Faulty
	if f == nil {
		return
	}
	period := fmt.Sprintf("whole rounds of terms (%d)", f.Rounds)
	if f.Rounds == 0 {
		period = "the measurement, which is not a whole number of rounds of terms; increase --for"
	}
	fmt.Fprintf(w, "  faulty       %s\n", f.Parameters)
	fmt.Fprintf(w, "    throughput %.1f/s over %s\n", f.PerSec, period)
	fmt.Fprintf(w, "    wait       at most %v\n", short(f.Wait))
}
