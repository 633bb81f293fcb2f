package adversary_test

import (
	"bytes"
	"encoding/gob"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Applications on real databases are tested in internal/dev/heavytests.

func TestForDirReportsAnErrorOfOpen(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForDir(func(dir string) (*sum, error) {
			_, err := os.ReadFile(filepath.Join(dir, "missing"))
			return nil, err
		}))
		return
	}
	tmp := t.TempDir()
	require.Contains(t, runInner(t, t.TempDir(), t.Name(), "TMPDIR="+tmp), "the application's constructor fails: open the application: ")
	requireEmpty(t, tmp)
}

func requireEmpty(t *testing.T, dir string) {
	t.Helper()
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

// The report must not point at the library as if that had panicked.
func TestErrorOfReopeningIsReported(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForDir(func(dir string) (*sum, error) { return &sum{}, os.Mkdir(filepath.Join(dir, "lock"), 0o700) }))
		return
	}
	out := runInner(t, t.TempDir(), t.Name())
	require.Contains(t, out, "the constructor, in a directory that has a state, fails: open the application: mkdir")
	require.Contains(t, out, "Close() error")
	require.NotContains(t, out, "panic")
}

// batched is a durable application that writes its file only once in many blocks.
type batched struct {
	sum
	file   string
	bug    string
	stored message.Seq
	Seq    message.Seq
	Total  uint64
	Metas  map[message.Seq][]byte
}

func openBatched(dir, bug string) (*batched, error) {
	a := &batched{file: filepath.Join(dir, "state"), bug: bug, Metas: map[message.Seq][]byte{}}
	b, err := os.ReadFile(a.file)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	} else if err == nil {
		err = gob.NewDecoder(bytes.NewReader(b)).Decode(a)
	}
	a.stored, a.total = a.Seq, a.Total
	return a, err
}

func (a *batched) Execute(b *pbft.Block) [][]byte {
	results := a.sum.Execute(b)
	a.Seq, a.Total, a.Metas[a.key(b.Seq)] = b.Seq, a.total, b.Meta(results)
	if b.Seq%128 == 0 {
		if err := a.store(); err != nil {
			b.Abort(err)
		}
	}
	return results
}

func (a *batched) key(seq message.Seq) message.Seq {
	if a.bug == "short keys" {
		return seq % 100
	}
	return seq
}

func (a *batched) store() error {
	name := a.file + ".new"
	if a.bug == "writes in place" {
		name = a.file
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	time.Sleep(time.Millisecond) // stands for a sync, which takes no time on some file systems
	a.stored = a.Seq
	return errors.Join(gob.NewEncoder(f).Encode(a), f.Close(), os.Rename(name, a.file))
}

func (a *batched) Applied() (message.Seq, error)        { return a.stored, nil }
func (a *batched) Meta(seq message.Seq) ([]byte, error) { return a.Metas[a.key(seq)], nil }
func (*batched) Forget(message.Seq) error               { return nil }

func TestBugsOfRareWritesAreNamed(t *testing.T) {
	if bug := os.Getenv("BATCHED_BUG"); bug != "" {
		adversary.Check(t, adversary.ForDir(func(dir string) (*batched, error) { return openBatched(dir, bug) }), adversary.ShrinkFor(0))
		return
	}
	longtest.Slow(t)
	out := runInner(t, t.TempDir(), t.Name(), "BATCHED_BUG=writes in place")
	require.Contains(t, out, "the process is killed in Execute")

	// Only the rounds of kills have enough blocks to show this bug, but it needs no kill.
	out = runInner(t, t.TempDir(), t.Name(), "BATCHED_BUG=short keys")
	require.Contains(t, out, "Applied and Meta do not match the blocks that were executed")
	require.Contains(t, out, "adversary.ShrinkFor sets it")
	require.Less(t, strings.Count(out, "\n"), 60, "%s", out)
}

// The child processes must find their way through a parallel subtest with an awkward name, past an earlier call.
func TestForGenesisDir(t *testing.T) {
	longtest.Slow(t)
	t.Run("a (b|c/d", func(t *testing.T) {
		t.Parallel()
		adversary.Check(t, adversary.ForApp(func() *sum { return &sum{} }), adversary.Worlds(1))
		adversary.Check(t, adversary.Worlds(2), adversary.ForGenesisDir(func(g message.Genesis, dir string) (*batched, error) {
			if _, err := agreed.New(g); err != nil {
				return nil, err
			}
			return openBatched(dir, "")
		}))
	})
}

// almostDurable has a method of pbft.Durable with the wrong signature, so a replica would treat it as volatile.
type almostDurable struct{ sum }

func (*almostDurable) Applied() uint64 { return 0 }

func TestSummaryNamesAnInterfaceThatIsNearlyImplemented(t *testing.T) {
	longtest.Slow(t)
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForApp(func() pbft.Application { return &almostDurable{} }), adversary.Worlds(1))
		t.FailNow() // prints the log
	}
	out := runInner(t, t.TempDir(), t.Name())
	require.Contains(t, out, "not tested: pbft.Durable, which *adversary_test.almostDurable does not implement: Applied has the signature () uint64")
	require.Contains(t, out, "no violations")
}

// neverSyncs is a pbft.Durable that never makes a block durable, which the contract allows.
type neverSyncs struct{ sum }

func (*neverSyncs) Applied() (message.Seq, error)    { return 0, nil }
func (*neverSyncs) Meta(message.Seq) ([]byte, error) { return nil, nil }
func (*neverSyncs) Forget(message.Seq) error         { return nil }

func TestChildThatMissesTheCallIsReported(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		require.NoError(t, os.Mkdir("only-once", 0o700))
		adversary.Check(t, adversary.ForDir(func(string) (*neverSyncs, error) { return &neverSyncs{}, nil }))
		return
	}
	out := runInner(t, t.TempDir(), t.Name())
	require.Contains(t, out, "a child process did not reach this call of Check")
	require.Contains(t, out, "mkdir only-once")
}
