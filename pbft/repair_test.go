package pbft_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
)

// The tests in this file follow docs/recovery.md through the public API.

// lossy is an application whose Restore changes one byte of the state, as encoding/json does with invalid UTF-8.
type lossy struct{ snapshotting }

func (l *lossy) Restore(r io.Reader) error {
	err := l.snapshotting.Restore(r)
	l.digest[0]++
	return err
}

func newLossy() pbft.Application    { return &lossy{} }
func newFaithful() pbft.Application { return &snapshotting{} }

// compacting is a cluster of four replicas that compact their logs. Changes to its fields apply to later starts.
type compacting struct {
	*cluster

	output  [4]lines
	newApp  func() pbft.Application
	scratch bool
	careful bool // SkipSnapshotTest is not set, even without scratch
	again   uint64
	accept  message.Seq
	every   int // blocks between snapshots; with 16, each is certified before the next, and all replicas choose the same
}

// run starts the cluster in virtual time and calls f.
func (c *compacting) run(t *testing.T, f func(t *testing.T)) {
	inBubble(t, 4, c.configure, func(t *testing.T, inner *cluster) {
		c.cluster, inner.genesis.Interval = inner, 4
		c.startAll()
		f(t)
	})
}

func (c *compacting) configure(cfg *pbft.Config) {
	logged(&c.output)(cfg)
	newApp := c.newApp
	cfg.Application, cfg.KeepBytes, cfg.Program = newApp(), 1<<10, "test"
	cfg.Again, cfg.AcceptSnapshot = c.again, c.accept
	cfg.SnapshotEvery = c.every
	cfg.SkipSnapshotTest = !c.scratch && !c.careful
	if c.scratch {
		cfg.Scratch = func() (pbft.Application, error) { return newApp(), nil }
	}
}

// compact orders blocks until every replica has compacted its log beyond a block.
func (c *compacting) compact(seq message.Seq) {
	c.t.Helper()
	for _, r := range c.reps {
		for n := 0; r.Status().Room.First <= seq; n++ {
			require.Less(c.t, n, 100, "the log is not compacted")
			c.blocks(0, c.reps[0].Status().Executed+c.genesis.Interval)
		}
	}
	c.rest()
}

// compactWithoutLast stops replica 3 of a new cluster, and has the others compact their logs with the same snapshots.
//
// That needs a fixed schedule. A snapshot is signed two intervals after its block, and a newer one may displace it until
// then. Each replica then adapts its own spacing, so no number of blocks promises two certificates (spec C3, C5).
func (c *compacting) compactWithoutLast() {
	c.t.Helper()
	require.Equal(c.t, 16, c.every, "each snapshot must be certified before the next is due")
	require.NoError(c.t, c.reps[3].Close())
	c.blocks(0, 60)
	c.rest()
	for i, r := range c.reps[:3] {
		room := r.Status().Room
		require.Greater(c.t, room.First, message.Seq(1), "replica %d: %s", i, room.Floor)
	}
}

// tryStart starts a replica, repeats that after ErrStartAgain as twothirds.Run does, and returns the last error. A
// refusal must last.
func (c *compacting) tryStart(i int) error {
	err := pbft.ErrStartAgain
	for tries := 0; tries < 5 && errors.Is(err, pbft.ErrStartAgain); tries++ {
		later(time.Millisecond)
		var r *pbft.Replica
		if r, err = pbft.Start(c.config(i, false)); err == nil {
			c.reps[i] = r
			c.t.Cleanup(func() { _ = r.Close() })
		}
	}
	if err != nil {
		_ = c.refuses(i)
	}
	return err
}

// files returns the names of the files beside an open log that begin with prefix.
func (c *compacting) files(i int, prefix string) (found []string) {
	names, err := c.logs[i].(storage.Files).FileNames()
	require.NoError(c.t, err)
	for _, name := range names {
		if strings.HasPrefix(name, prefix) {
			found = append(found, name)
		}
	}
	return found
}

// deleteFiles deletes the files that files returns.
func (c *compacting) deleteFiles(i int, prefix string) {
	names := c.files(i, prefix)
	require.NotEmpty(c.t, names)
	for _, name := range names {
		require.NoError(c.t, c.logs[i].(storage.Files).RemoveFile(name))
	}
}

// restartFetchers restarts the replicas that have downloaded a snapshot, as twothirds.Run does. The logs are so short
// that filler blocks can leave a replica behind.
func (c *compacting) restartFetchers() {
	for i, r := range c.reps {
		if errors.Is(r.Err(), pbft.ErrStateFetched) {
			<-r.Done()
			c.start(i, false)
			c.rest()
		}
	}
}

