package pulls

import (
	"testing"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const msec = clock.Millisecond

func second(n int) clock.Instant { return clock.At(int64(n) * int64(clock.Second)) }

// replica is a Puller with the default limits, on a real kernel.
type replica struct {
	*Puller

	host *parttest.Replica
}

// newReplica returns a member of a new cluster of n, in which member 0 is the primary.
func newReplica(t *testing.T, n, self int) *replica {
	t.Helper()
	host := parttest.Start(t, parttest.Options{N: n, Self: self})
	cfg := Config{AnswerBytes: 512 << 10, BlockBytes: 1 << 20}
	return &replica{New(host.Env, peers.New(host.Env, nil), cfg), host}
}

// newBackup returns member 3 of four.
func newBackup(t *testing.T) *replica {
	t.Helper()
	return newReplica(t, 4, 3)
}

// othersDecided has a weak quorum report a decided seq to member 3.
func (c *replica) othersDecided(s message.Seq) {
	c.peers.OnStatus(1, &message.Status{Decided: s})
	c.peers.OnStatus(2, &message.Status{Decided: s})
}

// deliver passes an answer from member i through the validator to the Puller.
func (c *replica) deliver(i int, m *message.Blocks) {
	c.OnBlocks(i, c.host.Verified(i, m), c.host.Kernel.Advance)
}

// takeSent empties the output, and returns its messages.
func (c *replica) takeSent() []kernel.Outgoing { return c.host.Kernel.Drain().Send }

// provenBlocks returns an answer with count blocks of so many bytes above from, and a signed CC for the last one.
func (c *replica) provenBlocks(from message.Point, count, bytes int) *message.Blocks {
	m, end := c.host.Chain(from, count, bytes)
	m.Commit = c.host.Cert(end)
	return m
}

// provenBlockAbove is like provenBlocks, for the one block above s on a chain that begins at the root.
func (c *replica) provenBlockAbove(s, bytes int) *message.Blocks {
	_, from := c.host.Chain(c.Root, s, bytes)
	return c.provenBlocks(from, 1, bytes)
}

// omitBody leaves only the header of block s in an answer.
func omitBody(m *message.Blocks, s message.Seq) {
	b := &m.Blocks[s-m.From.Seq-1]
	*b = message.BlockData{Header: b.Header}
}

// committedRange returns an answer with empty blocks above from, and an unsigned CC for the last one.
func committedRange(from, to message.Seq) *message.Blocks {
	m := &message.Blocks{From: message.Point{Seq: from}, Commit: &message.CommitCert{Seq: to}}
	for s := from + 1; s <= to; s++ {
		h := message.Header{Seq: s}
		m.Blocks = append(m.Blocks, message.BlockData{Header: h, Payload: &message.Payload{}})
		m.Commit.Chain = m.Commit.Chain.Extend(h.Digest())
	}
	return m
}
