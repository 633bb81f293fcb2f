package rpc

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/home"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/pbft"
)

// FreeAddresses returns addresses on which nothing listens.
func FreeAddresses(t *testing.T, n int) (addresses []string) {
	ports, err := loopback.Listen(n)
	require.NoError(t, err)
	defer ports.Close()
	for _, l := range ports {
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}

// runAlone returns the backend of a replica that is a quorum by itself, once it has a block.
func runAlone(t *testing.T, app abci.Application) *Replica {
	net, err := testnet.Write(filepath.Join(t.TempDir(), "net"), twothirds.Testnet{Addresses: FreeAddresses(t, 4), Powers: []uint64{10}})
	require.NoError(t, err)
	files, err := twothirds.ReadNode(net.Node(0))
	require.NoError(t, err)
	genesis, err := home.ReadGenesis(net.Genesis())
	require.NoError(t, err)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	n, err := node.Open(node.Config{App: appconn.InProcess(app), Journal: new(journal.Memory), Genesis: genesis, Cluster: files.Genesis, Key: files.Key, Logger: log})
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		done <- twothirds.Run(t.Context(), net.Node(0), func() (pbft.Config, error) { return n.Configure(pbft.Config{Logger: log}) }, n.Serve)
	}()
	t.Cleanup(func() { assert.NoError(t, <-done); assert.NoError(t, n.Close()) })
	require.Eventually(t, func() bool { return n.Status().Height > 0 }, 2*time.Minute, 10*time.Millisecond)
	return NewReplica("", func() *node.Node { return n })
}

// hanging calls hang when it is to propose a transaction.
type hanging struct {
	abci.BaseApplication

	hang func()
}

func (a hanging) PrepareProposal(_ context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	if len(req.Txs) > 0 {
		a.hang()
	}
	return &abci.ResponsePrepareProposal{Txs: req.Txs}, nil
}

// While the application hangs, calls that need it end with their context, and the others are answered. A transaction
// that has timed out is executed afterwards, so its error must not say that nothing was done.
func TestApplicationHangs(t *testing.T) {
	t.Parallel()
	ctx, timeOut := context.WithCancelCause(t.Context())
	defer timeOut(nil)
	released, tx := make(chan struct{}), types.Tx("a")
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	r := runAlone(t, hanging{hang: func() { timeOut(errTimeout); <-released }})

	_, err := r.BroadcastCommit(ctx, tx)
	reply := respond(nil, nil, err).Error
	require.Equal(t, CodeFailed, reply.Code)
	require.Regexp(t, fmt.Sprintf(`^timed out waiting for tx to be included in a block: the outcome of the transaction is unknown: timed out after 10s.*; look for it with /tx\?hash=0x%X$`, tx.Hash()), reply.Data)
	for range 3 {
		_, err = r.Query(ctx, &abci.RequestQuery{})
		require.Equal(t, Errorf(CodeUnavailable, "the application has not answered: timed out after 10s"), err)
	}
	_, err = r.Status(t.Context())
	require.NoError(t, err)
	_, err = r.Read(t.Context(), Read{Scope: Committed, answer: answerBlock})
	require.NoError(t, err)

	release()
	require.Eventually(t, func() bool { _, err := r.Tx(t.Context(), journal.Hash(tx.Hash()), false); return err == nil }, 2*time.Minute, 10*time.Millisecond)

	for range readsMax {
		r.reads <- struct{}{}
	}
	_, err = r.Read(ctx, Read{Scope: Committed, answer: answerBlock})
	require.ErrorContains(t, err, "the journal is busy")
}

// The error of a transaction that has timed out names the reason for which the replica proposes nothing.
func TestUnknownOutcomeIsNeverUnavailable(t *testing.T) {
	for _, reason := range []error{chain.ErrNotReady, mempool.ErrStopped} {
		require.Equal(t, CodeUnavailable, respond(nil, nil, classify(reason)).Error.Code)
		require.Equal(t, CodeFailed, respond(nil, nil, classify(fmt.Errorf("%w: %w", mempool.ErrUnknown, reason))).Error.Code)
	}
}

// A search never returns a part of its range as if it were all.
func TestSearchRange(t *testing.T) {
	t.Parallel()
	from := source{Node: runAlone(t, abci.BaseApplication{}).current(), height: 1 << 40}
	_, err := search{first: 1, last: searchHeightsMax + 1}.byHeight(t.Context(), from)
	require.ErrorContains(t, err, "search at most 100 at a time")
	_, err = search{first: from.height - searchHeightsMax + 1, last: from.height}.byHeight(t.Context(), from)
	require.ErrorIs(t, err, journal.ErrNoHeight)
}