// commonState checks that all replicas run and have the same state, and returns its digest.
func (c *compacting) commonState() (common pbft.Digest) {
	c.t.Helper()
	c.rest()
	c.restartFetchers()
	for i, r := range c.reps {
		require.NoError(c.t, r.Err(), "replica %d", i)
		_, digest, err := r.State(c.t.Context())
		require.NoError(c.t, err)
		if i == 0 {
			common = digest
		}
		require.Equal(c.t, common, digest, "replica %d", i)
	}
	return common
}

// With Scratch, an application that does not restore keeps its whole log and can therefore start again (spec C3).
func TestScratchKeepsTheLogOfAnUnrestorableApplication(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newLossy, scratch: true}
	c.run(t, func(t *testing.T) {
		c.blocks(0, 70)
		before := c.commonState()
		c.rest()
		for i, r := range c.reps {
			room := r.Status().Room
			require.Equal(t, message.Seq(1), room.First)
			require.Contains(t, room.Unrestorable, "restores to")
			require.Regexp(t, `^\[{snapshots .*restores to`, fmt.Sprint(r.Status().Problems))
			require.NotEmpty(t, c.output[i].about("level=ERROR.*a snapshot failed its restore test"))
			require.Empty(t, c.files(i, "certificate-"))
		}

		c.closeAll()
		for i := range c.reps {
			c.start(i, false)
		}
		require.Equal(t, before, c.commonState())
	})
}

// verifying tests its snapshots in the instances that other returns.
type verifying struct {
	snapshotting

	other func() pbft.Application
}

func (v *verifying) VerifySnapshot(r io.Reader) (pbft.Digest, error) {
	app := v.other()
	err := app.(pbft.Snapshotter).Restore(r)
	return app.Digest(), err
}

// A SnapshotVerifier decides whether the log is compacted, unless Scratch is set (spec C3).
func TestSnapshotVerifier(t *testing.T) {
	longtest.Slow(t)
	for name, test := range map[string]struct {
		other   func() pbft.Application
		scratch bool
		failure string
	}{
		"agrees":  {other: newFaithful},
		"differs": {other: newLossy, failure: "restores to"},
		"panics":  {other: func() pbft.Application { panic("broken") }, failure: "was tested: broken"},
		"scratch": {other: newLossy, scratch: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := &compacting{newApp: func() pbft.Application { return &verifying{other: test.other} }, scratch: test.scratch, careful: true}
			c.run(t, func(t *testing.T) {
				if test.failure == "" {
					c.compact(1)
				} else {
					c.blocks(0, 70)
				}
				c.commonState()
				room := c.reps[0].Status().Room
				require.Equal(t, test.failure == "", len(c.files(0, "certificate-")) > 0)
				require.Equal(t, test.failure == "", room.First > 1)
				require.Contains(t, room.Unrestorable, test.failure)
			})
		})
	}
}

// Without a test of its snapshots, a replica keeps its log and says so, until it gets a test or its operator does without
// (spec C3).
func TestUntestedSnapshotsCompactNothing(t *testing.T) {
	longtest.Slow(t)
	for name, cure := range map[string]func(*compacting){
		"Scratch":          func(c *compacting) { c.scratch = true },
		"SkipSnapshotTest": func(c *compacting) { c.careful = false },
	} {
		t.Run(name, func(t *testing.T) {
			c := &compacting{newApp: newFaithful, careful: true}
			c.run(t, func(t *testing.T) {
				c.blocks(0, 70)
				c.rest()
				for _, r := range c.reps {
					require.Equal(t, message.Seq(1), r.Status().Room.First)
					require.Regexp(t, `^\[{compaction .*`+name, fmt.Sprint(r.Status().Problems))
				}

				cure(c)
				for i := range c.reps {
					c.restart(i)
				}
				c.compact(1)
				c.rest()
				require.Empty(t, c.problemKinds(0))
			})
		})
	}
}

// failToRestore stops all replicas and checks that none starts again. It returns the highest block that their errors
// name, and a replica that has that snapshot.
func (c *compacting) failToRestore() (highest message.Seq, holder int) {
	c.t.Helper()
	c.closeAll()
	for i := range c.reps {
		err := c.tryStart(i)
		var failed *pbft.RestoreError
		require.ErrorAs(c.t, err, &failed)
		require.ErrorIs(c.t, err, pbft.ErrApplication)
		require.Regexp(c.t, `the application failed: snapshot \d+ restores to`, err.Error())
		require.ErrorContains(c.t, err, "not in the disk")
		require.ErrorContains(c.t, err, fmt.Sprintf("accept_snapshot = %d and again = 1", failed.Seq))
		if failed.Seq > highest {
			highest, holder = failed.Seq, i
		}
	}
	return highest, holder
}

