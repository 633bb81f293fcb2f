package pbft_test

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// edition is a program of an application that answers with the version by which it executes. The state of a version
// above 0 begins with it, so no older program can read it.
type edition struct {
	counter
	session.Program
	mu    sync.Mutex
	state uint32                 // version of the state
	by    map[message.Seq]uint32 // which version each block had
	late  string                 // what it was called with and does not play
}

func newEdition(p session.Program) *edition {
	return &edition{Program: p, by: map[message.Seq]uint32{}}
}

func (e *edition) Versions() (oldest, newest uint32) { return e.Oldest, e.Newest }

func (e *edition) Execute(b *pbft.Block) [][]byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	if b.Version < e.Oldest || b.Version > e.Newest || b.Version < e.state {
		e.late = fmt.Sprintf("block %d of version %d, in state %d", b.Seq, b.Version, e.state)
	}
	e.state, e.by[b.Seq] = b.Version, b.Version
	e.counter.Execute(b)
	out := make([][]byte, len(b.Ops))
	for i := range out {
		out[i] = []byte{byte(b.Version)}
	}
	return out
}

func (e *edition) Snapshot(w io.Writer) error {
	_, err := w.Write(append([]byte{byte(e.state)}, e.digest[:]...))
	return err
}

func (e *edition) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	e.state = uint32(b[0])
	if e.state < e.Oldest || e.state > e.Newest {
		e.late = fmt.Sprintf("state %d", e.state)
	}
	copy(e.digest[:], b[1:])
	return err
}

// seen returns which version each block had, and what the program was called with and does not play.
func (e *edition) seen() (by map[message.Seq]uint32, late string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.by), e.late
}

// upgrader is a cluster whose replicas each have a program.
type upgrader struct {
	*cluster
	programs []session.Program
	apps     []*edition
	tune     func(*pbft.Config)
}

func upgrading(t *testing.T, n int, f func(t *testing.T, u *upgrader)) {
	u := &upgrader{programs: make([]session.Program, n), apps: make([]*edition, n)}
	inBubble(t, n, func(cfg *pbft.Config) {
		u.apps[cfg.Self] = newEdition(u.programs[cfg.Self])
		cfg.Application = u.apps[cfg.Self]
		if u.tune != nil {
			u.tune(cfg)
		}
	}, func(t *testing.T, c *cluster) {
		u.cluster = c
		f(t, u)
		all := make(map[message.Seq]uint32)
		for i, a := range u.apps {
			by, late := a.seen()
			require.Empty(t, late, "replica %d was called with what it does not play", i)
			for seq, v := range by {
				if w, ok := all[seq]; ok {
					require.Equal(t, w, v, "replica %d and one before it at block %d", i, seq)
				}
				all[seq] = v
			}
		}
	})
}

// to starts a replica again with another program.
func (u *upgrader) to(i int, p session.Program) {
	u.programs[i] = p
	u.restart(i)
	u.rest()
}

// fails starts a replica with a program that does not play what it needs.
func (u *upgrader) fails(i int, p session.Program) *pbft.VersionError {
	u.programs[i] = p
	require.NoError(u.t, u.reps[i].Close())
	r, err := pbft.Start(u.config(i, false))
	if err == nil {
		u.rest()
		err = r.Err()
		_ = r.Close()
	}
	var wrong *pbft.VersionError
	require.ErrorAs(u.t, err, &wrong)
	return wrong
}

var (
	first  = session.Program{}
	second = session.Program{Newest: 1}
)

// In a rolling upgrade (spec X8) the next version begins with the block after the one in which the last of them says
// that it plays it, and not before (spec X8).
func TestUpgradeRolling(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.startAll()
		for i := range 4 {
			require.Equal(t, []byte{0}, u.submit((i+1)%4, "op"))
			u.to(i, second)
			v := u.reps[i].Status().Versions
			require.EqualValues(t, 1, v.Offered)
			require.Len(t, v.Waits, 3-i)
		}
		require.Equal(t, []byte{1}, u.submit(2, "op"))
		u.rest()
		for _, r := range u.reps {
			require.Equal(t, pbft.Versions{Played: 1, Offered: 1}, r.Status().Versions)
		}
		u.closeAll()
		for i := range 4 {
			u.start(i, false)
		}
		require.Equal(t, []byte{1}, u.submit(0, "op"))
	})
}

