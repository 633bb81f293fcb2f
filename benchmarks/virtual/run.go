package virtual

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The virtual time allowed for clients to open their sessions, and for replicas to converge after the load.
const (
	openLimit   = 10 * time.Minute
	settleLimit = 2 * time.Minute
)

// errNoSessions means that the load could not start.
var errNoSessions = errors.New("virtual: the clients could not open their sessions")

// Run applies a load to a simulated cluster. Apart from its start time and machine description, the result depends only
// on the arguments. Run returns an error if ctx ends first.
func Run(ctx context.Context, cfg Config, load benchmarks.Load) (*benchmarks.Result, error) {
	w, err := newWorld(cfg, &load)
	if err != nil {
		return nil, err
	}
	return w.run(ctx)
}

func (w *world) run(ctx context.Context) (*benchmarks.Result, error) {
	if err := w.connect(ctx); err != nil {
		return nil, err
	}
	if err := w.drive(ctx); err != nil {
		return nil, err
	}
	res := w.tape.Result(ctx)
	res.Cost.OwnCPU, res.Cost.OwnMallocs = 0, 0
	return res, ctx.Err()
}

// connect opens the clients' sessions at staggered times.
func (w *world) connect(ctx context.Context) error {
	clients := slices.Concat(w.clients, w.colluders)
	for i, c := range clients {
		w.after(time.Duration(i)*100*time.Microsecond, c.open)
	}
	open := func() bool {
		for _, c := range clients {
			if c.own.Status().Session.Seq == 0 {
				return ctx.Err() != nil
			}
		}
		return true
	}
	if !w.play(w.every(1000, open), openLimit) {
		return errors.Join(fmt.Errorf("%w within %v", errNoSessions, openLimit), w.wrong)
	}
	return ctx.Err()
}

// every wraps an expensive condition so that only every nth call evaluates it.
func (w *world) every(n int, so func() bool) func() bool {
	k := 0
	return func() bool {
		k++
		return k%n == 0 && so()
	}
}

// drive sends operations and injects faults until the time is up, and then waits for outstanding operations.
func (w *world) drive(ctx context.Context) error {
	w.origin = w.now
	over, failed := false, error(nil)
	w.tape.Plan(func(at time.Duration, do func()) { w.later(w.origin.Add(at), do) }, func(err error) {
		over, failed = true, err
	})
	if w.load.Rate > 0 {
		stop := w.arrive()
		defer stop()
	} else {
		w.closeLoop()
	}
	w.play(func() bool { return over || w.wrong != nil || ctx.Err() != nil }, w.load.Warm+w.load.For+time.Second)
	if failed != nil || ctx.Err() != nil {
		return errors.Join(failed, ctx.Err())
	}
	drain := w.load.Drain
	if drain == 0 {
		drain = 10 * time.Second
	}
	w.play(w.every(100, w.answered), drain)
	w.abandon()
	return ctx.Err()
}

// closeLoop submits the first operations of a closed loop.
func (w *world) closeLoop() {
	for _, c := range w.clients {
		for range w.load.Outstanding {
			c.submit(w.now)
		}
	}
}

// arrive runs the open loop. Each arrival schedules the next one.
func (w *world) arrive() (stop func()) {
	i := 0
	next, stop := iter.Pull(w.tape.Arrivals())
	var plan func()
	plan = func() {
		at, more := next()
		if !more {
			return
		}
		w.later(w.origin.Add(at), func() {
			c := w.clients[i%len(w.clients)]
			i++
			c.submit(w.now)
			plan()
		})
	}
	plan()
	return stop
}

// sending reports whether the load still starts new operations.
func (w *world) sending() bool { return w.since(w.now) < w.load.Warm+w.load.For }

// since converts an instant to the time since the start of the warm-up.
func (w *world) since(t clock.Instant) time.Duration { return t.Sub(w.origin) }

func (w *world) answered() bool {
	for _, c := range w.clients {
		if !c.idle() {
			return w.wrong != nil
		}
	}
	return true
}

func (w *world) abandon() {
	for _, c := range w.clients {
		w.abandonAll(c, slices.Collect(maps.Values(c.under)))
		w.abandonAll(c, c.queue)
	}
}

func (w *world) abandonAll(c *client, ops []operation) {
	for _, o := range ops {
		w.tape.Abandoned(c.at, w.since(o.meant), w.since(w.now))
	}
}

// system adapts a simulation run to the interfaces of package benchmarks.
type system struct{ w *world }

// Name implements benchmarks.System.
func (s system) Name() string {
	if p := s.w.places; p != nil {
		return s.w.cfg.name() + p.Name()
	}
	return s.w.cfg.name()
}

// Class implements benchmarks.System.
func (s system) Class() string { return "C" }

// About implements benchmarks.System.
func (s system) About() []string {
	if p := s.w.places; p != nil {
		return append(s.w.cfg.about(), p.About()...)
	}
	return s.w.cfg.about()
}

