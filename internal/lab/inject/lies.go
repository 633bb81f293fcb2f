package inject

import (
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/host"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// lies maps each Byzantine failure to its behaviour.
var lies = map[benchmarks.Failure]func(timeout time.Duration, l *lie) liar.Behaviour{
	benchmarks.SlowProposals: func(timeout time.Duration, _ *lie) liar.Behaviour { return slow(timeout * 95 / 100) },
	benchmarks.Equivocation:  known("equivocate"),
	benchmarks.Censorship:    known("censor"),
	benchmarks.GarbageVotes:  known("bad-signatures", "far-votes", "zero-chain"),
	benchmarks.FetchFlood:    func(_ time.Duration, l *lie) liar.Behaviour { return flood(&l.over) },
	benchmarks.NoReplies:     known("no-replies"),
	benchmarks.LateReplies:   known("late-replies(" + benchmarks.ReplyDelay.String() + ")"),
	benchmarks.FalseReplies:  known("false-replies"),
	benchmarks.FalsePieces:   known("lying-relays"),
	benchmarks.InvalidPieces: known("invalid-pieces"),
}

func known(names ...string) func(time.Duration, *lie) liar.Behaviour {
	return func(time.Duration, *lie) liar.Behaviour {
		var list []liar.Behaviour
		for _, n := range names {
			b, err := liar.Parse(n)
			if err != nil {
				panic(err) // the names are constants
			}
			list = append(list, *b)
		}
		return liar.Compose(list...)
	}
}

// corruption returns the corruption for a Byzantine failure. Every behaviour also lies about reads and events, which
// does not count as the failure's effect. r.mu is held.
func (r *Replica) corruption(how benchmarks.Failure) corruption {
	if how == benchmarks.MemberFlood {
		return r.floodMembers
	}
	timeout := r.cfg.TimeoutMin
	if r.running != nil {
		timeout = r.running.Status().Timeout
	}
	return r.behave(func(l *lie) liar.Behaviour {
		return liar.Compose(lies[how](timeout, l), *liar.Find("false-answers"), *liar.Find("false-events"))
	}, message.KindRead, message.KindAnswers, message.KindEvents)
}

// behave returns the corruption that runs a behaviour of package liar. Changes to some kinds of messages may be uncounted.
func (r *Replica) behave(behaviour func(*lie) liar.Behaviour, uncounted ...message.Kind) corruption {
	return func(f *face, door *message.Door) *lie {
		l, w := new(lie), &witness{links: f.links, uncounted: uncounted}
		h := host.New(new(behaviour(l)), door, r.cfg.Key, r.cfg.Self, 1)
		l.send = w.watch(h.Wrap(w))
		l.handler = func(from transport.Peer, data []byte) {
			hidden := true
			h.Handler(func(transport.Peer, []byte) { hidden = false })(from, data)
			if hidden {
				w.count(data)
				return
			}
			f.engine(from, data)
		}
		return l
	}
}

// slow returns a primary that delays each proposal, and its own vote for it, by d without reordering them.
func slow(d time.Duration) liar.Behaviour {
	m := faulty.Member{Proposals: d}
	return m.Behaviour(faulty.Host{})
}

// flood requests the whole chain from all other replicas, a thousand times a second.
func flood(over *atomic.Bool) liar.Behaviour {
	return liar.Behaviour{Name: "flood", New: func(e *liar.Env) liar.Sender {
		var again func()
		again = func() {
			if over.Load() {
				return
			}
			for i := range e.Members().Len() {
				if id := e.Members().At(i).ID; id != e.Self {
					e.Send(id, &message.Fetch{From: e.Root(), Bodies: true})
				}
			}
			e.After(clock.Millisecond, again)
		}
		e.After(0, again)
		return e.Send
	}}
}
