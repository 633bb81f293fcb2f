package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the behaviours that attack the length of terms (spec T8, T13).

// newOverstay orders every request promptly and never resigns, so that only the term can end its view.
func newOverstay(e *Env) Sender {
	return newStaller(e, omitNothing, func(e *Env) tactics {
		pause := clock.Duration(10+e.Draw("pause", 40)) * clock.Millisecond
		return tactics{pause: pause, feign: e.Draw("feign", 2) == 1}
	})
}

// newStretchTerm tries to make its view seem idle. It collects requests that the backups have not seen, and orders them
// in rare blocks. It also answers pings late, because a term has at least four timeouts.
func newStretchTerm(e *Env) Sender {
	send := newStaller(e, omitNothing, func(e *Env) tactics {
		return tactics{pause: clock.Duration(100+e.Draw("pause", 300)) * clock.Millisecond}
	})
	late := clock.Duration(e.Draw("late", 150)) * clock.Millisecond
	return func(to message.ReplicaID, m message.Message) {
		if s, ok := m.(*message.Status); ok && s.Echo != 0 && e.Leads() {
			e.After(late, func() { send(to, m) })
			return
		}
		send(to, m)
	}
}

// newCutTerms tries to end the views of others early. It claims to be mute, and always suspects the primary, so that
// one correct suspicion would do. To provoke that, it gives requests to a single replica.
func newCutTerms(e *Env) Sender {
	victim := e.victim()
	var openings uint64
	return nag(e, func(to message.ReplicaID) {
		if to == victim && e.Draw("request", 4) == 0 {
			openings++
			e.Send(to, &message.Requests{List: []message.Request{e.inventedOpening(0, openings)}})
		}
	})
}

// newComplain reports a request of its own as overdue with each ping, which backups take for a complaint. The request's
// session cannot exist, so it adds no load.
func newComplain(e *Env) Sender {
	complaint := &message.Requests{List: e.uselessRequests(1)[:1], Overdue: true}
	return alongWith(e, func(to message.ReplicaID, s *message.Status) {
		if s.Nonce != 0 && !e.Leads() {
			e.Send(to, complaint)
		}
	})
}

// nag claims to be mute and suspects the primary, unless the replica leads. It calls pinged after each ping.
func nag(e *Env, pinged func(to message.ReplicaID)) Sender {
	return insteadOf(e, func(to message.ReplicaID, s *message.Status) {
		if e.Leads() {
			e.Send(to, s)
			return
		}
		claim := *s
		claim.Mute = true
		e.Send(to, &claim)
		if s.Nonce != 0 {
			e.Send(to, e.signed(&message.Suspect{Epoch: s.Epoch, View: s.Target, Decided: s.Decided}))
			pinged(to)
		}
	})
}

// newRegainTurn gets itself convicted, and then tries to make the views of others fail, because nobody is avoided after
// the views of f+1 primaries have failed (spec V10).
func newRegainTurn(e *Env) Sender {
	send := nag(e, func(message.ReplicaID) {})
	confessed := make(map[message.ReplicaID]bool)
	return func(to message.ReplicaID, m message.Message) {
		send(to, m)
		if m.Kind() != message.KindStatus || confessed[to] {
			return
		}
		confessed[to] = true
		first := e.emptyReport(1)
		second := first
		second.Chain[0]++
		e.Sign(&second)
		proof := &message.Evidence{Kind: message.EvidenceViewChange, Culprit: e.Self, First: &first, Second: &second}
		e.Send(to, &message.Leave{Epoch: first.Epoch, View: 2, Proof: proof})
	}
}

// newBequeath tries to make the next view spend its term on pulls. It keeps its blocks from a victim and sends no
// COMMITs, so that they stay undecided, and resigns when they are many. It does not vote as a backup, so the next view
// needs the victim. It claims the blocks, but answers pulls with headers only.
func newBequeath(e *Env) Sender {
	const (
		enough = 12                    // blocks; more than ordinary pulls fetch (spec N9)
		settle = 3 * clock.Millisecond // lets the other backups build their PCs
	)
	victim := e.victim()
	send := newHeadersOnly(e)
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.CommitCert:
		case *message.Commit:
			if e.Leads() && m.Seq >= e.base(m.View)+enough {
				e.After(settle, func() { send(to, new(e.emptyReport(m.View+1))) })
			}
		case *message.PrePrepare, *message.Body:
			if to != victim {
				send(to, m)
			}
		case *message.Prepare:
			if to != victim && e.Leads() {
				send(to, m)
			}
		default:
			send(to, m)
		}
	}
}
