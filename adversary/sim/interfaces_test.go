package sim_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// tally counts operations.
type tally struct {
	Count byte
	Seq   message.Seq
}

func (a *tally) Execute(b *pbft.Block) [][]byte {
	a.Count, a.Seq = a.Count+byte(len(b.Ops)), b.Seq
	return make([][]byte, len(b.Ops))
}

func (a *tally) Digest() pbft.Digest        { return sha256.Sum256([]byte{a.Count}) }
func (a *tally) Snapshot(w io.Writer) error { return gob.NewEncoder(w).Encode(a) }
func (a *tally) Restore(r io.Reader) error  { *a = tally{}; return gob.NewDecoder(r).Decode(a) }

func withApp[A pbft.Application](begin func() A) sim.Option {
	return sim.WithApp(func(int) pbft.Application { return begin() })
}

func opsOf(size int) sim.Option {
	return sim.WithWorkload(func(sim.Source) []byte { return make([]byte, size) })
}

func TestOperationsOfAnyPermittedSize(t *testing.T) {
	longtest.Slow(t)
	sc := sim.Scenario{Decisions: 3, Bundle: 4, OpBytes: 128}
	require.Nil(t, sim.Play(sc, opsOf(200)).Failure, "above the scenario's limit")
	require.Nil(t, sim.Play(sc, opsOf(64<<10)).Failure, "too long for a bundle")
	require.Nil(t, sim.Play(sc, opsOf(1<<20), sim.WithOpBytes(1<<20)).Failure, "longer than a default block allows")
	require.ErrorContains(t, sim.Play(sc, opsOf(64<<10+1)).Failure, "an operation of 65537 bytes")
	require.ErrorContains(t, sim.Play(sc, sim.WithOpBytes(2<<20)).Failure, "does not fit into a block")
}

type aloof struct{ tally }

func (*aloof) AdmitClient(message.PublicKey, []byte) error { return errors.New("unknown key") }

// A run in which the application rejects everything says so (spec X2).
func TestRejectingEverythingIsReported(t *testing.T) {
	r := sim.Play(sim.Scenario{}, withApp(func() *aloof { return new(aloof) }))

	require.ErrorContains(t, r.Failure, "AdmitClient has rejected")
	require.ErrorContains(t, r.Failure, "unknown key")
}

// lateFreezer writes the state that it has when its writer runs.
type lateFreezer struct{ tally }

func (a *lateFreezer) Freeze() (func(io.Writer) error, error) { return a.Snapshot, nil }

// lockingFreezer is correct, because its other methods wait for its writer.
type lockingFreezer struct {
	tally

	mu sync.Mutex
}

func (a *lockingFreezer) Execute(b *pbft.Block) [][]byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.tally.Execute(b)
}

func (a *lockingFreezer) Digest() pbft.Digest {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.tally.Digest()
}

func (a *lockingFreezer) Freeze() (func(io.Writer) error, error) {
	a.mu.Lock()
	return func(w io.Writer) error { defer a.mu.Unlock(); return a.Snapshot(w) }, nil
}

// The writer of a frozen state runs after further blocks, unless those wait for it (spec C3).
func TestFreezeIsWrittenLater(t *testing.T) {
	late := sim.Play(sim.Scenario{}, withApp(func() *lateFreezer { return new(lateFreezer) }))
	require.ErrorContains(t, late.Failure, "as it was during Freeze")

	locking := sim.Play(sim.Scenario{Replicas: 1, Decisions: 20, Reads: true}, withApp(func() *lockingFreezer { return new(lockingFreezer) }))
	require.Nil(t, locking.Failure)
}

// filed is a durable application that writes its whole state to a file after each block.
type filed struct {
	Tally tally
	Metas map[message.Seq][]byte

	path string
}

func openFiled(t *testing.T, dir string) *filed {
	a := &filed{Metas: map[message.Seq][]byte{}, path: filepath.Join(dir, "state")}
	if b, err := os.ReadFile(a.path); err == nil {
		require.NoError(t, gob.NewDecoder(bytes.NewReader(b)).Decode(a))
	}
	return a
}

func (a *filed) Execute(b *pbft.Block) [][]byte {
	results := a.Tally.Execute(b)
	a.Metas[b.Seq] = b.Meta(results)
	var buf bytes.Buffer
	if err := errors.Join(gob.NewEncoder(&buf).Encode(a), os.WriteFile(a.path, buf.Bytes(), 0o600)); err != nil {
		b.Abort(err)
	}
	return results
}

func (a *filed) Digest() pbft.Digest                  { return a.Tally.Digest() }
func (a *filed) Applied() (message.Seq, error)        { return a.Tally.Seq, nil }
func (a *filed) Meta(seq message.Seq) ([]byte, error) { return a.Metas[seq], nil }

func (a *filed) Forget(through message.Seq) error {
	maps.DeleteFunc(a.Metas, func(seq message.Seq, _ []byte) bool { return seq <= through })
	return nil
}

// A durable application resumes in its directory, and must still have what the replica needs for that (spec X7).
func TestDurableApplicationIsReopened(t *testing.T) {
	var dirs []string
	play := func(spoil func(*filed)) *sim.Result {
		sc := sim.Scenario{Decisions: 60, Heal: 600 * ms, Crashes: []sim.Crash{{Replica: 1, At: 80 * ms, Down: 10 * ms}}}
		return sim.Play(sc, sim.WithDir(func(_ int, dir string) pbft.Application {
			a := openFiled(t, dir)
			dirs = append(dirs, dir)
			spoil(a)
			return a
		}))
	}

	sound := play(func(*filed) {})
	require.Nil(t, sound.Failure)
	require.Positive(t, sound.Marks["durable application resumed"])
	require.ErrorContains(t, play(func(a *filed) { a.Tally.Count = 0 }).Failure, "Digest differs")
	require.ErrorContains(t, play(func(a *filed) { clear(a.Metas) }).Failure, "has no meta")
	for _, dir := range dirs {
		require.NoDirExists(t, dir)
	}
}

type choosy struct{ tally }

func (*choosy) AdmitClient(_ message.PublicKey, op []byte) error {
	if op[0] == 0 {
		return errors.New("not that one")
	}
	return nil
}

// A Byzantine replica forwards a request that the others have rejected. They need not order it once its client has gone
// on, and the invariants must not wait for that (spec T1, X2).
func TestForwardedRejectionIsNoObligation(t *testing.T) {
	workload := sim.WithWorkload(func(src sim.Source) []byte { return []byte{byte(src.Draw("op", 8))} })

	r := sim.Play(saved(t, "forwarded-rejection"), workload, withApp(func() *choosy { return new(choosy) }))

	require.Nil(t, r.Failure)
	require.Positive(t, r.Marks["request rejected by the application"])
}

// After a rejection a client sends each operation in a request of its own. That must not multiply the load, which the
// limit on latency allows for.
func TestRejectionDoesNotRaiseTheLoad(t *testing.T) {
	longtest.Slow(t)
	r := sim.Play(saved(t, "rejection-under-load"))

	require.Nil(t, r.Failure)
	require.Positive(t, r.Marks["request rejected by the application"])
}
