package apply

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These bound the questions that may wait behind a slow application, whoever asks them. Beyond either limit,
// questionsMax clients may add one each. A client that gets no answer asks again (spec D1).
const (
	questionsMax     = 1024
	questionBytesMax = 16 << 20
)

// questions are repeated requests that wait for the executor to answer them from the session table.
type questions struct {
	list  []message.Request
	bytes int                        // the size of list
	asked map[message.PublicKey]bool // clients with a question beyond the limits
}

// add queues the questions for which there is room, so that a client with many does not keep others from getting an
// answer (spec D2). The questions of own, the key of this process, always have room.
func (q *questions) add(list []message.Request, own message.PublicKey) {
	for i := range list {
		full := len(q.list) >= questionsMax || q.bytes >= questionBytesMax
		if client := list[i].Client; full && client != own {
			if q.asked[client] || len(q.asked) >= questionsMax {
				continue
			}
			if q.asked == nil {
				q.asked = make(map[message.PublicKey]bool)
			}
			q.asked[client] = true
		}
		q.list = append(q.list, list[i])
		q.bytes += list[i].Size()
	}
}

// addOpening queues an opening of this process once, however often a faulty primary orders it.
func (q *questions) addOpening(r message.Request) {
	same := func(o message.Request) bool { return o.Client == r.Client && o.Type == r.Type && o.Number == r.Number }
	if !slices.ContainsFunc(q.list, same) {
		// The signature is left out, because it would keep the whole block in memory.
		q.add([]message.Request{{Type: r.Type, Client: r.Client, Number: r.Number, Awaited: r.Awaited}}, r.Client)
	}
}