// Dial implements benchmarks.System. It is unsupported, because the simulation has its own clients.
func (s system) Dial(context.Context, int) (benchmarks.Caller, error) {
	return nil, errors.ErrUnsupported
}

// Close implements benchmarks.System.
func (s system) Close() error { return nil }

// Check implements benchmarks.System.
func (s system) Check(_ context.Context, acknowledged, submitted uint64) error {
	w := s.w
	same := func() bool {
		for _, r := range w.replicas {
			if r.node != nil && !r.cpu.halted && (int(r.app.Point().Seq) != len(w.states)-1 || r.app.ops < acknowledged) {
				return w.wrong != nil
			}
		}
		return true
	}
	settled := w.play(w.every(100, same), settleLimit)
	for _, r := range w.replicas {
		if r.app.ops > submitted {
			w.unsafe("replica %d executed %d operations, but only %d were submitted", r.at, r.app.ops, submitted)
		}
	}
	if w.wrong != nil || settled {
		return w.wrong
	}
	return w.unsettled(acknowledged)
}

// unsettled explains why the running replicas have not converged.
func (w *world) unsettled(acknowledged uint64) error {
	var behind []int
	var most uint64
	for _, r := range w.replicas {
		if r.node == nil || r.cpu.halted {
			continue
		}
		most = max(most, r.app.ops)
		if int(r.app.Point().Seq) < len(w.states)-1 {
			behind = append(behind, r.at)
		}
	}
	if most < acknowledged {
		return fmt.Errorf("no replica has executed all %d acknowledged operations; the highest count is %d", acknowledged, most)
	}
	return fmt.Errorf("%w within %v: replicas %v have not reached block %d", benchmarks.ErrBehind, settleLimit, behind, len(w.states)-1)
}

// Counters implements benchmarks.Counted.
func (s system) Counters() (sum benchmarks.Counters) {
	for _, r := range s.w.replicas {
		r.spent.CPU = r.cpu.spent
		sum = sum.Plus(r.spent)
	}
	for _, c := range s.w.clients {
		s := c.own.Status().Stats
		sum = sum.Plus(benchmarks.Counters{Sent: s.Sent, Repeated: s.Retransmitted})
	}
	return sum
}

// Replicas implements benchmarks.Faulty.
func (s system) Replicas() int { return len(s.w.replicas) }

// Tolerates implements benchmarks.Faulty.
func (s system) Tolerates() int { return (len(s.w.replicas) - 1) / 3 }

// Primary implements benchmarks.Faulty.
func (s system) Primary() int { return int(s.w.door.Members().Primary(message.View(s.View()))) }

// View implements benchmarks.Faulty.
func (s system) View() (v uint64) {
	for _, r := range s.w.replicas {
		v = max(v, uint64(r.filter.View))
	}
	return v
}

// Kill implements benchmarks.Faulty.
func (s system) Kill(i int) error {
	s.w.replicas[i].die()
	return nil
}

// Start implements benchmarks.Faulty.
func (s system) Start(i int) error { return s.w.replicas[i].boot(false) }

// Pause implements benchmarks.Faulty. Incoming messages are queued until Resume.
func (s system) Pause(i int) error {
	s.w.replicas[i].cpu.halted = true
	return nil
}

// Resume implements benchmarks.Faulty.
func (s system) Resume(i int) error {
	p := &s.w.replicas[i].cpu
	p.halted = false
	p.begin()
	return nil
}

// Fail implements benchmarks.Failing for Config.Faulty, and for what CanFail accepts.
func (s system) Fail(i int, how benchmarks.Failure) error {
	if strings.HasPrefix(string(how), faulty.Prefix) {
		s.w.replicas[i].corrupt()
	} else {
		s.w.replicas[i].failing = how
	}
	return nil
}

// fails reports whether the replica has this failure. If so, the caller must give it an effect.
func (r *replica) fails(how benchmarks.Failure) bool {
	r.w.affected = r.w.affected || r.failing == how
	return r.failing == how
}

// TookEffect tells package benchmarks whether a failure has changed anything.
func (s system) TookEffect() (bool, error) { return s.w.affected, nil }

// CanFail accepts failures of processes, links, disks, replies and pieces. Other Byzantine behaviour is not simulated.
func (s system) CanFail(how benchmarks.Failure, _ bool) error {
	switch how {
	case benchmarks.Crash, benchmarks.Silence, benchmarks.Isolation, benchmarks.Muteness, benchmarks.Loss, benchmarks.StalledDisk,
		benchmarks.NoReplies, benchmarks.LateReplies, benchmarks.FalseReplies, benchmarks.FalsePieces, benchmarks.InvalidPieces:
		return nil
	}
	return fmt.Errorf("%w: %s cannot be simulated; use --class A or B", errors.ErrUnsupported, how)
}

// Heal implements benchmarks.Failing.
func (s system) Heal(i int) error {
	r := s.w.replicas[i]
	r.failing = ""
	r.member = nil
	r.disk.sync()
	return nil
}

var _ benchmarks.Failing = system{}