// One member that still plays the old version holds the cluster at it, and all can go back; once the next version has
// begun, an old program is told which one it takes, and is not called (spec X8).
func TestUpgradeAndBack(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.startAll()
		for i := range 3 {
			u.to(i, second)
		}
		require.Equal(t, []message.ReplicaID{3}, u.reps[0].Status().Versions.Waits)
		for i := range 2 {
			u.to(i, first)
		}
		u.to(3, second)
		require.Equal(t, []byte{0}, u.submit(3, "op"))
		require.Equal(t, []message.ReplicaID{0, 1}, u.reps[3].Status().Versions.Waits)
		for i := range 2 {
			u.to(i, second)
		}
		require.Equal(t, []byte{1}, u.submit(3, "op"))
		u.rest() // a result can arrive before the status shows its block
		seq := u.reps[3].Status().Executed
		wrong := u.fails(0, first)
		require.Equal(t, &pbft.VersionError{Seq: seq, Version: 1, Program: first}, wrong)
		wrong = u.fails(0, session.Program{Oldest: 1, Newest: 1})
		require.EqualValues(t, 1, wrong.Seq, "it would have to execute the whole log")
		u.programs[0] = second
		u.start(0, false)
		require.Equal(t, []byte{1}, u.submit(0, "op"))
	})
}

// A restart that begins at a snapshot goes on by the version of then, knows what the members offer, and never shows a
// program a state that it does not play (spec X8).
func TestUpgradeWithSnapshots(t *testing.T) {
	longtest.Slow(t)
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.tune = func(cfg *pbft.Config) { cfg.SnapshotEvery = 16 }
		u.startAll()
		for i := range 3 {
			u.to(i, second)
		}
		u.blocks(0, 40)
		u.to(1, second)
		whole, _ := u.apps[0].seen()
		again, _ := u.apps[1].seen()
		require.Greater(t, len(whole), len(again), "it began at a snapshot")
		u.to(3, second)
		require.Equal(t, []byte{1}, u.submit(1, "op"), "it knows what was offered before that")
		u.requireIdleIn(1, 0, 1, 2, 3) // filler blocks end once each replica has a certified snapshot of the version (spec C5)
		wrong := u.fails(2, first)
		require.True(t, wrong.State, wrong)
		u.to(2, session.Program{Oldest: 1, Newest: 1})
		require.Equal(t, []byte{1}, u.submit(2, "op"))
	})
}

// A member's session may be evicted by others: it offers again what it plays, for that of nobody else counts (spec X8).
func TestOfferIsRepeated(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.tune = func(cfg *pbft.Config) { cfg.Sessions.Sessions = 6 }
		u.startAll()
		for i := range 3 {
			u.to(i, second)
		}
		for range 10 {
			r := newRemote(t, u.cluster)
			for i := range 4 {
				r.send(i, message.Request{Type: message.RequestOpen, Number: uint64(time.Now().UnixNano())})
			}
			u.rest()
		}
		u.await("all offers", func() bool { return slices.Equal(u.reps[0].Status().Versions.Waits, []message.ReplicaID{3}) })
	})
}

// A durable application resumes by the version of then, and is not called by a program that does not play that (ADR
// 024).
func TestUpgradeDurable(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		disk, every := &image{}, message.Seq(1)
		var app *stored
		u.tune = func(cfg *pbft.Config) {
			if cfg.Self == 3 {
				app = &stored{durable: open(disk, every), Program: u.programs[3]}
				cfg.Application = app
			}
		}
		u.startAll()
		for i := range 4 {
			u.to(i, second)
		}
		u.blocks(3, 40)
		require.EqualValues(t, 1, app.last)
		u.to(3, second)
		require.Zero(t, app.last, "it executes nothing again")
		u.submit(3, "op")
		require.EqualValues(t, 1, app.last)
		wrong := u.fails(3, first)
		require.Equal(t, &pbft.VersionError{Seq: disk.seq, State: true, Version: 1, Program: first}, wrong)
		u.programs[3] = second
		u.start(3, false)
	})
}

