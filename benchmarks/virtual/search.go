package virtual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
)

// Findings is the outcome of Search.
type Findings struct {
	Candidates int           `json:"candidates"` // that were tried
	For        time.Duration `json:"for_ns"`     // the Load.For of each run

	FaultFree  Finding   `json:"fault_free"`
	Slowest    []Finding `json:"slowest"`              // up to three, the lowest throughput first
	Longest    *Finding  `json:"longest,omitempty"`    // the longest wait, or the one that exceeds its bound the most
	Saturating *Finding  `json:"saturating,omitempty"` // the worst flood that fills a link; the others leave those out
}

const (
	generation = 8  // candidates that are drawn together; it is fixed, so that a seed gives the same ones on any machine
	founders   = 16 // known and random candidates before the first variation
	parents    = 5  // the worst candidates, which are varied
	reported   = 3
)

// Search looks for the parameters of f faulty members (Config.Faulty) that leave the lowest throughput, and for those
// that make a client wait longest. The load must be a closed loop. If load.For is 0, runs last for a round of terms.
//
// Search estimates candidates, and then simulates the worst as completely as its budget of real time allows. It exceeds
// the budget only to try the first few candidates. cfg.Seed determines their sequence. progress may be nil, and is
// called with the interim findings. If ctx ends, Search returns those. It returns an error if a run is unsafe.
//
// An estimate simulates 4 seconds of each term, partly in bursts of load, and extrapolates the rest. It can therefore
// miss an attack that needs a long time under full load, underestimates ramp, and overestimates the wait under cover.
// Floods carry at most 640 KiB/s to each member, or less than twice that with large, so they fill only narrow links.
// The search tries neither convicted nor avoided.
//
// The bound on a wait is the sum of a term and four timeouts for each consecutive faulty primary, 5 seconds for the
// client's retransmission, and the longest wait without a fault.
func Search(ctx context.Context, cfg Config, load benchmarks.Load, budget time.Duration, progress func(*Findings)) (*Findings, error) {
	start := time.Now()
	s, err := newSearch(ctx, cfg, load)
	if err != nil {
		return nil, err
	}
	how, reserve := s.planConfirmation(time.Since(start), budget/2)
	exploring, stop := context.WithDeadline(ctx, start.Add(budget-reserve))
	defer stop()
	for err = s.explore(ctx); err == nil; err = s.explore(exploring) {
		if progress != nil {
			progress(s.findings(s.tried))
		}
	}
	if !errors.Is(err, exploring.Err()) {
		return nil, err
	}
	confirming, stop := context.WithDeadline(ctx, start.Add(budget))
	defer stop()
	return s.confirm(confirming, how)
}

// search is an evolutionary search: most candidates are variations of the worst so far.
type search struct {
	cfg   Config
	load  benchmarks.Load
	rng   *rand.Rand
	free  Finding // without a fault
	tried []Finding
	drawn map[string]bool
}

func newSearch(ctx context.Context, cfg Config, load benchmarks.Load) (*search, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if load.Rate != 0 {
		return nil, fmt.Errorf("%w: a search measures throughput, which needs a closed loop; remove the rate", benchmarks.ErrLoad)
	}
	// A round begins after the first term, and a view may outlast its term by some timeouts.
	load.For = cmp.Or(load.For, time.Duration(cfg.Replicas+1)*(cfg.term()+6*timeoutFloor))
	s := &search{cfg: cfg, load: load, rng: rand.New(rand.NewPCG(cfg.Seed, 3)), drawn: make(map[string]bool)} //nolint:gosec // not security-sensitive
	s.free, err = try(ctx, cfg, load, faulty.Member{Replicas: []int{1}}, shortened)
	if err == nil && s.free.PerSec == 0 {
		return nil, errTooShort
	}
	s.free.relativeTo(s.free)
	return s, err
}

var errTooShort = fmt.Errorf("%w: no operation completes even without a fault; increase the duration", benchmarks.ErrLoad)

// planConfirmation returns the fidelity for the finalists, and how much of the available time to reserve for them. cost
// is the time that the fault-free estimate took.
func (s *search) planConfirmation(cost, available time.Duration) (fidelity, time.Duration) {
	const runs = reported + 3
	short := Config{Term: min(s.cfg.term(), shortTerm)}
	burst := float64(burstTrips * s.load.Clients * s.load.Outstanding)
	wholeTerms := float64(cost) * float64(s.cfg.term()) / float64(short.Term) * runs / float64(min(runtime.GOMAXPROCS(0), generation))
	wholeLoad := wholeTerms * max(s.free.PerSec*short.burstPeriod().Seconds()/burst, 1)
	if wholeLoad <= max(float64(available), wholeTerms) {
		return complete, min(time.Duration(2*wholeLoad), available)
	}
	return sampled, min(time.Duration(wholeTerms), available)
}

