package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Behaviours in which all Byzantine replicas follow one plan. Some need a host that shows messages before their
// delivery.

// inSecondHalf reports whether a replica belongs to the second half of the correct ones.
func (b *Brain) inSecondHalf(id message.ReplicaID) bool {
	correct := b.correct()
	for i, c := range correct {
		if c == id {
			return 2*i >= len(correct)
		}
	}
	return false
}

// planFork splits the correct replicas into two halves. A Byzantine primary shows the second half a different chain.
// All Byzantine replicas vote for both chains, and each half sees only the votes for its own. It breaks quorums that
// can intersect only in faulty replicas (A13, A08; the twins of Bano et al., OPODIS 2021).
func planFork(*Env) func(*Env) Sender {
	q := &equivocator{twin: doubled, seesTwins: func(e *Env, to message.ReplicaID) bool { return e.Brain.inSecondHalf(to) }}
	return q.sender
}

// planBases equivocates on views: a Byzantine primary builds two NEW-VIEWs with different bases, one for each half, and
// all Byzantine replicas vote from the base that the receiver knows. It breaks replicas that count votes of two bases
// together (spec N3, V1).
func planBases(*Env) func(*Env) Sender {
	bases := make(map[message.View]message.Seq) // of the NEW-VIEWs for the second half
	return func(e *Env) Sender {
		b := newHistory(e)
		return func(to message.ReplicaID, m message.Message) {
			b.record(m)
			switch v := m.(type) {
			case *message.NewView:
				if other := b.twoNewViews(v); other != nil && e.Brain.inSecondHalf(to) {
					m = other
					putBounded(bases, v.View, 0)
					if other.Cert != nil {
						bases[v.View] = other.Cert.Seq
					}
				}
			case *message.Prepare:
				if base, ok := bases[v.View]; ok && e.Brain.inSecondHalf(to) && base < v.Base {
					c := *v
					c.Base = base
					m = e.signed(&c)
				}
			}
			e.Send(to, m)
		}
	}
}

// planBury lets a single correct replica learn of decisions: Byzantine replicas send COMMITs only to this victim, the
// victim's messages about decisions are dropped or delayed, and in view changes the Byzantine replicas report nothing.
// It breaks view changes that lose what a single correct replica may have decided (A04, A14).
func planBury(first *Env) func(*Env) Sender {
	first.Watch(func(from, _ message.ReplicaID, m message.Message) Verdict {
		if from != first.Brain.victimOf(first) {
			return Verdict{}
		}
		switch m.(type) {
		case *message.Commit, *message.ViewChange, *message.PrepareCert, *message.CommitCert, *message.Blocks, *message.Leave:
			return Verdict{Drop: true, Hold: clock.Second}
		}
		return Verdict{}
	})
	return func(e *Env) Sender {
		low := newLowReport(e)
		return func(to message.ReplicaID, m message.Message) {
			switch m.(type) {
			case *message.Commit, *message.CommitCert, *message.PrepareCert, *message.Blocks:
				if to != e.Brain.victimOf(e) {
					return
				}
			}
			low(to, m)
		}
	}
}

// planDeny cuts off the primary of each view as soon as any message of that view is sent, and Byzantine replicas do not
// propose. It breaks timeouts that do not grow, and replicas that stay in a view whose primary is gone (A72).
func planDeny(first *Env) func(*Env) Sender {
	view := message.View(0)
	first.Watch(func(from, to message.ReplicaID, m message.Message) Verdict {
		switch m := m.(type) {
		case *message.Prepare:
			view = max(view, m.View)
		case *message.NewView:
			view = max(view, m.View)
		}
		if p := first.Members().Primary(view); from == p || to == p {
			return Verdict{Drop: true, Hold: clock.Second}
		}
		return Verdict{}
	})
	return func(e *Env) Sender {
		return func(to message.ReplicaID, m message.Message) {
			if p, ok := m.(*message.PrePrepare); ok && e.Members().Primary(p.Header.View) == e.Self {
				return
			}
			e.Send(to, m)
		}
	}
}

