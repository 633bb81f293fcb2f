package fence

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A world simulates a few processes that share a counter. Each takes the lock, reads the counter, waits, and writes the
// next value. Their clocks are hours apart. They pause or crash, and so does the server, between any two steps.
type world struct {
	*rand.Rand
	now    int64
	events []event
	locks  *lock.Locks
	people []*person
	guard  guards

	gate    gate
	waiting []func()
	life    int // of the server's process
	counter int
	wrong   error
}

type event struct {
	at int64
	do func()
}

// guards are ways to protect the counter. All but the first are wrong.
type guards int

const (
	right   guards = iota
	before         // looks at the number before the access, not around it
	writes         // lets everyone read
	byTime         // lets in whose lease has not ended, by the clocks of its holder and the server
	forgets        // has the number in memory alone
)

const length = 10 * time.Second // of a lease

// person is a process that needs the lock.
type person struct {
	*world
	key     message.PublicKey
	ahead   int64 // its clock
	ppm     int64 // by which that is too fast
	awake   int64 // from when on
	dead    bool  // with the lock, which is the worst time
	others  lock.Patience
	number  uint64 // of the grant that it has; 0 after it was given back
	until   clock.Instant
	expires int64 // by a guard that goes by time
	left    int   // writes to do
}

func newWorld(seed uint64, guard guards) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), locks: lock.NewLocks(), guard: guard}
	for i := range 2 + w.IntN(2) {
		p := &person{world: w, key: message.PublicKey{byte(i)}, ahead: w.Int64N(int64(12 * time.Hour)), ppm: w.Int64N(8000) - 4000, left: 1 + w.IntN(2)}
		w.people = append(w.people, p)
		p.then(p.take)
	}
	return w
}

// run runs the simulation to its end.
func (w *world) run() error {
	for turns := 0; len(w.events) > 0 && w.wrong == nil; turns++ {
		if turns > 10_000 {
			return fmt.Errorf("after %v someone still waits", time.Duration(w.now))
		}
		next := 0
		for i, e := range w.events {
			if e.at < w.events[next].at {
				next = i
			}
		}
		e := w.events[next]
		w.events = slices.Delete(w.events, next, next+1)
		w.now = max(w.now, e.at)
		e.do()
	}
	return w.wrong
}

func (w *world) after(d time.Duration, do func()) {
	w.events = append(w.events, event{w.now + int64(d), do})
}

// step is how long anything takes: milliseconds, and now and then several leases.
func (w *world) step() time.Duration {
	if w.IntN(20) == 0 {
		return time.Duration(w.Int64N(int64(3 * length)))
	}
	return time.Duration(w.Int64N(int64(10 * time.Millisecond)))
}

// then has p do something after a step, once it is awake.
func (p *person) then(do func()) { p.later(p.step(), do) }

func (p *person) later(d time.Duration, do func()) {
	p.after(d, func() {
		switch {
		case p.dead:
			return
		case p.awake > p.now:
			p.later(time.Duration(p.awake-p.now), do)
			return
		case p.IntN(50) == 0:
			p.awake, p.dead = p.now+p.Int64N(int64(3*length)), p.number != 0 && p.IntN(5) == 0
		}
		do()
	})
}

func (p *person) clock() clock.Instant { return clock.At(1 + p.ahead + p.now + p.now/1_000_000*p.ppm) }

// take asks for the lock until it has it.
func (p *person) take() {
	asked, instead := p.clock(), p.others.InPlaceOf(p.clock())
	p.after(p.step(), func() { // it is ordered
		last := p.locks.Last
		p.locks.Apply(p.key, fmt.Sprintf("lock db %d %d %d", length.Milliseconds(), instead.Number, instead.Renewed))
		number, held := p.locks.Last, p.locks.Held["db"]
		if number == last {
			p.then(func() {
				p.others.Saw(p.clock(), held)
				p.later(length/4, p.take)
			})
			return
		}
		for _, o := range p.people {
			if o.number != 0 && o.until.After(o.clock()) {
				p.wrong = fmt.Errorf("grant %d is made, and the holder of %d has %v left", number, o.number, o.until.Sub(o.clock()))
			}
		}
		p.then(func() {
			p.number, p.until, p.expires = number, lock.Ends(asked, length), asked.Nanos()+int64(length)
			p.later(length/3, func() { p.renew(number) })
			p.then(p.work)
		})
	})
}