// tryAll tries candidates in their order, several at a time. A finding is nil if ctx ended first.
func (s *search) tryAll(ctx context.Context, list []faulty.Member, how fidelity) ([]*Finding, error) {
	found, errs := make([]*Finding, len(list)), make([]error, len(list))
	slots := make(chan struct{}, min(runtime.GOMAXPROCS(0), generation))
	var running sync.WaitGroup
	for i, m := range list {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			f, err := try(ctx, s.cfg, s.load, m, how)
			if err == nil {
				found[i] = &f
			} else if !errors.Is(err, ctx.Err()) {
				errs[i] = err
			}
		})
	}
	running.Wait()
	return found, errors.Join(errs...)
}

// explore tries one generation of candidates.
func (s *search) explore(ctx context.Context) error {
	var list []faulty.Member
	for len(list) < generation {
		m := s.draw()
		if !s.drawn[m.String()] {
			s.drawn[m.String()] = true
			list = append(list, m)
		}
	}
	found, err := s.tryAll(ctx, list, shortened)
	for _, f := range found {
		if f != nil {
			f.relativeTo(s.free)
			s.tried = append(s.tried, *f)
		}
	}
	return cmp.Or(err, ctx.Err())
}

// draw returns a known attack, a random candidate, or a variation of one of the worst.
func (s *search) draw() faulty.Member {
	known := faulty.Known(s.cfg.Replicas)
	if len(s.drawn) < len(known) {
		return known[len(s.drawn)]
	}
	order := byPromise
	if s.rng.IntN(4) == 0 {
		order = byWait
	}
	list := worst(s.tried, order, false, parents)
	if len(s.tried) < founders || len(list) == 0 || s.rng.IntN(5) == 0 {
		return faulty.Random(s.rng, s.cfg.Replicas)
	}
	a, b := s.rng.IntN(len(list)), s.rng.IntN(len(list))
	return faulty.Vary(s.rng, s.cfg.Replicas, list[min(a, b)].member, list[max(a, b)].member)
}

// worst returns the first few findings in some order, among those that do or do not saturate a link.
func worst(all []Finding, order func(a, b Finding) int, saturating bool, count int) []Finding {
	list := slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return f.saturates != saturating })
	slices.SortStableFunc(list, order)
	return list[:min(count, len(list))]
}

func (s *search) findings(among []Finding) *Findings {
	f := &Findings{Candidates: len(s.tried), For: s.load.For, FaultFree: s.free, Slowest: worst(among, byShare, false, reported)}
	for _, longest := range worst(among, byWait, false, 1) {
		f.Longest = &longest
	}
	for _, flood := range worst(among, byShare, true, 1) {
		f.Saturating = &flood
	}
	return f
}

// finalists returns the candidates to report, the most important first.
func (s *search) finalists() (list []Finding) {
	for _, f := range slices.Concat(
		worst(s.tried, byShare, false, 1),
		worst(s.tried, byWait, false, 1),
		worst(s.tried, byShare, false, reported),
		worst(s.tried, byShare, true, 1),
	) {
		if !slices.ContainsFunc(list, func(old Finding) bool { return old.Parameters == f.Parameters }) {
			list = append(list, f)
		}
	}
	return list
}

// confirm runs the finalists again with a higher fidelity. Those that do not finish in time keep their estimates.
func (s *search) confirm(ctx context.Context, how fidelity) (*Findings, error) {
	finalists := s.finalists()
	list := []faulty.Member{s.free.member}
	for _, f := range finalists {
		list = append(list, f.member)
	}
	found, err := s.tryAll(ctx, list, how)
	switch {
	case err != nil:
		return nil, err
	case found[0] == nil:
		return s.findings(finalists), nil
	case found[0].PerSec == 0:
		return nil, errTooShort
	}
	s.free = *found[0]
	s.free.relativeTo(s.free)
	for i, f := range found[1:] {
		if f != nil {
			f.relativeTo(s.free)
			finalists[i] = *f
		}
	}
	return s.findings(finalists), nil
}