// planHiddenLock lets a single correct replica, another one in each view, have a certificate, and keeps it from
// reporting that to the next primary. It breaks protocols in which a primary must know the highest lock and does not
// ask for it (A18; Cachin and Vukolic 2017 on Tendermint).
func planHiddenLock(first *Env) func(*Env) Sender {
	holder := func(v message.View) message.ReplicaID {
		correct := first.Brain.correct()
		return correct[uint64(v)%uint64(len(correct))]
	}
	first.Watch(func(from, to message.ReplicaID, m message.Message) Verdict {
		switch m := m.(type) {
		case *message.Prepare:
			if to != holder(m.View) && first.Members().Primary(m.View) != from {
				return Verdict{Drop: true, Hold: clock.Second}
			}
		case *message.ViewChange:
			if m.View > 0 && from == holder(m.View-1) {
				return Verdict{Drop: true, Hold: clock.Second}
			}
		}
		return Verdict{}
	})
	return func(e *Env) Sender {
		return func(to message.ReplicaID, m message.Message) {
			switch m := m.(type) {
			case *message.Prepare:
				if e.Members().Primary(m.View) != e.Self && to != holder(m.View) {
					return
				}
			case *message.PrepareCert, *message.Commit:
				return
			}
			e.Send(to, m)
		}
	}
}

// planStarve drops most messages to one correct replica for as long as the model allows, while the Byzantine replicas
// take its place in every quorum. It breaks replicas that cannot catch up beyond the window, and protocols that wait
// for the slowest replica (A74).
func planStarve(first *Env) func(*Env) Sender {
	first.Watch(func(_, to message.ReplicaID, _ message.Message) Verdict {
		if to == first.Brain.victimOf(first) {
			return Verdict{Drop: first.Draw("starve", 8) > 0, Hold: clock.Second}
		}
		return Verdict{}
	})
	return func(e *Env) Sender {
		return func(to message.ReplicaID, m message.Message) {
			if to != e.Brain.victimOf(e) {
				e.Send(to, m)
			}
		}
	}
}

// planLateHalf delays all messages to half of the correct replicas for as long as the bound on delays allows, and by
// more than their timeouts before that bound holds. It breaks mechanisms that draw conclusions from silence, such as
// leases and fast paths (A19; Momose 2019 on Sync HotStuff).
func planLateHalf(first *Env) func(*Env) Sender {
	first.Watch(func(_, to message.ReplicaID, _ message.Message) Verdict {
		if first.Brain.inSecondHalf(to) {
			return Verdict{Hold: 250 * clock.Millisecond}
		}
		return Verdict{}
	})
	return func(e *Env) Sender { return e.Send }
}

// planLateNewView delays NEW-VIEWs to one correct replica until others have moved on. It breaks replicas that enter any
// view that they are shown, and replicas that mistake a superseded view for a fork (spec V4).
func planLateNewView(first *Env) func(*Env) Sender {
	first.Watch(func(_, to message.ReplicaID, m message.Message) Verdict {
		if v, ok := m.(*message.NewView); ok && to == first.Brain.victimOf(first) {
			return Verdict{Hold: clock.Second, Drop: v.View%2 == 1}
		}
		return Verdict{}
	})
	return func(e *Env) Sender {
		resign := newResign(e)
		return func(to message.ReplicaID, m message.Message) { resign(to, m) }
	}
}

// planSecond has all Byzantine replicas support each suspicion of a correct replica, which is then enough to end a
// view, although f replicas alone are not. It breaks replicas that leave a view at f suspicions, or because of an
// expired one (A49).
func planSecond(*Env) func(*Env) Sender {
	second := func(e *Env, m *message.Suspect) {
		e.Broadcast(e.signed(&message.Suspect{Epoch: m.Epoch, View: m.View, Decided: m.Decided}))
		c := e.emptyReport(m.View + 1)
		e.Broadcast(&c)
	}
	return func(e *Env) Sender {
		said := make(map[message.View]clock.Instant)
		e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
			s, ok := m.(*message.Suspect)
			if ok && s.View < 1<<40 && (said[s.View].IsZero() || e.Now().Sub(said[s.View]) > 50*clock.Millisecond) {
				putBounded(said, s.View, e.Now())
				for _, l := range e.Brain.Liars() {
					second(l, s)
				}
			}
			return false
		})
		return e.Send
	}
}
