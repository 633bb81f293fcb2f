package state_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	logs "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// counting returns rules that add step to a sum for each operation. They panic at one that begins with fatal.
func counting(step int, fatal string) state.Config {
	return state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			if fatal != "" && strings.HasPrefix(string(op.Data), fatal) {
				panic("division by zero")
			}
			sum, _ := strconv.Atoi(string(tx.Get("sum")))
			tx.Set("sum", []byte(strconv.Itoa(sum+step)))
			return tx.Get("sum"), nil
		},
		Query: func(v *state.View, _ pbft.Query) ([]byte, error) { return v.Get("sum"), nil },
	}
}

// single is a cluster of one replica, whose log and store outlast its processes.
type single struct {
	t       *testing.T
	dir     string
	files   vfs.FS
	key     *crypto.PrivateKey
	keep    int64
	embeds  bool // the application is a type that embeds the store
	tune    func(*pbft.Config)
	log     *logs.Log
	store   *state.Store
	replica *pbft.Replica
}

func withSingle(t *testing.T, test func(*testing.T, *single)) {
	synctest.Test(t, func(t *testing.T) {
		key, err := crypto.Generate(rand.Reader)
		require.NoError(t, err)
		s := &single{t: t, key: key, dir: "/" + t.Name(), files: vfs.NewMem(), log: logs.New()}
		statedb.Mounts.Store(s.dir, s.files)
		defer statedb.Mounts.Delete(s.dir)
		defer s.stop()
		test(t, s)
	})
}

func (s *single) stop() {
	if s.store == nil {
		return
	}
	if s.replica != nil {
		_ = s.replica.Close() // it may have panicked
	}
	require.NoError(s.t, s.store.Close())
	log, err := s.log.Reopen()
	require.NoError(s.t, err)
	s.log, s.store = log, nil
}

// restart repeats a refused start as a supervisor does, and requires it to be refused again (spec R7).
func (s *single) restart(rules state.Config, again uint64) error {
	err := s.restartOnce(rules, again)
	if err != nil && !errors.Is(err, pbft.ErrStartAgain) && !errors.Is(err, pbft.ErrDurability) {
		require.Error(s.t, s.restartOnce(rules, again), "the second start accepts what the first has refused: %v", err)
	}
	return err
}

func (s *single) restartOnce(rules state.Config, again uint64) (err error) {
	s.stop()
	s.store, err = rules.Open(s.dir)
	require.NoError(s.t, err)
	var app pbft.Application = s.store
	if s.embeds {
		app = struct{ *state.Store }{s.store}
	}
	key := s.key
	cfg := pbft.Config{
		Genesis:    message.Genesis{Name: "test", Interval: 4, Level: message.NewestLevel(), Members: []message.Member{{Key: key.Public(), Power: 1}}},
		AllowFewer: true, Key: key, Log: s.log, Bootstrap: s.log.Last() == 0, Application: app, Again: again, KeepBytes: s.keep, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return memory.NewNetwork().Join(key.Public(), transport.Config{Members: map[transport.Peer]string{key.Public(): "self"}, Handler: h, OnUp: up})
		},
	}
	if s.tune != nil {
		s.tune(&cfg)
	}
	s.replica, err = pbft.Start(cfg)
	return err
}

func (s *single) submit(op string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	_, err := s.replica.Submit(ctx, []byte(op))
	time.Sleep(time.Second)
	return errors.Join(err, s.replica.Err())
}

// compacting is a number of operations after which two snapshots are certified, so that a log can be compacted. Until
// the schedule has backed off (spec C3), each snapshot displaces the last, and the second certificate may need block
// 48.
const compacting = 65

// countTo starts the replica and brings the sum to n. The last operation is "last".
func (s *single) countTo(n int) {
	require.NoError(s.t, s.restart(counting(1, ""), 0))
	for range n - 1 {
		require.NoError(s.t, s.submit(strings.Repeat("x", 8<<10)))
	}
	require.NoError(s.t, s.submit("last"))
}

func (s *single) sum() int {
	text, err := s.store.Query(pbft.Query{})
	require.NoError(s.t, err)
	sum, _ := strconv.Atoi(string(text))
	return sum
}

