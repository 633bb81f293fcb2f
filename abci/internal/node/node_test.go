package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// slowApp answers CheckTx and Query once release is closed.
type slowApp struct {
	abci.BaseApplication

	release chan struct{}
}

func (a slowApp) CheckTx(context.Context, *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	<-a.release
	return new(abci.ResponseCheckTx), nil
}

func (a slowApp) Query(context.Context, *abci.RequestQuery) (*abci.ResponseQuery, error) {
	<-a.release
	return new(abci.ResponseQuery), nil
}

// configOf returns the configuration of a node whose chain has the single validator 0, and begins in an hour.
func configOf(t *testing.T, self int, app abci.Application) Config {
	cluster := message.Genesis{Name: "test", Interval: 16, Members: membersOf(1)}
	doc := testnet.Genesis(cluster)
	doc.GenesisTime = time.Now().Add(time.Hour)
	genesis, err := chain.NewGenesis(doc)
	require.NoError(t, err)
	return Config{App: appconn.InProcess(app), Journal: new(journal.Memory), Genesis: genesis, Cluster: cluster, Key: key(self), Logger: slog.New(slog.DiscardHandler)}
}

func open(t *testing.T, self int, app abci.Application) *Node {
	n, err := Open(configOf(t, self, app))
	require.NoError(t, err)
	return n
}

// tick executes a block with a reading of the clock. The first one makes the node ready.
func (n *Node) tick(seq message.Seq) {
	n.machine.Execute(&pbft.Block{Seq: seq, Ops: []pbft.Op{{Client: key(0).Public(), Data: agreed.Reading(time.Now())}}})
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestHoldsAreReportedAndLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, seq := open(t, 0, abci.BaseApplication{}), message.Seq(0)
		defer n.Close()
		var lines strings.Builder
		ctx, cancel := context.WithCancel(t.Context())
		n.workers.Go(func() { logHolds(ctx, slog.New(slog.NewTextHandler(&lines, nil)), n.hold) })
		tickFor := func(d time.Duration) {
			for range d / (4 * time.Second) {
				time.Sleep(4 * time.Second)
				seq++
				n.tick(seq)
			}
		}
		time.Sleep(time.Minute + time.Second/2)
		require.ErrorIs(t, n.Status().Held, chain.ErrNotReady)
		_, err := n.Broadcast(within(t, time.Second), []byte("a"))
		require.ErrorIs(t, err, chain.ErrNotReady)
		tickFor(time.Minute)
		require.ErrorContains(t, n.Status().Held, "the chain begins at its genesis_time, 2000-01-01T01:00:00Z")
		require.NoError(t, n.Status().Behind)
		time.Sleep(time.Hour)
		require.ErrorContains(t, n.Status().Behind, "the agreed time, 2000-01-01T00:02:01Z, is more than 5s behind")
		tickFor(time.Minute)
		require.NoError(t, n.Status().Held)

		cancel()
		n.workers.Wait()
		logged := strings.Split(strings.TrimSpace(lines.String()), "\n")
		require.Len(t, logged, 4)
		for i, want := range []string{"not ready", "genesis_time", "agreed time", "proposes again"} {
			require.Contains(t, logged[i], want)
		}
	})
}

func TestOnlyValidatorsTakeTransactions(t *testing.T) {
	n := open(t, 1, abci.BaseApplication{})
	defer n.Close()
	n.tick(1)
	_, err := n.Broadcast(t.Context(), []byte("a"))
	require.ErrorIs(t, err, mempool.ErrNotValidator)
}

// The caller of Close goes on to close the application, so no query may be running then.
func TestQueryEndsWithItsContextAndCloseWaitsForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := slowApp{release: make(chan struct{})}
		n := open(t, 0, app)
		n.tick(1)
		for range 2 { // the second one waits for its turn
			_, err := n.Query(within(t, time.Second), nil)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		closed := make(chan error, 1)
		go func() { closed <- n.Close() }()
		time.Sleep(patience / 2)
		require.Empty(t, closed)
		close(app.release)
		require.NoError(t, <-closed)
		_, err := n.Info(t.Context())
		require.ErrorIs(t, err, mempool.ErrStopped)
	})
}

func TestCloseGivesUpOnAnApplicationThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := slowApp{release: make(chan struct{})}
		defer close(app.release)
		n := open(t, 0, app)
		n.tick(1)
		n.workers.Go(func() { n.pool.Run(n.ctx) })
		tx, err := n.Broadcast(t.Context(), []byte("a"))
		require.NoError(t, err)
		synctest.Wait()
		require.ErrorIs(t, n.Close(), pbft.ErrApplication)
		_, err = tx.Wait(t.Context())
		require.ErrorIs(t, err, mempool.ErrUnknown)
	})
}

func TestCallsSayWhyTheNodeHasStopped(t *testing.T) {
	n := open(t, 0, abci.BaseApplication{})
	defer n.Close()
	failure := errors.New("disk full")
	n.fail(failure)
	require.ErrorIs(t, n.Err(), pbft.ErrApplication)
	_, err := n.Broadcast(t.Context(), []byte("a"))
	require.ErrorIs(t, err, mempool.ErrStopped)
	require.ErrorIs(t, err, failure)
}

func TestDamagedJournalNamesTheRemedy(t *testing.T) {
	cfg, dir := configOf(t, 0, abci.BaseApplication{}), filepath.Join(t.TempDir(), "journal")
	cfg.Journal = journal.Dir(dir)
	n, err := Open(cfg)
	require.NoError(t, err)
	n.tick(1)
	require.NoError(t, n.Close())
	files, err := filepath.Glob(filepath.Join(dir, "blocks", "*"))
	require.NoError(t, err)
	for _, file := range files {
		require.NoError(t, os.WriteFile(file, []byte(strings.Repeat("x", 4096)), 0o600))
	}
	_, err = Open(cfg)
	require.ErrorIs(t, err, pbft.ErrDiscardState)
	require.ErrorContains(t, err, "set aside its data and the journal "+dir)
}

// While queries arrive faster than the application answers, it gets those whose callers have enough time left.
func TestQueriesOverloadTheApplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := open(t, 0, abci.BaseApplication{})
		defer n.Close()
		n.tick(1)
		var made, answered atomic.Int32
		query := func() (*int, error) {
			made.Add(1)
			time.Sleep(100 * time.Millisecond)
			return nil, nil
		}
		for range 200 {
			go func() {
				if _, err := ask(within(t, time.Second), n, query); err == nil {
					answered.Add(1)
				}
			}()
			time.Sleep(23 * time.Millisecond)
		}
		synctest.Wait()
		require.Equal(t, made.Load()-1, answered.Load(), "one is in progress")
	})
}
