package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// namesake is a primary that builds its blocks itself, because an honest core would not propose their content. It also
// sends them to its own core.
type namesake struct {
	e      *Env
	victim *message.PublicKey
	list   []message.Request // requests to propose
	tip    message.Point     // the last point proposed or voted for
	view   message.View      // the view of tip
}

// newNamesake replaces the operations of one client: it orders its own operations under that client's session and
// numbers, each time it receives one. Executing them has no effect, because the session belongs to another client. It
// breaks replicas that mistake them for the client's, and then see no reason to suspect the primary (A46).
func newNamesake(e *Env) Sender {
	n := &namesake{e: e, tip: e.Root()}
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		r, ok := m.(*message.Requests)
		if !ok || !e.Leads() {
			return false
		}
		for i := range r.List {
			n.add(r.List[i])
		}
		n.propose()
		return true
	})
	return func(to message.ReplicaID, m message.Message) {
		if p, ok := m.(*message.Prepare); ok && (p.View > n.view || p.View == n.view && p.Seq > n.tip.Seq) {
			n.tip, n.view = p.Point(), p.View
		}
		e.Send(to, m)
		n.propose()
	}
}

func (n *namesake) add(r message.Request) {
	if r.Type == message.RequestOperation && n.victim == nil {
		n.victim = new(r.Client)
	}
	if r.Type == message.RequestOperation && r.Client == *n.victim {
		r.Client = n.e.Key.Public()
		if n.e.Door.SignRequest(n.e.Key, &r) != nil {
			return
		}
	}
	same := func(o message.Request) bool {
		return o.Client == r.Client && o.Session == r.Session && o.Number == r.Number
	}
	if len(n.list) < historyMax && !slices.ContainsFunc(n.list, same) {
		n.list = append(n.list, r)
	}
}

// propose sends the next block to all replicas and to its own core.
func (n *namesake) propose() {
	e := n.e
	if !e.Leads() {
		n.list = nil
	}
	if len(n.list) == 0 || n.view != e.core.Entered || n.tip.Seq > e.core.Decided+1 {
		return
	}
	most := min(2, len(n.list))
	payload := message.Payload{Requests: n.list[:most]}
	b := message.Body{Parent: n.tip.Chain, Raw: message.AppendBatch(nil, payload.Requests)}
	b.Header = message.Header{Epoch: e.Members().Epoch(), View: n.view, Seq: n.tip.Seq + 1, PayloadKind: payload.Kind()}
	b.Header.SetPayload(b.Raw)
	n.list = n.list[most:]
	n.tip = message.Point{Seq: b.Header.Seq, Chain: b.Parent.Extend(b.Header.Digest())}
	e.proposeTo(e.Self, e.base(n.view), b)
	e.each(func(to message.ReplicaID) { e.proposeTo(to, e.base(n.view), b) })
}
