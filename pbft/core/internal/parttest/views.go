package parttest

import (
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Chain returns an answer without a proof that has count blocks above from, and the point of the last. Each payload has
// so many bytes, or as few as a request allows.
func (r *Replica) Chain(from message.Point, count, bytes int) (*message.Blocks, message.Point) {
	r.T.Helper()
	least := len(message.AppendBatch(nil, []message.Request{Operation(1, 1, 0)}))
	request := Operation(1, 1, max(bytes-least, 0))
	m, end := &message.Blocks{From: from}, from
	for range count {
		b, p := r.Body(end, request)
		m.Blocks = append(m.Blocks, message.BlockData{Header: b.Header, Raw: b.Raw})
		end = p
	}
	return m, end
}

// Learn passes an answer to the kernel, as if it had been pulled.
func (r *Replica) Learn(m *message.Blocks) {
	r.T.Helper()
	r.Actions.Pulled(r.Verified((r.Self+1)%r.N, m), func(*message.Blocks, message.Point) bool { return false })
	r.Kernel.Advance()
}

// PrepareBy passes the kernel the PREPAREs of some members for p, in the entered view.
func (r *Replica) PrepareBy(p message.Point, members ...int) {
	r.T.Helper()
	for _, i := range members {
		r.Receive(i, &message.Prepare{View: r.View(), Base: r.Base().Seq, Seq: p.Seq, Chain: p.Chain, Signer: message.ReplicaID(i)})
	}
}

// Follow has a backup accept count more small blocks of the primary, and returns the point of the last.
func (r *Replica) Follow(count int) message.Point {
	r.T.Helper()
	m, end := r.Chain(r.Tip(), count, 0)
	r.Learn(m)
	r.PrepareBy(end, r.Primary(r.View()))
	require.Equal(r.T, end, r.Tip())
	return end
}

// FirstViewCert returns a PC of view 0 for p, with the votes of the other members.
func (r *Replica) FirstViewCert(p message.Point) *message.PrepareCert {
	r.T.Helper()
	pc := &message.PrepareCert{Seq: p.Seq, Chain: p.Chain}
	for i := range r.N {
		if i != r.Self {
			m := &message.Prepare{Seq: p.Seq, Chain: p.Chain, Signer: message.ReplicaID(i)}
			r.Sign(m)
			pc.Votes = append(pc.Votes, message.CertVote{Signer: m.Signer, Seq: p.Seq, Sig: m.Sig})
		}
	}
	return pc
}

// Enter has the kernel enter a view of another primary, whose base is the root. Nothing may be decided yet.
func (r *Replica) Enter(view message.View) {
	r.T.Helper()
	r.EnterAt(view, nil)
}

// EnterAt is like Enter, for a view whose base is the point of a PC.
func (r *Replica) EnterAt(view message.View, pc *message.PrepareCert) {
	r.T.Helper()
	base := r.Root
	if pc != nil {
		base = pc.Point()
	}
	m := &message.NewView{View: view, Cert: pc, Signer: r.Members.Primary(view)}
	for i := range r.N {
		if i != r.Self {
			vc := message.ViewChange{View: view, Rank: r.RankOf(pc), Chain: base.Chain, Signer: message.ReplicaID(i)}
			r.Sign(&vc)
			m.Changes = append(m.Changes, vc)
		}
	}
	r.Receive(r.Primary(view), m)
	require.Equal(r.T, view, r.View())
	require.Equal(r.T, base, r.Base())
}

// RunTo has the kernel decide and execute small blocks up to s. Each checkpoint on the way becomes stable.
func (r *Replica) RunTo(s message.Seq) {
	r.T.Helper()
	for r.Decided().Seq < s {
		count := min(s, r.Low().Seq+r.Interval) - r.Decided().Seq
		m, end := r.Chain(r.Decided(), int(count), 0)
		m.Commit = r.Cert(end)
		r.Learn(m)
		for _, b := range r.Turn().Execute {
			r.Kernel.Executed(kernel.Executed{Seq: b.Point.Seq})
		}
		r.confirmCheckpoints()
		require.Equal(r.T, end.Seq-end.Seq%r.Interval, r.Low().Seq)
	}
}

// confirmCheckpoints has the other members sign the same CHECKPOINTs as the kernel.
func (r *Replica) confirmCheckpoints() {
	r.T.Helper()
	for _, own := range r.Sent().Checkpoints {
		for i := range r.N {
			if i != r.Self {
				r.Receive(i, &message.Checkpoint{CheckpointBody: own.CheckpointBody, Signer: message.ReplicaID(i)})
			}
		}
	}
}
