package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// wasting lists the behaviours that cause work which leads nowhere, or that have correct replicas cause it (spec D6).
var wasting = []Behaviour{
	{"forged-requests", "floods a victim with requests of which one is forged; breaks replicas that keep reading a link whatever it sends", "A52, spec D6", floodOf(forgedRequests)},
	{"sessionless", "floods a victim with valid requests that have no session; breaks replicas that only punish forgeries", "spec D6", floodOf(sessionlessRequests)},
	{"unproposed", "floods a victim with valid blocks that nobody has proposed; breaks replicas that only punish forgeries", "spec D6", floodOf(unproposedBody)},
	{"pause-others", "as primary, has backups relay pieces of no block, and vote for blocks that one of them lacks; breaks replicas that charge a member for all that is useless", "spec D6", newPauseOthers},
}

const (
	wasteFrames   = 120 // enough to use up a member's credit
	wasteRequests = 256 // in each frame
	wasteEvery    = 2 * clock.Millisecond
)

// floodOf sends a victim one burst of messages, as soon as the replica votes as a backup.
func floodOf(build func(*Env, []message.Request) message.Message) func(*Env) Sender {
	return func(e *Env) Sender {
		begun := false
		return alongWith(e, func(message.ReplicaID, *message.Prepare) {
			if begun || e.Leads() {
				return
			}
			begun = true
			victim := e.victim()
			for i := range wasteFrames {
				e.After(clock.Duration(i)*wasteEvery, func() { e.Send(victim, build(e, e.uselessRequests(uint64(i+1)))) })
			}
		})
	}
}

// uselessRequests returns copies of a request whose session cannot exist. A cache does not save the copies in one batch.
func (e *Env) uselessRequests(number uint64) []message.Request {
	r := message.Request{Client: e.Key.Public(), Session: message.SessionID{Seq: 1, Pos: 1 << 30}, Number: number, Awaited: number, Op: []byte("waste")}
	if err := e.Door.SignRequest(e.Key, &r); err != nil {
		panic(err)
	}
	return slices.Repeat([]message.Request{r}, wasteRequests)
}

func forgedRequests(_ *Env, list []message.Request) message.Message {
	list[len(list)-1].Op = []byte("forged")
	return &message.Requests{List: list}
}

func sessionlessRequests(_ *Env, list []message.Request) message.Message {
	return &message.Requests{List: list}
}

func unproposedBody(e *Env, list []message.Request) message.Message {
	return e.strayBody(1<<30, message.AppendBatch(nil, list))
}

// strayBody returns a block of the current view that extends no chain.
func (e *Env) strayBody(seq message.Seq, raw []byte) *message.Body {
	h := message.Header{Epoch: e.Members().Epoch(), View: e.core.Entered, Seq: seq, PayloadKind: message.PayloadBatch}
	h.SetPayload(raw)
	return &message.Body{Header: h, Raw: raw}
}

// newPauseOthers tries to have correct members pause each other's links. The victim gets only statuses, so the others'
// votes are of no use to it. With each vote, one backup gets a piece of no block, which it relays. One piece decodes
// nothing, so nobody suspects the primary.
func newPauseOthers(e *Env) Sender {
	const pieceBodyBytes = 16 << 10
	victim, relay := e.victim(), e.victim()
	return func(to message.ReplicaID, m message.Message) {
		if to != victim || m.Kind() == message.KindStatus {
			e.Send(to, m)
		}
		p, ok := m.(*message.Prepare)
		if !ok || to != relay || !e.Leads() || !dispersal.CodeOf(e.Members(), e.core.Entered).Usable() {
			return
		}
		raw := make([]byte, min(pieceBodyBytes, e.Door.Limits().PayloadBytes))
		for _, s := range dispersal.Split(e.Members(), e.strayBody(p.Seq+1, raw)) {
			if slices.Contains(s.To, relay) {
				e.Send(relay, s.Piece)
			}
		}
	}
}
