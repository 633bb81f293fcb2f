package faulty

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// wasteRequests is the number of requests in each frame of waste, which is one batch of signatures.
const wasteRequests = 256

// unproposedSeq is the seq of the blocks that nobody has proposed.
const unproposedSeq = 1 << 40

// InFlood reports whether a faulty member's message may belong to a flood.
func InFlood(m message.Message) bool {
	body, ok := m.(*message.Body)
	return m.Kind() == message.KindRequests || ok && body.Header.Seq == unproposedSeq
}

// waste starts the floods of frames that replicas verify and then throw away (spec D6).
func (f *flood) waste() {
	f.sendWaste(f.member.Forged, func(list []message.Request) message.Message {
		list[len(list)-1].Op = []byte("forged")
		return &message.Requests{List: list}
	})
	f.sendWaste(f.member.Sessionless, func(list []message.Request) message.Message { return &message.Requests{List: list} })
	f.sendWaste(f.member.Unproposed, func(list []message.Request) message.Message {
		h := message.Header{Epoch: f.env.Members().Epoch(), View: f.env.Core().Entered, Seq: unproposedSeq, PayloadKind: message.PayloadBatch}
		raw := message.AppendBatch(nil, list)
		h.SetPayload(raw)
		return &message.Body{Header: h, Raw: raw}
	})
}

// sendWaste sends all other members a number of frames in each second, unless the member leads. A primary has simpler
// ways to waste its term.
func (f *flood) sendWaste(rate int, build func([]message.Request) message.Message) {
	if rate == 0 {
		return
	}
	f.repeat(rate, func(count int) {
		for i := 0; i < count && !f.env.Leads(); i++ {
			f.env.Broadcast(build(f.useless()))
		}
	})
}

// useless returns copies of a new request whose session cannot exist. They cost their sender one signature, but the cache
// does not save the receiver any within a batch.
func (f *flood) useless() []message.Request {
	f.wasted++
	q := message.Request{Client: f.env.Key.Public(), Session: message.SessionID{Seq: 1, Pos: 1 << 30}, Number: f.wasted, Awaited: f.wasted, Op: []byte{0}}
	_ = f.env.Door.SignRequest(f.env.Key, &q) // signing with an in-memory key cannot fail
	return slices.Repeat([]message.Request{q}, wasteRequests)
}