// copySnapshot copies the files of a snapshot from one stopped replica to all. Replicas do not always make their
// snapshots at the same blocks.
func (c *compacting) copySnapshot(from int, seq message.Seq) {
	for i := range c.logs {
		c.logs[i] = c.nextLog(i)
	}
	for _, name := range c.files(from, "") {
		if !strings.HasSuffix(name, fmt.Sprintf("-%016x", uint64(seq))) {
			continue
		}
		content, err := snapshot.ReadFile(c.logs[from].(storage.Files), name)
		require.NoError(c.t, err)
		for _, log := range c.logs {
			require.NoError(c.t, snapshot.WriteFile(log.(storage.Files), name, content))
		}
	}
	for _, log := range c.logs {
		require.NoError(c.t, log.Close())
	}
}

// If the snapshots hold the whole state, a fixed Restore starts every replica and nothing is lost.
func TestFixedRestoreLosesNothing(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newLossy}
	c.run(t, func(t *testing.T) {
		c.compact(1)
		before := c.commonState()
		c.failToRestore()

		c.newApp = newFaithful
		for i := range c.reps {
			require.NoError(t, c.tryStart(i))
		}
		require.Equal(t, before, c.commonState())
	})
}

// After a RestoreError, AcceptSnapshot and Again get all replicas going, in any order (spec C6).
func TestAcceptSnapshotStartsAllReplicas(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newLossy}
	c.run(t, func(t *testing.T) {
		c.compact(1)
		sum, stable := c.submit(0, ""), c.reps[0].Status().Stable.Seq
		seq, holder := c.failToRestore()

		c.copySnapshot(holder, seq)
		c.accept, c.again = seq, 1
		for _, i := range []int{2, 0, 3, 1} {
			require.NoError(t, c.tryStart(i))
			require.Len(t, c.output[i].about("accepted a snapshot"), 1)
			c.rest()
		}
		require.Equal(t, sum, c.submit(0, ""), "the part of the state that does restore is kept")
		c.blocks(0, stable+3*c.genesis.Interval)
		c.commonState()
		for _, r := range c.reps {
			require.GreaterOrEqual(t, r.Status().Stable.Seq, stable+3*c.genesis.Interval)
		}
	})
}

// Two learners among four replicas leave no quorum. Every replica says so, even before a client asks for anything.
func TestTwoLearnersReportNoQuorum(t *testing.T) {
	longtest.Slow(t)
	var output [4]lines
	inBubble(t, 4, logged(&output), func(t *testing.T, c *cluster) {
		c.startAll()
		c.blocks(0, 5)
		for _, i := range []int{2, 3} {
			require.NoError(t, c.reps[i].Close())
			c.logs[i] = memlog.New()
			require.NoError(t, c.learn(i))
		}

		later(15 * time.Second)
		for i, r := range c.reps {
			require.Len(t, output[i].about("no quorum, so nothing can be decided"), 1, "replica %d", i)
			require.Regexp(t, "^a quorum", r.Status().Waiting, "replica %d", i)
		}
		for i, r := range c.reps {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := r.Submit(ctx, []byte("one"))
			cancel()
			require.ErrorIs(t, err, pbft.ErrNoQuorum, "replica %d", i)
		}
	})
}

// If three members split 2:1 on a checkpoint while the fourth is down, each logs that once and none stops. The fourth
// settles the dispute when it returns (spec C2).
func TestDisputedCheckpointIsLogged(t *testing.T) {
	var output [4]lines
	inBubble(t, 4, func(cfg *pbft.Config) {
		logged(&output)(cfg)
		if cfg.Self == 2 {
			cfg.Application = &rogue{from: 10, digest: flip(1)}
		}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.blocks(0, 5)
		require.NoError(t, c.reps[3].Close())
		c.blocks(0, 17)

		later(15 * time.Second)
		for i, r := range c.reps[:3] {
			require.NoError(t, r.Err())
			require.Equal(t, message.Seq(16), r.Status().Disputed)
			require.Len(t, output[i].about("members have signed different states.*checkpoint=16"), 1, "replica %d", i)
		}

		c.start(3, false)
		later(15 * time.Second)
		require.Error(t, c.reps[2].Err())
		for _, i := range []int{0, 1, 3} {
			status := c.reps[i].Status()
			require.Equal(t, message.Seq(16), status.Stable.Seq)
			require.Zero(t, status.Disputed)
		}
	})
}
