package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// newCensor orders everything except one client's requests: as primary it ignores them, whether they come from the
// client or from another replica. It breaks timers that any decision restarts (A46).
func newCensor(e *Env) Sender {
	var victim *message.PublicKey
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		r, ok := m.(*message.Requests)
		if !ok || len(r.List) == 0 || !e.Leads() {
			return false
		}
		if victim == nil {
			victim = &r.List[0].Client
		}
		for i := range r.List {
			if r.List[i].Client == *victim {
				return true
			}
		}
		return false
	})
	return e.Send
}

// newFalseReplies sends clients false results with false sequence numbers before others answer. It breaks clients that
// accept the first reply, or that combine a reply with the digests of others that belong to another result (A73).
func newFalseReplies(e *Env) Sender {
	cluster := e.Door.Cluster()
	e.onRequests(func(from message.ReplicaID, r *message.Requests) {
		for i := range r.List {
			q := &r.List[i]
			e.Send(from, &message.Reply{
				Replica: e.Self, Request: q.Digest(cluster), Seq: 1 + message.Seq(e.Draw("seq", uint64(e.core.Tip)+4)),
				Code: message.ReplyCode(e.Draw("code", 5)), Session: q.Session, Number: q.Number, Result: []byte("forged"),
			})
		}
	})
	return forgeReplies(e)
}

// forgeReplies returns a Sender that falsifies all replies.
func forgeReplies(e *Env) Sender {
	return changeReplies(e, func(r message.Reply) message.Reply { return forge(e, r) })
}

// changeReplies returns a Sender that passes each reply through change.
func changeReplies(e *Env, change func(message.Reply) message.Reply) Sender {
	return func(to message.ReplicaID, m message.Message) {
		switch r := m.(type) {
		case *message.Reply:
			m = new(change(*r))
		case *message.Replies:
			c := &message.Replies{}
			for i := range r.List {
				c.List = append(c.List, change(r.List[i]))
			}
			m = c
		}
		e.Send(to, m)
	}
}

// forge returns a copy of a reply with a false result and perhaps a false sequence number.
func forge(e *Env, r message.Reply) message.Reply {
	if e.Draw("seq", 2) == 0 {
		r.Seq++
	}
	r.Result = append([]byte("forged"), r.Result...)
	return r
}

// newHalfValid forwards clients' requests to other replicas, together with a copy that has a bad signature or another
// operation under a good one. It breaks batch verification with one verdict for all, and replicas that suspect a
// primary for not ordering a request that only they consider valid (A47; Aardvark's big MAC attack).
func newHalfValid(e *Env) Sender {
	e.onRequests(func(_ message.ReplicaID, r *message.Requests) {
		bad := r.List[e.Draw("which", uint64(len(r.List)))]
		switch e.Draw("what", 3) {
		case 0:
			bad.Op = append([]byte("x"), bad.Op...)
		case 1:
			bad.Number++
		case 2:
			bad.Sig = flip(bad.Sig)
		}
		fresh := r.List[0] // a cache of signatures would leave the copy alone in its batch
		fresh.Client = e.Key.Public()
		if e.Door.SignRequest(e.Key, &fresh) != nil {
			return
		}
		list := append(r.List[:len(r.List):len(r.List)], fresh, bad)
		e.each(func(to message.ReplicaID) {
			if e.Draw("to", 2) == 0 {
				e.Send(to, &message.Requests{List: list})
			}
		})
	})
	return e.Send
}

// flip returns a copy of b with one bit changed.
func flip(b []byte) []byte {
	b = append([]byte(nil), b...)
	if len(b) > 0 {
		b[len(b)/2] ^= 1
	}
	return b
}

// newReplayRequests repeats requests that were executed long ago. It breaks deduplication that forgets too early (A62).
func newReplayRequests(e *Env) Sender {
	var old []message.Request
	e.onRequests(func(_ message.ReplicaID, r *message.Requests) {
		if old = append(old, r.List...); len(old) > 256 {
			old = old[len(old)-256:]
		}
		again := old[e.Draw("again", uint64(len(old)))]
		e.After(clock.Duration(e.Draw("again-after", 400))*clock.Millisecond, func() {
			e.Broadcast(&message.Requests{List: []message.Request{again}})
		})
	})
	return e.Send
}

// newSessions opens many sessions under its own key, each of which replaces the last, and uses expired ones. It breaks
// session tables without a limit, and session ids that are not unique (A62).
func newSessions(e *Env) Sender {
	nonce := uint64(0)
	return alongWith(e, func(to message.ReplicaID, s *message.Status) {
		if nonce > uint64(s.Decided)*4+16 {
			return
		}
		nonce++
		list := []message.Request{{Type: message.RequestOpen, Client: e.Key.Public(), Number: nonce}}
		if s.Decided > 0 {
			at := message.SessionID{Seq: 1 + message.Seq(e.Draw("session", uint64(s.Decided))), Pos: uint32(e.Draw("pos", 4))}
			list = append(list, message.Request{Client: e.Key.Public(), Session: at, Number: 1, Op: []byte("x")})
		}
		for i := range list {
			if e.Door.SignRequest(e.Key, &list[i]) != nil {
				return
			}
		}
		e.Send(to, &message.Requests{List: list})
	})
}
