package faulty

import (
	"cmp"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Host provides what a faulty member needs beyond a liar.Env.
type Host struct {
	// Invent returns the key of an invented client.
	Invent func(i int) message.Signer
	// Feed gives the member's own engine requests in the name of another member. It must not block.
	Feed func(from message.ReplicaID, m *message.Requests)
	// Over reports whether the fault has ended.
	Over func() bool
	// Intake is the one through which the host passes incoming requests.
	Intake *Intake
}

// Behaviour returns what the member sends in place of its engine's messages, and in addition to them.
func (m *Member) Behaviour(h Host) liar.Behaviour {
	var list []liar.Behaviour
	if m.Lagging {
		list = append(list, *liar.Find("feign-lag"))
	}
	if m.Pulls {
		list = append(list, *liar.Find("reflect"))
	}
	if m.Convicted {
		list = append(list, *liar.Find("regain-turn"))
	}
	if m.FeignPull {
		list = append(list, liar.Behaviour{Name: "feign-pull", New: feignPull})
	}
	if m.Ramp > 0 {
		list = append(list, liar.Behaviour{Name: "ramp", New: func(e *liar.Env) liar.Sender { return m.ramp(e, h.Intake) }})
	}
	return liar.Compose(append(list,
		liar.Behaviour{Name: "claims", New: m.claims},
		liar.Behaviour{Name: "floods", New: func(e *liar.Env) liar.Sender { return m.floods(e, h) }},
		liar.Behaviour{Name: "delays", New: m.delays},
	)...)
}

// leads reports whether the primary of a view is faulty.
func (m *Member) leads(e *liar.Env, v message.View) bool {
	return m.Includes(int(e.Members().Primary(v)))
}

// claims falsifies statuses, and adds a SUSPECT to each ping.
func (m *Member) claims(e *liar.Env) liar.Sender {
	return func(to message.ReplicaID, msg message.Message) {
		s, ok := msg.(*message.Status)
		if !ok || m.Includes(int(to)) {
			e.Send(to, msg)
			return
		}
		claim := *s
		claim.Mute = s.Mute || m.Mute
		claim.Behind = s.Behind || m.Behind
		if m.FullWindow {
			claim.Stable = 0
		}
		if m.NoTip {
			claim.Tip = 0
		}
		if m.Ahead {
			claim.Decided += 2 * message.IntervalMax
		}
		e.Send(to, &claim)
		if m.Suspect && s.Nonce != 0 {
			suspect := &message.Suspect{Epoch: s.Epoch, View: s.Target, Decided: s.Decided}
			e.Sign(suspect)
			e.Send(to, suspect)
		}
	}
}

// feignPull reports an old certificate in its VIEW-CHANGEs, so that the others wait for it to pull their blocks (spec V6). A
// report below one of its COMMITs would convict it, so it withholds those, and reports the first that it has withheld.
func feignPull(e *liar.Env) liar.Sender {
	var first *message.Commit
	return func(to message.ReplicaID, msg message.Message) {
		switch msg := msg.(type) {
		case *message.Commit:
			first = cmp.Or(first, msg)
		case *message.ViewChange:
			claim := *msg
			if first != nil && first.View < msg.View {
				claim.Rank = message.Rank{Epoch: first.Epoch, View: first.View, Seq: first.Seq}
				claim.Chain = first.Chain
				e.Sign(&claim)
			}
			e.Send(to, &claim)
		case *message.NewView, *message.Leave: // each may contain the true report
		default:
			e.Send(to, msg)
		}
	}
}

// ramp lengthens the delay of direct requests while the member leads. Clients adapt their timeouts to the latency, so they
// are late to call the backups, which cannot time a request before that (spec X2, T11).
func (m *Member) ramp(e *liar.Env, in *Intake) liar.Sender {
	began := e.Now()
	return func(to message.ReplicaID, msg message.Message) {
		now := e.Now()
		if !e.Leads() {
			began = now
		}
		in.ramp.Store(int64(now.Sub(began)) * int64(m.Ramp) / 100)
		e.Send(to, msg)
	}
}

// delays holds back or drops messages. Those with the same delay keep their order.
func (m *Member) delays(e *liar.Env) liar.Sender {
	held := make(map[time.Duration][]func())
	return func(to message.ReplicaID, msg message.Message) {
		switch d := m.delay(e, msg); {
		case d == Omit, m.starves(e, to, msg):
		case d == 0:
			e.Send(to, msg)
		default:
			held[d] = append(held[d], func() { e.Send(to, msg) })
			e.After(d, func() { // real timers may fire in any order, so always send the oldest message
				held[d][0]()
				held[d] = held[d][1:]
			})
		}
	}
}

func (m *Member) delay(e *liar.Env, msg message.Message) time.Duration {
	switch msg := msg.(type) {
	case *message.PrePrepare, *message.Body:
		return m.Proposals
	case *message.Prepare:
		if e.Members().Primary(msg.View) == e.Self { // this vote signs the proposal
			return m.Proposals
		}
		return m.voteDelay(e, msg.View)
	case *message.Commit:
		return m.voteDelay(e, msg.View)
	case *message.Suspect:
		if m.leads(e, msg.View) {
			return Omit
		}
	case *message.Piece:
		return m.Pieces
	case *message.Checkpoint:
		return m.Checkpoints
	case *message.ViewChange:
		return m.ViewChanges
	case *message.NewView:
		return m.NewViews
	case *message.Status:
		return m.Statuses
	case *message.Blocks:
		return m.Blocks
	case *message.Replies, *message.Reply:
		return m.Replies
	}
	return 0
}

// voteDelay spares a faulty primary, which may need the vote to keep its view.
func (m *Member) voteDelay(e *liar.Env, v message.View) time.Duration {
	if m.leads(e, v) {
		return 0
	}
	return m.Votes
}

// starves reports whether a message is kept from a successor of a faulty primary. A successor that has fallen far
// behind declines its turn (spec V8).
func (m *Member) starves(e *liar.Env, to message.ReplicaID, msg message.Message) bool {
	switch msg.(type) {
	case *message.PrePrepare, *message.Body, *message.Piece, *message.Prepare, *message.Commit, *message.Blocks:
	default:
		return false
	}
	v := e.Core().Entered
	if !m.leads(e, v) {
		return false
	}
	for left := m.Starve; left > 0; v++ {
		if m.leads(e, v) {
			continue
		}
		if e.Members().Primary(v) == to {
			return true
		}
		left--
	}
	return false
}
