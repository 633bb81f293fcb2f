package virtual

import (
	"cmp"
	"context"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
)

// fidelity says how much of a run is simulated.
type fidelity int

const (
	shortened fidelity = iota // the load is sampled, and only the beginning and the end of each term are simulated
	sampled                   // the load is sampled
	complete
)

const (
	shortTerm   = 4 * time.Second
	sampleEvery = 100 * time.Millisecond
	stuckTerms  = 5 // a primary that has stayed for this many shortened terms is assumed to stay permanently
)

// estimator approximates the figures of a run with faulty members. The cluster may have a shorter term than the one
// that is asked for. The rest of each term is then assumed to be like its middle.
type estimator struct {
	w      *world
	term   time.Duration // that is asked for
	rounds faulty.Rounds

	view    uint64
	ticks   int           // since the view began
	middle  faulty.Sample // when the view had settled
	credit  float64       // of the sampler, at that time
	clients []progress    // at that time
	skipped faulty.Sample // the time and the operations that were not simulated
}

// progress says how many operations a client has completed, and when it completed the last.
type progress struct {
	done int
	at   clock.Instant
}

func (c *client) progress() progress { return progress{done: c.begun - len(c.under), at: c.served} }

// estimate runs until no further round of terms would end in time.
func (w *world) estimate(ctx context.Context, term time.Duration) (*benchmarks.FaultyFigures, error) {
	if err := w.connect(ctx); err != nil {
		return nil, err
	}
	w.origin = w.now
	w.sampler = &sampler{w: w, period: w.cfg.burstPeriod(), began: w.now, counted: w.now}
	w.closeLoop()
	for _, i := range w.faulty.Replicas {
		w.replicas[i].corrupt()
	}
	e := &estimator{w: w, term: term, rounds: faulty.Rounds{Replicas: w.cfg.Replicas}}
	f := &benchmarks.FaultyFigures{Parameters: w.cfg.Faulty}
	for over := false; !over && w.wrong == nil && ctx.Err() == nil; {
		e.tick()
		f.Wait = max(f.Wait, w.longestWaiting())
		perSecond, rounds, length := e.rounds.Rate()
		left := e.left()
		over = left <= 0 || rounds > f.Rounds && left < length
		f.PerSec, f.Rounds = perSecond, rounds
	}
	return f, cmp.Or(w.wrong, ctx.Err())
}

// tick simulates the time until the next sample.
func (e *estimator) tick() {
	w := e.w
	w.after(sampleEvery, func() {}) // the clock only moves to events
	w.rest(sampleEvery)
	view := system{w}.View()
	w.sampler.tick(view != e.view)
	e.ticks++
	const termTicks = int(shortTerm / sampleEvery)
	switch {
	case view != e.view:
		e.view = view
		e.ticks = 0
	case e.ticks == termTicks*4/10:
		e.beginMiddle()
	case e.ticks == termTicks*9/10:
		e.skip(e.term - w.longestTerm())
		e.beginMiddle()
	case e.term > w.cfg.term() && e.ticks > stuckTerms*int(w.longestTerm()/sampleEvery):
		e.skip(e.left())
	}
	e.rounds.Observe(e.sample())
}

func (e *estimator) left() time.Duration { return e.w.load.Warm + e.w.load.For - e.sample().At }

func (e *estimator) sample() faulty.Sample {
	w := e.w
	return faulty.Sample{At: w.since(w.now) + e.skipped.At, View: e.view, Done: float64(w.delivered) + w.sampler.credit + e.skipped.Done}
}

func (e *estimator) beginMiddle() {
	e.middle = e.sample()
	e.credit = e.w.sampler.credit
	e.clients = nil
	for _, c := range e.w.clients {
		e.clients = append(e.clients, c.progress())
	}
}

// middleRate returns the operations per second since the view settled. If latencies are long, it measures each client
// from one completion to another. A search would otherwise select the candidates whose counts were rounded down.
func (e *estimator) middleRate() (rate float64) {
	now := e.sample()
	observed := now.At - e.middle.At
	if e.w.sampler.credit > e.credit {
		return (now.Done - e.middle.Done) / observed.Seconds()
	}
	for i, c := range e.w.clients {
		from, to := e.clients[i], c.progress()
		took := min(max(to.at.Sub(from.at), observed*3/4), observed*5/4)
		rate += float64(to.done-from.done) / took.Seconds()
	}
	return rate
}

// skip accounts for the part of a view that is not simulated. Operations that have waited for most of the view would
// wait throughout that part too.
func (e *estimator) skip(rest time.Duration) {
	w := e.w
	rest = max(min(rest, e.left()), 0)
	e.skipped.Done += e.middleRate() * rest.Seconds()
	e.skipped.At += rest
	for _, c := range w.clients {
		for op, o := range c.under {
			if w.now.Sub(o.meant) > shortTerm*3/4 {
				o.skipped += rest
				c.under[op] = o
			}
		}
	}
}

// longestTerm returns the length of a term with the longest timeout so far (spec T8).
func (w *world) longestTerm() time.Duration { return max(w.cfg.term(), termTimeouts*w.timeout) }

// longestWaiting returns the age of the oldest operation in flight.
func (w *world) longestWaiting() (age time.Duration) {
	for _, c := range w.clients {
		for _, o := range c.under {
			age = max(age, w.now.Sub(o.meant)+o.skipped)
		}
	}
	return age
}