// stored is a durable application of some versions.
type stored struct {
	*durable
	session.Program
	last uint32
}

func (s *stored) Versions() (oldest, newest uint32) { return s.Oldest, s.Newest }

func (s *stored) Execute(b *pbft.Block) [][]byte {
	s.last = b.Version
	s.counter.Execute(b)
	out := make([][]byte, len(b.Ops))
	for i := range out {
		out[i] = []byte{byte(b.Version)}
	}
	s.metas[b.Seq], s.seq = b.Meta(out), b.Seq
	s.disk.sum, s.disk.digest, s.disk.seq, s.disk.metas = s.sum, s.digest, s.seq, maps.Clone(s.metas)
	return out
}

// An application that contradicts itself does not start.
func TestVersionsInOrder(t *testing.T) {
	c := newCluster(t, 4, nil)
	cfg := c.config(0, true)
	cfg.Application = newEdition(session.Program{Oldest: 2, Newest: 1})
	_, err := pbft.Start(cfg)
	require.ErrorIs(t, err, pbft.ErrApplication)
}

// A member that is gone holds the cluster at its version, until quorum power asks for the next one without it. It is
// told what to start once it is back, and goes on (spec X8).
func TestUpgradeWithoutOthers(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.startAll()
		u.rest()
		require.NoError(t, u.reps[3].Close())
		for i := range 3 {
			u.to(i, second)
		}
		require.Equal(t, []byte{0}, u.submit(0, "op"))
		require.Equal(t, []message.ReplicaID{3}, u.reps[0].Status().Versions.Waits)
		u.tune = func(cfg *pbft.Config) { cfg.UpgradeWithoutOthers = cfg.Self < 3 }
		for i := range 3 {
			require.Equal(t, []byte{0}, u.submit(0, "op"))
			u.to(i, second)
		}
		require.Equal(t, []byte{1}, u.submit(0, "op"))
		require.EqualValues(t, 1, u.fails(3, first).Version)
		u.to(3, second)
		require.Equal(t, []byte{1}, u.submit(3, "op"))
	})
}

// requireIdleIn waits for some replicas to come to rest in a version, and returns their last block.
func (u *upgrader) requireIdleIn(version uint32, replicas ...int) message.Seq {
	u.t.Helper()
	synctest.Sleep(time.Minute)
	last := u.reps[replicas[0]].Status().Executed
	synctest.Sleep(time.Minute)
	for _, i := range replicas {
		require.Equal(u.t, version, u.reps[i].Status().Versions.Played)
		require.Equal(u.t, last, u.reps[i].Status().Executed)
	}
	return last
}

// A new cluster passes through its versions without any operation. An offer that cannot be met causes no further block
// (spec X8).
func TestIdleClusterBeginsItsVersions(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		const versions = 12
		u.programs = slices.Repeat([]session.Program{{Newest: versions}}, 4)
		u.programs[3].Newest = 1000
		u.tune = func(cfg *pbft.Config) { cfg.UpgradeWithoutOthers = cfg.Self == 3 }

		u.startAll()

		blocks := u.requireIdleIn(versions, 0, 1, 2, 3)
		require.LessOrEqual(t, blocks, message.Seq(4+versions+3)) // the offers, the versions, and late openings
	})
}

func TestIdleQuorumBeginsItsVersionAlone(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.startAll()
		u.rest()
		require.NoError(t, u.reps[3].Close())
		u.tune = func(cfg *pbft.Config) { cfg.UpgradeWithoutOthers = true }
		next := session.Program{Newest: 12}
		u.to(0, next)
		u.to(1, next)
		u.requireIdleIn(0, 0, 1, 2)

		u.to(2, next)

		u.requireIdleIn(next.Newest, 0, 1, 2)
	})
}
