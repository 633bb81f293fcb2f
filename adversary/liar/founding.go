package liar

import "github.com/twothirds-bft/twothirds/pbft/message"

var founding = []Behaviour{
	{"level-4", "supports, confirms, requests and proposes the feature level that only a genesis may name; breaks replicas that take it for the next one", "spec F1", newLevel4},
}

// The behaviour newLevel4 attacks at every few blocks, up to a last one. Its requests would keep a run from ending.
const (
	level4Every = 4
	level4Until = 40
)

// newLevel4 states its support for message.FoundingLevel, and requests that level with each member's latest confirmation of
// any level. As primary it sometimes proposes that request before the block of its core, under a header of either level.
func newLevel4(e *Env) Sender {
	heard := make(map[message.PublicKey]message.Request)
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		if r, ok := m.(*message.Requests); ok && len(r.List) == 1 {
			if s, ok := r.List[0].Statement(); ok && s.Kind == message.StatementConfirms {
				heard[r.List[0].Client] = r.List[0]
			}
		}
		return false
	})
	statement := func(kind message.StatementKind) message.Request {
		s := message.Statement{Kind: kind, Level: message.FoundingLevel, Alone: true, Number: 2 * level4Until}
		return e.signedRequest(s.Request(e.Key.Public()))
	}
	request := func() message.Request {
		heard[e.Key.Public()] = statement(message.StatementConfirms)
		var confirmations []message.Request
		for _, member := range e.Members().List() {
			if r, ok := heard[member.Key]; ok {
				confirmations = append(confirmations, r)
			}
		}
		r := message.LevelRequest(e.Key.Public(), confirmations)
		r.Awaited = message.FoundingLevel
		return e.signedRequest(r)
	}
	attacks := func(s message.Seq) bool { return s%level4Every == 0 && s <= level4Until }
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.PrePrepare:
			if attacks(m.Header.Seq) && e.Draw("propose", 2) == 0 {
				b := message.Body{Parent: m.Parent, Header: m.Header, Raw: message.AppendBatch(nil, []message.Request{request()})}
				b.Header.PayloadKind = message.PayloadBatch + message.PayloadKind(message.FoundingLevel-e.Draw("kind", 2))
				b.Header.SetPayload(b.Raw)
				e.proposeTo(to, e.base(b.Header.View), b)
			}
		case *message.Prepare:
			if attacks(m.Seq) {
				for _, r := range []message.Request{statement(message.StatementSupports), statement(message.StatementConfirms), request()} {
					e.Send(to, &message.Requests{List: []message.Request{r}})
				}
			}
		}
		e.Send(to, m)
	}
}
