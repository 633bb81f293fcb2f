// Package backuptest makes the blocks, snapshots, certificates and logs of a cluster of four for tests of backups.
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

// Chain is a decided chain.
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
	return Begin(message.Genesis{OpBytes: 1 << 19}).Grow(blocks, opBytes)
}

// Begin returns a chain without blocks. It sets the name, the interval and the members in the genesis, and lets
// clients go without signatures. The chain of a restored cluster has only zero values below its root.
func Begin(g message.Genesis) *Chain {
	c := new(Chain)
	g.Name, g.Interval, g.Unsigned, g.Members = "test", Interval, true, c.generate(0)
	c.Genesis, c.Epochs = g, Must(g.Epochs(crypto.Ed25519{}, nil))
	root := c.Epochs.Root()
	c.Cluster, c.Points, c.Blocks = c.Epochs.Cluster(), append(make([]message.Point, root.Seq, root.Seq+1), root), make([]message.BlockData, root.Seq+1)
	return c
}

// Grow appends blocks with one operation of the given size each, and returns c.
func (c *Chain) Grow(blocks, opBytes int) *Chain {
	b := BlockOf(message.Request{Session: message.SessionID{Seq: 1}, Number: 1, Awaited: 1, Op: make([]byte, opBytes)})
	for range blocks {
		c.Append(b)
	}
	return c
}

// BlockOf returns a block with some requests, for Append.
func BlockOf(requests ...message.Request) message.BlockData {
	b := message.BlockData{Header: message.Header{PayloadKind: message.PayloadBatch}, Raw: message.AppendBatch(nil, requests)}
	b.Header.SetPayload(b.Raw)
	return b
}

// Append gives a block the next seq, and appends it.
func (c *Chain) Append(b message.BlockData) {
	last := c.Points[len(c.Points)-1]
	b.Header.Seq = last.Seq + 1
	c.Blocks = append(c.Blocks, b)
	c.Points = append(c.Points, message.Point{Seq: b.Header.Seq, Chain: last.Chain.Extend(b.Header.Digest())})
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
func (c *Chain) Replace(end message.Seq) *Chain { return c.ReplaceAt(c.Stable(end).CheckpointBody) }

// ReplaceAt is like Replace, for an epoch that ends with the given checkpoint.
func (c *Chain) ReplaceAt(body message.CheckpointBody) *Chain {
	successor := *c
	next := c.change(body, successor.generate(c.Epochs.Members().At(3).ID+1))
	next.keys = successor.keys
	return next
}

// Change returns the chain after its epoch has ended at a block. The first three of the new members must be the same as
// before, because they go on signing.
func (c *Chain) Change(end message.Seq, members []message.Member) *Chain {
	return c.change(c.Stable(end).CheckpointBody, members)
}

func (c *Chain) change(body message.CheckpointBody, members []message.Member) *Chain {
	next := *c
	next.before = c
	body.Members = Must(message.NewMembers(c.Epochs.Epoch()+1, members)).Digest()
	stable := message.CheckpointCert{CheckpointBody: body, Votes: c.Votes(body.Seq, &message.Checkpoint{CheckpointBody: body})}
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

// Votes returns the signatures of the first three members under a message about a block.
func (c *Chain) Votes(seq message.Seq, m message.Signed) (votes []message.CertVote) {
	for i, key := range c.keys[:3] {
		votes = append(votes, message.CertVote{Signer: c.Epochs.Members().At(i).ID, Seq: seq, Sig: Must(key.Sign(m.AppendSigned(nil, c.Cluster)))})
	}
	return votes
}

// Stable returns the checkpoint certificate of a block.
func (c *Chain) Stable(seq message.Seq) *message.CheckpointCert {
	return c.Checkpoint(seq, message.Digest{}, message.Digest{}, 0)
}

// Checkpoint is like Stable, with the digests of the application and the session table, and a recovery generation.
func (c *Chain) Checkpoint(seq message.Seq, state, clients message.Digest, again uint64) *message.CheckpointCert {
	body := message.CheckpointBody{Epoch: c.Epochs.Epoch(), Seq: seq, Chain: c.Points[seq].Chain, State: state, Clients: clients}
	body.SetAgain(again)
	return &message.CheckpointCert{CheckpointBody: body, Votes: c.Votes(seq, &message.Checkpoint{CheckpointBody: body})}
}

// Commit returns the commit certificate of a block.
func (c *Chain) Commit(seq message.Seq) *message.CommitCert {
	v := &message.Commit{Epoch: c.Epochs.Epoch(), View: c.View, Seq: seq, Chain: c.Points[seq].Chain}
	return &message.CommitCert{Epoch: v.Epoch, View: v.View, Seq: seq, Chain: v.Chain, Votes: c.Votes(seq, v)}
}

// Prepare returns the prepare certificate of a block.
func (c *Chain) Prepare(seq message.Seq) *message.PrepareCert {
	v := &message.Prepare{Epoch: c.Epochs.Epoch(), View: c.View, Seq: seq, Chain: c.Points[seq].Chain}
	return &message.PrepareCert{Epoch: v.Epoch, View: v.View, Seq: seq, Chain: v.Chain, Votes: c.Votes(seq, v)}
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
	return &message.SnapshotCert{Epoch: v.Epoch, Seq: v.Seq, Root: v.Root, Votes: c.Votes(v.Seq, v)}
}

// At returns the chain as it was in the epoch of a block.
func (c *Chain) At(seq message.Seq) *Chain {
	if c.Epochs.Of(seq) < c.Epochs.Epoch() {
		return c.before.At(seq)
	}
	return c
}