// The operator can go back after a failed rebuild, and no step needs a deletion (spec C6).
func TestRebuild(t *testing.T) {
	longtest.Slow(t)
	for _, keep := range []int64{0, 1} {
		withSingle(t, func(t *testing.T, s *single) {
			s.keep = keep
			s.countTo(compacting)
			require.ErrorContains(t, s.restart(counting(2, "last"), 1), "go back to the earlier program and again = 0")
			require.NoError(t, s.restart(counting(1, "last"), 0), "it must resume without executing anything")
			require.Equal(t, compacting, s.sum())

			require.Error(t, s.restart(counting(3, "last"), 1))
			require.NoError(t, s.restart(counting(2, ""), 1))
			rebuilt := s.sum()
			require.Greater(t, rebuilt, compacting)
			require.Equal(t, keep == 0, rebuilt == 2*compacting, "a fix does not reach below the oldest snapshot")

			require.NoError(t, s.restart(counting(2, "last"), 1), "it must not rebuild a second time")
			require.NoError(t, s.submit("next"))
			require.Equal(t, rebuilt+2, s.sum())
		})
	}
}

func TestRebuildWhoseGenerationIsNotLogged(t *testing.T) {
	longtest.Slow(t)
	withSingle(t, func(t *testing.T, s *single) {
		s.countTo(13)
		rules := counting(2, "")
		rules.Migrate = func(*state.Tx) error {
			s.log.FailSync(io.ErrShortWrite)
			return nil
		}
		require.ErrorIs(t, s.restart(rules, 1), pbft.ErrDurability)
		require.NoError(t, s.restart(counting(2, ""), 1))
		require.Equal(t, 26, s.sum())
	})
}

// A type that embeds the Store may have cached the old state, so it never runs on a database that was replaced.
func TestNoRebuildOfEmbeddedStore(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.embeds = true
		s.countTo(13)
		require.ErrorContains(t, s.restart(counting(2, ""), 1), "move the directory "+s.dir)
		require.Equal(t, 13, s.sum())

		s.embeds = false
		require.NoError(t, s.restart(counting(2, ""), 1))
		s.stop()
		require.NoError(t, s.files.Rename(s.dir+"/db", s.dir+"/db.again-1")) // as after a crash before the last step
		s.embeds = true
		require.ErrorContains(t, s.restartOnce(counting(2, ""), 1), "restart the program")
		require.NoError(t, s.restart(counting(2, ""), 1))
		require.Equal(t, 26, s.sum())
	})
}

func TestFailedRebuildFreesDisk(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.countTo(13)
		require.Error(t, s.restart(counting(2, "last"), 1))
		s.stop()
		names, err := s.files.List(s.dir)
		require.NoError(t, err)
		require.ElementsMatch(t, []string{"db", "LOCK"}, names)
	})
}

func TestImpossibleRebuild(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.keep = 1
		s.countTo(compacting)
		s.stop()
		names, err := s.log.FileNames()
		require.NoError(t, err)
		for _, name := range names {
			require.NoError(t, s.log.RemoveFile(name))
		}

		err = s.restart(counting(2, ""), 1)
		require.ErrorContains(t, err, "cannot be rebuilt")
		require.ErrorContains(t, err, s.dir)
		require.NoError(t, s.restart(counting(1, ""), 0))
		require.Equal(t, compacting, s.sum())
	})
}

func TestPanicNamesOperation(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		const want = `panic in block 2, operation 1 \("divide\\n0{393}"... of 1007 bytes\) of client [0-9a-f]{64}: division by zero \(recovery_test.go:\d+\). Fix`
		require.NoError(t, s.restart(counting(1, "divide"), 0))
		require.Regexp(t, want, s.submit("divide\n"+strings.Repeat("0", 1000)))
		require.Regexp(t, want, s.restart(counting(1, "divide"), 0))
		require.NoError(t, s.restart(counting(1, ""), 0))
		require.Equal(t, 1, s.sum())
	})
}

func TestPanicNamesDeadline(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		require.NoError(t, s.restart(state.Config{
			Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
				tx.SetDeadline("hold/7", tx.Now())
				return nil, nil
			},
			Expire: func(*state.Tx, string) error { panic("no such hold") },
		}, 0))
		require.ErrorContains(t, s.submit("hold"), `panic in block 2, deadline "hold/7": no such hold`)
	})
}
