// Package parttest provides fixtures for the tests of a replica's parts: a cluster of one member, its log and an
// application.
package parttest

import (
	"bytes"
	"crypto/sha256"
	"io"
	"iter"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// Interval is the number of blocks between checkpoints.
const Interval = 4

// Node is the only member of a cluster whose clients do not sign.
type Node struct {
	Life  *life.Life // stopped when the test ends
	Key   crypto.Signer
	Door  *message.Door
	Log   *memory.Log
	Store *logstore.Store
}

// NewNode returns a member with an empty log.
func NewNode(t testing.TB) *Node {
	n := &Node{Life: NewLife(t), Key: cryptotest.NewRing(1).Signer(0), Log: memory.New()}
	n.Door = n.NewDoor(t)
	var err error
	n.Store, err = logstore.Open(n.Log, logstore.Config{Cluster: n.Door.Cluster(), Interval: Interval, Bootstrap: true, Logger: n.Life.Log})
	require.NoError(t, err)
	n.Store.SetFirst(1)
	return n
}

// NewDoor returns a new validator for the node's cluster.
func (n *Node) NewDoor(t testing.TB) *message.Door {
	ring := cryptotest.NewRing(1)
	g := message.Genesis{Name: "parts", Interval: Interval, Unsigned: true, Members: []message.Member{{Key: ring.Signer(0).Public(), Power: 1}}}
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	return message.NewDoor(cluster, members, ring.Verifier(), false, g.Limits())
}

// NewLife returns a life that logs nothing and ends with the test.
func NewLife(t testing.TB) *life.Life {
	l := life.New(clock.System(), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { l.Stop(nil) })
	return l
}

// Config returns the configuration of the node's executor for an application, whose blocks execute runs.
func (n *Node) Config(app interface{ Digest() message.Digest }, execute func(exec.Batch) [][]byte) exec.Config {
	bound := exec.App{Execute: execute, Digest: app.Digest}
	bound.Resolve(app)
	return exec.Config{
		App:     bound,
		Cluster: n.Door.Cluster(), Members: n.Door.Members(), Key: n.Key.Public(), Interval: Interval, TableEvery: Interval,
	}
}

// Tape is an application whose state is all its operations, one after another.
type Tape struct {
	Data  []byte
	Lossy bool // Restore drops the first byte
}

// Append executes the operations of requests. Each result is the state after the operation.
func (a *Tape) Append(requests iter.Seq[*message.Request]) (results [][]byte) {
	for r := range requests {
		for op := range r.Ops() {
			a.Data = append(a.Data, op...)
			results = append(results, bytes.Clone(a.Data))
		}
	}
	return results
}

// Digest implements pbft.Application.
func (a *Tape) Digest() message.Digest { return sha256.Sum256(a.Data) }

// Snapshot implements pbft.Snapshotter.
func (a *Tape) Snapshot(w io.Writer) error {
	_, err := w.Write(a.Data)
	return err
}

// Restore implements pbft.Snapshotter.
func (a *Tape) Restore(r io.Reader) (err error) {
	a.Data, err = io.ReadAll(r)
	if a.Lossy {
		a.Data = a.Data[1:]
	}
	return err
}
