package liar

import "github.com/twothirds-bft/twothirds/pbft/message"

// newThinStable sends a checkpoint certificate as soon as it has two signatures, and then the same certificate with its
// own signature repeated up to a quorum. It breaks replicas that accept f+1 signatures or count a signer twice, and
// then compact log entries that others still need (A09).
func newThinStable(e *Env) Sender {
	heard := make(map[message.CheckpointBody][]message.CertVote)
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		c, ok := m.(*message.Checkpoint)
		if !ok {
			return false
		}
		votes := append(heard[c.CheckpointBody], message.CertVote{Signer: c.Signer, Seq: c.Seq, Sig: c.Sig})
		putBounded(heard, c.CheckpointBody, votes)
		own := message.Checkpoint{CheckpointBody: c.CheckpointBody}
		e.Sign(&own)
		all := append([]message.CertVote{{Signer: e.Self, Seq: c.Seq, Sig: own.Sig}}, votes...)
		e.Broadcast(&message.CheckpointCert{CheckpointBody: c.CheckpointBody, Votes: sorted(all)})
		for len(all) < e.quorum() {
			all = append(all, all[0])
		}
		e.Broadcast(&message.CheckpointCert{CheckpointBody: c.CheckpointBody, Votes: sorted(all)})
		return false
	})
	return e.Send
}

// newEarlyCheckpoint signs checkpoints that nobody has reached, and claims that its own ones are stable as soon as it
// has signed them. It breaks replicas that move their window because of a claim (A09, A11).
func newEarlyCheckpoint(e *Env) Sender {
	own := message.Seq(0)
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.Checkpoint:
			own = max(own, m.Seq)
			for k := message.Seq(1); k <= 4; k++ {
				c := *m
				c.Seq, c.Chain, c.State = m.Seq*(k+1), m.Chain.Extend(m.Chain), m.State.Extend(m.State)
				e.Send(to, e.signed(&c))
			}
			s := e.Core()
			s.Stable = own
			e.Send(to, &s)
		case *message.Status:
			c := *m
			c.Stable = own
			e.Send(to, &c)
			return
		}
		e.Send(to, m)
	}
}

// newBorrowedCheckpoint claims to be one block ahead. It answers each pull with an invented block that has a valid body,
// under the newest checkpoint certificate that it can build. It breaks replicas that verify a certificate, but not that
// the blocks lead to it (A24).
func newBorrowedCheckpoint(e *Env) Sender {
	var stable *message.CheckpointCert
	var body *message.Body
	heard := make(map[message.CheckpointBody][]message.CertVote)
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		switch m := m.(type) {
		case *message.Body:
			body = m
		case *message.Checkpoint:
			votes := append(heard[m.CheckpointBody], message.CertVote{Signer: m.Signer, Seq: m.Seq, Sig: m.Sig})
			putBounded(heard, m.CheckpointBody, votes)
			cert := &message.CheckpointCert{CheckpointBody: m.CheckpointBody, Votes: sorted(votes)}
			if e.door().CheckpointCert(cert) == nil {
				stable = cert
			}
		case *message.Fetch:
			if stable == nil || body == nil {
				return false
			}
			h, raw := doubled(e, body)
			h.Seq = m.From.Seq + 1
			e.Send(from, &message.Blocks{From: m.From, Blocks: []message.BlockData{{Header: h, Raw: raw}}, Stable: stable})
			return true
		}
		return false
	})
	return insteadOf(e, func(to message.ReplicaID, s *message.Status) {
		c := *s
		c.Decided, c.Tip = c.Decided+1, max(c.Tip, c.Decided+1)
		e.Send(to, &c)
	})
}
