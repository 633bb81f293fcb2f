package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Levels lists the behaviours that attack feature levels (spec F3, F5, X12). The first two have an effect only in a
// cluster that begins below the newest level.
var Levels = []Behaviour{
	{"lapsed-level", "requests a feature level with confirmations that have expired or are about to; breaks replicas that do not compare them with the block", "spec F3", newLapsedLevel},
	{"premature", "sends and proposes requests whose feature level may not have begun; breaks replicas that check only their signatures", "spec F5", newPremature},
	{"relabel", "forwards requests, and then copies that name the other form of signature; breaks signature caches that ignore the form", "spec X12", newRelabel},
}

// newLapsedLevel hides all statements from its core, which therefore never confirms the level. The behaviour confirms
// it only within its own level requests, and only up to a block that is already proposed or comes next.
func newLapsedLevel(e *Env) Sender {
	confirmations, level := make([]message.Request, e.Members().Len()), uint32(1)
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		r, ok := m.(*message.Requests)
		if !ok || len(r.List) != 1 || !e.member(from) || e.Members().Epoch() > 0 {
			return false
		}
		s, ok := r.List[0].Statement()
		if ok && s.Kind == message.StatementConfirms {
			confirmations[e.Members().Index(from)], level = r.List[0], s.Level
		}
		return ok && s.Kind != message.StatementTick
	})
	var last message.Seq
	return alongWith(e, func(_ message.ReplicaID, p *message.Prepare) {
		self := e.Members().Index(e.Self)
		if p.Seq <= last || p.Epoch > 0 || self < 0 || self >= len(confirmations) { // p.Epoch may be forged
			return
		}
		last = p.Seq
		until := max(uint64(p.Seq)+1-e.Draw("lapsed", 3), uint64(level))
		own := message.Statement{Kind: message.StatementConfirms, Level: level, Number: until}.Request(e.Key.Public())
		confirmations[self] = e.signedRequest(own)
		if !slices.ContainsFunc(confirmations, func(r message.Request) bool { return r.Sig == nil }) {
			e.Broadcast(&message.Requests{List: []message.Request{e.signedRequest(message.LevelRequest(own.Client, confirmations))}})
		}
	})
}

// prematureBlocks is the number of blocks for which newPremature attacks. Its requests would keep a run from ending.
const prematureBlocks = 8

// newPremature signs openings by digest. As a backup it submits them, and as primary it proposes one before each block
// of its core.
func newPremature(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		opening := func(s message.Seq) []message.Request {
			return []message.Request{e.signedRequest(message.Request{Type: message.RequestOpen, Client: e.Key.Public(), Number: uint64(s), ByDigest: true})}
		}
		switch m := m.(type) {
		case *message.PrePrepare:
			if m.Header.Seq <= prematureBlocks {
				p := message.Payload{Requests: opening(m.Header.Seq)}
				b := message.Body{Parent: m.Parent, Header: m.Header, Raw: message.AppendBatch(nil, p.Requests)}
				b.Header.PayloadKind = p.Kind()
				b.Header.SetPayload(b.Raw)
				e.proposeTo(to, e.base(b.Header.View), b)
			}
		case *message.Prepare:
			if m.Seq <= prematureBlocks && !e.Leads() {
				e.Send(to, &message.Requests{List: opening(m.Seq)})
			}
		}
		e.Send(to, m)
	}
}

// newRelabel forwards each request of a client twice, the second time with the other form of signature. A replica that
// takes the copy for the original would propose or accept a block that the others refuse.
func newRelabel(e *Env) Sender {
	e.onRequests(func(_ message.ReplicaID, r *message.Requests) {
		other := r.List[0]
		other.ByDigest = !other.ByDigest
		e.Broadcast(&message.Requests{List: r.List[:1]})
		e.Broadcast(&message.Requests{List: []message.Request{other}})
	})
	return e.Send
}

// signedRequest returns r, signed with the corrupted key.
func (e *Env) signedRequest(r message.Request) message.Request {
	if err := e.Door.SignRequest(e.Key, &r); err != nil {
		panic(err)
	}
	return r
}