// renew keeps the lock as long as p has it.
func (p *person) renew(number uint64) {
	if p.number != number || !p.until.After(p.clock()) {
		return
	}
	asked := p.clock()
	p.after(p.step(), func() {
		if p.locks.Apply(p.key, fmt.Sprintf("renew db %d", number)) != "renewed" {
			return
		}
		p.then(func() {
			if p.number == number {
				p.until, p.expires = lock.Ends(asked, length), asked.Nanos()+int64(length)
				p.later(length/3, func() { p.renew(number) })
			}
		})
	})
}

// work adds one to the counter, and does not care whether the lock may be lost.
func (p *person) work() {
	seen := 0
	p.access(false, func() { seen = p.counter }, func(ok bool) {
		if !ok {
			p.take()
			return
		}
		p.access(true, func() {
			if p.counter != seen {
				p.wrong = fmt.Errorf("grant %d writes %d over %d", p.number, seen+1, p.counter)
			}
			p.counter = seen + 1
		}, func(ok bool) {
			if ok {
				p.left--
			}
			number := p.number
			p.number = 0
			p.after(p.step(), func() { p.locks.Apply(p.key, fmt.Sprintf("unlock db %d", number)) })
			if p.left > 0 {
				p.then(p.take)
			}
		})
	})
}

// access has the server touch the counter for p, as Guard.Do does, and tells whether it did.
func (p *person) access(write bool, touch func(), done func(ok bool)) {
	reply := func(ok bool) { p.then(func() { done(ok) }) }
	var enter func()
	run := func(leave func()) {
		life := p.life
		p.after(p.step(), func() {
			if p.life != life {
				reply(false) // the link broke
				return
			}
			touch()
			leave()
			reply(true)
		})
	}
	enter = func() {
		if p.IntN(50) == 0 {
			p.restart()
		}
		switch {
		case p.guard == writes && !write:
			run(func() {})
			return
		case p.guard == byTime:
			if p.expires < p.now {
				reply(false)
				return
			}
			run(func() {})
			return
		}
		for {
			switch p.gate.enter(p.number) {
			case stale:
				reply(false)
				return
			case waits:
				p.waiting = append(p.waiting, enter)
				return
			case saves:
				p.gate.open = p.number
			case runs:
				if p.guard == before {
					p.gate.leave()
					run(func() {})
					return
				}
				run(p.leave)
				return
			}
		}
	}
	p.after(p.step(), enter)
}

func (w *world) leave() {
	w.gate.leave()
	w.wake()
}

// wake retries the accesses that wait at the gate.
func (w *world) wake() {
	for _, enter := range w.waiting {
		w.after(0, enter)
	}
	w.waiting = nil
}

// restart ends the server's process with all accesses that run, and starts another.
func (w *world) restart() {
	w.life++
	w.gate = gate{highest: w.gate.open, open: w.gate.open}
	if w.guard == forgets {
		w.gate = gate{}
	}
	w.wake()
}

// No two holders of a lock get past the guard, however long anything pauses, and every process gets its turn.
func TestWorlds(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Pick[uint64](2000, 20_000) {
		require.NoError(t, newWorld(seed, right).run(), "seed %d", seed)
	}
}

// Each faulty guard lets a former holder overwrite what the next one wrote.
func TestWrongGuards(t *testing.T) {
	longtest.Slow(t)
	for guard, name := range map[guards]string{
		before: "checks before the access", writes: "lets everyone read", byTime: "goes by the holder's clock", forgets: "keeps the number in memory",
	} {
		seed := uint64(0)
		err := newWorld(seed, guard).run()
		for ; err == nil && seed < 20_000; err = newWorld(seed, guard).run() {
			seed++
		}
		require.ErrorContains(t, err, "over", name)
		t.Logf("a guard that %s, seed %d: %v", name, seed, err)
	}
}
