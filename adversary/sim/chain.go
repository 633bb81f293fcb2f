package sim

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"maps"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// chainApp is the default application. Its state is a hash over all operations, so any difference in order or content
// remains visible permanently.
type chainApp struct {
	state message.Digest
	seq   message.Seq
}

// chainBytes is the size of its snapshot.
const chainBytes = len(message.Digest{}) + 8

func newChainApp(int) pbft.Application { return &chainApp{} }

// Execute implements pbft.Application.
func (a *chainApp) Execute(b *pbft.Block) [][]byte {
	a.seq = b.Seq
	return b.Each(a.apply)
}

func (a *chainApp) apply(op pbft.Op, budget *pbft.Budget) []byte {
	c := costOf(op.Data)
	if !budget.Charge(c.written, c.result) {
		return nil
	}
	var room [128]byte
	a.state = sha256.Sum256(append(append(room[:0], a.state[:]...), op.Data...))
	result := make([]byte, min(8, len(op.Data))+resultSize(op.Data)+c.result)
	copy(result, a.state[:8])
	return result
}

// runsChainApp reports whether all replicas run the default application.
func (w *World) runsChainApp() bool { return w.newApp == nil && w.openDir == nil }

// Digest implements pbft.Application.
func (a *chainApp) Digest() pbft.Digest { return a.state }

// Snapshot implements pbft.Snapshotter.
func (a *chainApp) Snapshot(w io.Writer) error {
	_, err := w.Write(binary.BigEndian.AppendUint64(a.state[:], uint64(a.seq)))
	return err
}

// Restore implements pbft.Snapshotter.
func (a *chainApp) Restore(r io.Reader) error {
	var b [chainBytes]byte
	_, err := io.ReadFull(r, b[:])
	a.state, a.seq = message.Digest(b[:]), message.Seq(binary.BigEndian.Uint64(b[len(a.state):]))
	return err
}

// unwelcomeOp is the only operation that the default application rejects.
var unwelcomeOp = []byte("unwelcome")

// AdmitClient implements pbft.ClientAdmitter.
func (*chainApp) AdmitClient(_ message.PublicKey, op []byte) error {
	if bytes.Equal(op, unwelcomeOp) {
		return errors.New("unwelcome")
	}
	return nil
}

// durableChain is the default application of half of the replicas. It is a pbft.Durable and a pbft.Freezer.
type durableChain struct {
	chainApp

	disk  *chainDisk
	store func(chainApp) // sets disk.saved, perhaps later
}

// chainDisk is what a durableChain keeps across a crash.
type chainDisk struct {
	saved chainApp
	metas map[message.Seq][]byte
}

// chainSyncEvery is the number of blocks between two syncs of a durableChain. A crash loses the blocks since the last.
const chainSyncEvery = 3

// Execute implements pbft.Application.
func (a *durableChain) Execute(b *pbft.Block) [][]byte {
	results := a.chainApp.Execute(b)
	a.disk.metas[b.Seq] = b.Meta(results)
	if b.Seq%chainSyncEvery == 0 {
		a.store(a.chainApp)
	}
	return results
}

// Applied implements pbft.Durable.
func (a *durableChain) Applied() (message.Seq, error) { return a.disk.saved.seq, nil }

// Meta implements pbft.Durable.
func (a *durableChain) Meta(seq message.Seq) ([]byte, error) { return a.disk.metas[seq], nil }

// Forget implements pbft.Durable.
func (a *durableChain) Forget(through message.Seq) error {
	maps.DeleteFunc(a.disk.metas, func(seq message.Seq, _ []byte) bool { return seq <= through })
	return nil
}

// Freeze implements pbft.Freezer.
func (a *durableChain) Freeze() (func(io.Writer) error, error) { return new(a.chainApp).Snapshot, nil }

// Restore implements pbft.Snapshotter.
func (a *durableChain) Restore(r io.Reader) error {
	err := a.chainApp.Restore(r)
	a.disk.saved = a.chainApp
	clear(a.disk.metas)
	return err
}
