package state_test

import (
	"crypto/rand"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	logs "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// slowLog counts its syncs, each of which takes some time.
type slowLog struct {
	*logs.Log

	syncs      atomic.Int64
	closeTakes time.Duration
}

func (l *slowLog) Close() error {
	time.Sleep(l.closeTakes)
	return l.Log.Close()
}

func (l *slowLog) Sync() error {
	time.Sleep(5 * time.Millisecond)
	l.syncs.Add(1)
	return l.Log.Sync()
}

// member is one of four replicas.
type member struct {
	cfg     pbft.Config
	log     *slowLog
	store   *state.Store
	replica *pbft.Replica
}

func (m *member) start(t *testing.T, log *logs.Log) {
	m.log = &slowLog{Log: log}
	m.cfg.Log, m.cfg.Bootstrap = m.log, log.Last() == 0
	var err error
	m.replica, err = pbft.Start(m.cfg)
	require.NoError(t, err)
}

func (m *member) write(t *testing.T) {
	_, err := m.replica.Submit(t.Context(), []byte("operation"))
	require.NoError(t, err)
	time.Sleep(50*time.Millisecond + time.Microsecond) // a write at the instant of a periodic STATUS may be synced in two parts
}

func (m *member) sum(t *testing.T) string {
	sum, err := m.store.Query(pbft.Query{})
	require.NoError(t, err)
	return string(sum)
}

// withFour runs a cluster that has executed one operation. wrap makes the application of a store.
func withFour(t *testing.T, wrap func(*state.Store) pbft.Application, test func(*testing.T, *[4]member)) {
	synctest.Test(t, func(t *testing.T) {
		var all [4]member
		genesis := message.Genesis{Name: "test", Interval: 128, Level: message.NewestLevel()}
		network, addresses := memory.NewNetwork(), map[transport.Peer]string{}
		for i := range all {
			key, err := crypto.Generate(rand.Reader)
			require.NoError(t, err)
			genesis.Members = append(genesis.Members, message.Member{ID: message.ReplicaID(i), Key: key.Public(), Power: 1})
			addresses[key.Public()] = "memory"
			all[i].cfg = pbft.Config{Self: message.ReplicaID(i), Key: key, Logger: slog.New(slog.DiscardHandler)}
		}
		for i := range all {
			m, dir := &all[i], "/"+t.Name()
			statedb.Mounts.Store(dir, vfs.NewMem())
			var err error
			m.store, err = serving().Open(dir)
			statedb.Mounts.Delete(dir)
			require.NoError(t, err)
			m.cfg.Genesis, m.cfg.Application = genesis, wrap(m.store)
			m.cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return network.Join(m.cfg.Key.Public(), transport.Config{Members: addresses, Handler: h, OnUp: up})
			}
			m.start(t, logs.New())
			defer func() {
				require.NoError(t, m.replica.Close())
				require.NoError(t, m.store.Close())
			}()
		}
		time.Sleep(2 * time.Second)
		all[0].write(t)
		test(t, &all)
	})
}

func itself(s *state.Store) pbft.Application   { return s }
func embedded(s *state.Store) pbft.Application { return struct{ *state.Store }{s} }

// A write costs each replica one sync, although the rules have AdmitClient and Metrics. A type that embeds the Store may
// store something itself, so it also waits for the certificate (spec N6, X7).
func TestOneSyncForAWrite(t *testing.T) {
	const writes = 10
	for want, wrap := range map[int64]func(*state.Store) pbft.Application{1: itself, 2: embedded} {
		withFour(t, wrap, func(t *testing.T, all *[4]member) {
			for i := range all {
				all[i].log.syncs.Store(0)
			}

			for range writes {
				all[0].write(t)
			}

			for i := range all {
				require.Equal(t, want*writes, all[i].log.syncs.Load())
			}
		})
	}
}

// A replica whose log fails has executed a block whose certificate is lost. It starts again with the same Store, which
// has discarded that block, and executes it once more (spec X7).
func TestFailedLogDiscardsBlocks(t *testing.T) {
	withFour(t, itself, func(t *testing.T, all *[4]member) {
		m := &all[3]
		_, _, err := m.replica.State(t.Context()) // commits
		require.NoError(t, err)
		all[0].write(t)
		require.Equal(t, "2", m.sum(t))

		m.log.FailSync(io.ErrShortWrite)
		_, _, err = m.replica.State(t.Context())
		require.Error(t, err)
		require.ErrorIs(t, m.replica.Close(), pbft.ErrDurability)
		require.Equal(t, "1", m.sum(t))

		log, err := m.log.Reopen()
		require.NoError(t, err)
		m.start(t, log)
		time.Sleep(2 * time.Second)
		require.Equal(t, "2", m.sum(t))
	})
}

// A program may query its own Store. A failure of the log does not make that panic, because the database is intact.
func TestQueryWhileTheLogFails(t *testing.T) {
	withFour(t, itself, func(t *testing.T, all *[4]member) {
		m := &all[3]
		m.log.closeTakes = time.Second
		all[0].write(t)
		m.log.FailSync(io.ErrShortWrite)
		_, _, err := m.replica.State(t.Context()) // commits
		require.Error(t, err)
		synctest.Wait()

		_, err = m.store.Query(pbft.Query{})

		require.ErrorIs(t, err, pbft.ErrDurability)
		<-m.replica.Done()
		log, err := m.log.Reopen()
		require.NoError(t, err)
		m.start(t, log)
	})
}

// A replica stops although the program itself is stuck in a call of the Store.
func TestCloseDoesNotWaitForAQueryOfTheProgram(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		rules, stuck := counting(1, ""), make(chan struct{})
		defer close(stuck)
		rules.Query = func(*state.View, pbft.Query) ([]byte, error) {
			<-stuck
			return nil, nil
		}
		require.NoError(t, s.restart(rules, 0))
		require.NoError(t, s.submit("operation"))
		go func(store *state.Store) { _, _ = store.Query(pbft.Query{}) }(s.store)
		synctest.Wait()

		require.NoError(t, s.replica.Close())
	})
}
