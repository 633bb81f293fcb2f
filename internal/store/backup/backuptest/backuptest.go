// Package backuptest makes the blocks, snapshots and certificates of a cluster of four for tests of backups.
package backuptest

import (
	"crypto/sha256"
	"math/rand/v2"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// Interval is the cluster's checkpoint interval.
const Interval = 4

// Chain is a decided chain. All blocks have the same payload.
type Chain struct {
	Genesis message.Genesis
	Cluster message.Digest
	Epochs  *message.Epochs
	Points  []message.Point     // by block
	Blocks  []message.BlockData // by block; the first is empty
	View    message.View        // of the commit and prepare certificates

	keys   []*crypto.PrivateKey // of the newest members
	before *Chain               // in the previous epoch
}

// Must panics if err is not nil.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// New returns a chain of blocks with one operation of the given size each.
func New(blocks, opBytes int) *Chain {
	c := &Chain{Genesis: message.Genesis{Name: "test", Interval: Interval, Unsigned: true, OpBytes: 1 << 19}}
	c.Genesis.Members = c.generate(0)
	c.Epochs = Must(c.Genesis.Epochs(crypto.Ed25519{}, nil))
	c.Cluster, c.Points, c.Blocks = c.Epochs.Cluster(), []message.Point{c.Epochs.Root()}, make([]message.BlockData, 1)
	raw := message.AppendBatch(nil, []message.Request{{Session: message.SessionID{Seq: 1}, Number: 1, Awaited: 1, Op: make([]byte, opBytes)}})
	h := message.Header{PayloadKind: message.PayloadBatch}
	h.SetPayload(raw)
	for i := range blocks {
		h.Seq++
		c.Blocks = append(c.Blocks, message.BlockData{Header: h, Raw: raw})
		c.Points = append(c.Points, message.Point{Seq: h.Seq, Chain: c.Points[i].Chain.Extend(h.Digest())})
	}
	return c
}

// generate gives the chain four new keys, and returns their members.
func (c *Chain) generate(first message.ReplicaID) (members []message.Member) {
	c.keys = nil
	for id := first; id < first+4; id++ {
		key := Must(crypto.Generate(rand.NewChaCha8([32]byte{byte(id)})))
		c.keys, members = append(c.keys, key), append(members, message.Member{ID: id, Key: key.Public(), Power: 1})
	}
	return members
}

// Replace returns the chain after its epoch has ended at a block, and four new members have taken over. They sign its
// certificates. c does not change, so it can play the retired members.
func (c *Chain) Replace(end message.Seq) *Chain {
	next := *c
	next.before = c
	members := next.generate(c.Epochs.Members().At(3).ID + 1)
	body := c.Stable(end).CheckpointBody
	body.Members = Must(message.NewMembers(c.Epochs.Epoch()+1, members)).Digest()
	stable := message.CheckpointCert{CheckpointBody: body, Votes: c.votes(end, &message.Checkpoint{CheckpointBody: body})}
	next.Epochs = Must(c.Epochs.Extend(crypto.Ed25519{}, message.EpochCert{Stable: stable, Members: members}))
	return &next
}

// Fork returns a chain of the next view that has other blocks from seq on.
func (c *Chain) Fork(seq message.Seq) *Chain {
	f := *c
	f.View, f.Points, f.Blocks = c.View+1, slices.Clone(c.Points), slices.Clone(c.Blocks)
	for i := int(seq); i < len(f.Blocks); i++ {
		f.Blocks[i].Header.View = f.View
		f.Points[i].Chain = f.Points[i-1].Chain.Extend(f.Blocks[i].Header.Digest())
	}
	return &f
}

func (c *Chain) votes(seq message.Seq, m message.Signed) (votes []message.CertVote) {
	for i, key := range c.keys[:3] {
		votes = append(votes, message.CertVote{Signer: c.Epochs.Members().At(i).ID, Seq: seq, Sig: Must(key.Sign(m.AppendSigned(nil, c.Cluster)))})
	}
	return votes
}

// Stable returns the checkpoint certificate of a block.
func (c *Chain) Stable(seq message.Seq) *message.CheckpointCert {
	body := message.CheckpointBody{Epoch: c.Epochs.Epoch(), Seq: seq, Chain: c.Points[seq].Chain}
	return &message.CheckpointCert{CheckpointBody: body, Votes: c.votes(seq, &message.Checkpoint{CheckpointBody: body})}
}

// Commit returns the commit certificate of a block.
func (c *Chain) Commit(seq message.Seq) *message.CommitCert {
	v := &message.Commit{Epoch: c.Epochs.Epoch(), View: c.View, Seq: seq, Chain: c.Points[seq].Chain}
	return &message.CommitCert{Epoch: v.Epoch, View: v.View, Seq: seq, Chain: v.Chain, Votes: c.votes(seq, v)}
}

// Prepare returns the prepare certificate of a block.
func (c *Chain) Prepare(seq message.Seq) *message.PrepareCert {
	v := &message.Prepare{Epoch: c.Epochs.Epoch(), View: c.View, Seq: seq, Chain: c.Points[seq].Chain}
	return &message.PrepareCert{Epoch: v.Epoch, View: v.View, Seq: seq, Chain: v.Chain, Votes: c.votes(seq, v)}
}

// Snapshot returns the certified snapshot of a block, with the given stream and recovery generation.
func (c *Chain) Snapshot(seq message.Seq, stream []byte, again uint64) (*message.SnapshotCert, *snapshot.Manifest) {
	m := &snapshot.Manifest{Point: c.Points[seq], Size: uint64(len(stream)), Again: again}
	for chunk := range slices.Chunk(stream, snapshot.ChunkBytes) {
		m.Chunks = append(m.Chunks, sha256.Sum256(chunk))
	}
	return c.Certify(m), m
}

// Certify returns the certificate of a snapshot.
func (c *Chain) Certify(m *snapshot.Manifest) *message.SnapshotCert {
	v := &message.Snapshot{Epoch: c.Epochs.Epoch(), Seq: m.Point.Seq, Root: m.Root()}
	return &message.SnapshotCert{Epoch: v.Epoch, Seq: v.Seq, Root: v.Root, Votes: c.votes(v.Seq, v)}
}

// At returns the chain as it was in the epoch of a block.
func (c *Chain) At(seq message.Seq) *Chain {
	if c.Epochs.Of(seq) < c.Epochs.Epoch() {
		return c.before.At(seq)
	}
	return c
}
