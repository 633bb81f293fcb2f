// Package parttest gives the tests of the kernel and of the policy's parts a real kernel. Its state comes from signed messages,
// because the kernel has no setters.
package parttest

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Options describes a new cluster of equal members, in which member 0 is the first primary.
type Options struct {
	N, Self  int
	Level    uint32      // the feature level of the genesis
	Interval message.Seq // default 128
}

// Replica is a kernel and the Env of its parts, with the default timeouts. The clock starts at one second.
type Replica struct {
	*part.Env

	Kernel *kernel.Kernel
	Hook   *Hook
	Door   *message.Door // it checks no signatures of clients
	Ring   *cryptotest.Ring
	T      testing.TB
}

// Hook is the kernel's policy. It is Silent until a test replaces Policy.
type Hook struct{ kernel.Policy }

// Start returns a member of a new cluster.
func Start(t testing.TB, o Options) *Replica {
	t.Helper()
	r := &Replica{Hook: &Hook{Silent{}}, Ring: cryptotest.NewRing(1), T: t}
	interval := cmp.Or(o.Interval, 128)
	g := message.Genesis{Name: "part", Interval: interval, Level: o.Level}
	for i := range o.N {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: r.Ring.Signer(i).Public(), Power: 1})
	}
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	sessions, err := session.Config{}.Agreed(&g)
	require.NoError(t, err)
	root, id := message.Root(cluster), message.ReplicaID(o.Self)
	cfg := kernel.Config{Self: id, Members: members, Root: root, Interval: interval, Window: min(64, interval), WindowBytes: 64 << 20, Sessions: sessions}
	restored := kernel.Assemble(nil, root)
	restored.Bootstrap = true
	r.Kernel, err = kernel.New(cfg, restored, r.Hook)
	require.NoError(t, err)
	r.Door = message.NewDoor(cluster, members, r.Ring.Verifier(), false, g.Limits())
	r.Env = &part.Env{
		Handles: r.Kernel.Handles(), Members: members, Quorums: members.Quorums(), N: o.N, Self: o.Self, ID: id, Root: root, Interval: interval,
		Floor: 500 * clock.Millisecond, Cap: 30 * clock.Second, Now: clock.At(int64(clock.Second)),
	}
	r.Kernel.Drain()
	return r
}

// Verified returns m as it arrives from a member. A message with an author gets that author's signature.
func (r *Replica) Verified(from int, m message.Message) message.Verified {
	r.T.Helper()
	if signed, ok := m.(message.Signed); ok {
		r.Sign(signed)
	}
	v, err := r.Door.Verify(message.ReplicaID(from), m)
	require.NoError(r.T, err)
	return v
}

// Sign signs m in place, with the key of its author.
func (r *Replica) Sign(m message.Signed) message.Verified {
	r.T.Helper()
	author, _ := m.Author()
	v, err := r.Door.Sign(r.Ring.Signer(int(author)), author, m)
	require.NoError(r.T, err)
	return v
}

// Receive passes a member's message to the kernel.
func (r *Replica) Receive(from int, m message.Message) {
	r.T.Helper()
	r.Kernel.Step(r.Verified(from, m))
	r.Kernel.Advance()
}

// Turn ends the kernel's turn, lets it count its own votes, and returns its output.
func (r *Replica) Turn() kernel.Output {
	r.T.Helper()
	r.Kernel.EndTurn()
	out := r.Kernel.Drain()
	for _, m := range out.Sign {
		r.Kernel.Step(r.Sign(m))
		r.Kernel.Advance()
	}
	return out
}

// Body returns a block of the entered view that extends parent, and its point.
func (r *Replica) Body(parent message.Point, reqs ...message.Request) (*message.Body, message.Point) {
	r.T.Helper()
	p, err := message.NewBatch(reqs)
	require.NoError(r.T, err)
	h := message.Header{View: r.View(), Seq: parent.Seq + 1, PayloadKind: p.Kind()}
	h.SetPayload(p.Raw)
	return &message.Body{Parent: parent.Chain, Header: h, Raw: p.Raw}, message.Point{Seq: h.Seq, Chain: parent.Chain.Extend(h.Digest())}
}

// Cert returns a CC of the entered view for p, with the votes of the other members.
func (r *Replica) Cert(p message.Point) *message.CommitCert {
	r.T.Helper()
	cc := &message.CommitCert{View: r.View(), Seq: p.Seq, Chain: p.Chain}
	for i := range r.N {
		if i != r.Self {
			m := &message.Commit{View: cc.View, Seq: p.Seq, Chain: p.Chain, Signer: message.ReplicaID(i)}
			r.Sign(m)
			cc.Votes = append(cc.Votes, message.CertVote{Signer: m.Signer, Seq: p.Seq, Sig: m.Sig})
		}
	}
	return cc
}

// Decide has the kernel decide and hold one more block, as if it had pulled that block.
func (r *Replica) Decide(reqs ...message.Request) *kernel.Block {
	r.T.Helper()
	b, p := r.Body(r.Decided(), reqs...)
	answer := &message.Blocks{From: r.Decided(), Blocks: []message.BlockData{{Header: b.Header, Raw: b.Raw}}, Commit: r.Cert(p)}
	r.Learn(answer)
	require.Equal(r.T, p, r.Decided())
	return r.Block(p.Seq)
}

// Operation returns a client's request with so many bytes, in a session of block 1.
func Operation(client byte, number uint64, bytes int) message.Request {
	return message.Request{
		Type: message.RequestOperation, Client: message.PublicKey{client}, Session: message.SessionID{Seq: 1}, Number: number, Op: make([]byte, bytes),
	}
}
