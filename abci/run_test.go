package abci_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/cometbft/cometbft/abci/server"
	"github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/pbft"
)

// freeAddresses returns addresses on which nothing listens.
func freeAddresses(t *testing.T, n int) (addresses []string) {
	ports, err := loopback.Listen(n)
	require.NoError(t, err)
	defer ports.Close()
	for _, l := range ports {
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}

func newNet(t *testing.T, replicas int) testnet.Net {
	net, err := testnet.Write(filepath.Join(t.TempDir(), "net"), twothirds.Testnet{Addresses: freeAddresses(t, replicas), Interval: 16})
	require.NoError(t, err)
	return net
}

// replica is a call of abci.Run.
type replica struct {
	*abci.Node
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

// start calls abci.Run, and returns once the replica runs or Run has returned.
func start(t *testing.T, net testnet.Net, i int, cfg abci.Config) *replica {
	ctx, cancel := context.WithCancel(context.Background())
	r, started := &replica{cancel: cancel, done: make(chan struct{})}, make(chan *abci.Node, 16)
	cfg.GenesisFile, cfg.Engine.Logger = net.Genesis(), slog.New(slog.NewTextHandler(t.Output(), nil))
	go func() {
		defer close(r.done)
		r.err = abci.Run(ctx, net.Node(i), cfg, func(n *abci.Node) { started <- n })
	}()
	t.Cleanup(func() { _ = r.stop() })
	select {
	case r.Node = <-started:
	case <-r.done:
	}
	return r
}

func (r *replica) stop() error {
	r.cancel()
	<-r.done
	return r.err
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Three replicas run kvstore in process, and one over a socket. All restart with empty applications, which the journals
// bring back. The one with the socket then stops because its application does.
func TestRun(t *testing.T) {
	net, ctx := newNet(t, 4), patient(t)
	address := "tcp://" + freeAddresses(t, 1)[0]
	for round := range 2 {
		socket := server.NewSocketServer(address, kvstore.NewInMemoryApplication())
		require.NoError(t, socket.Start())
		replicas := []*replica{start(t, net, 0, abci.Config{Address: address})}
		for i := 1; i < 4; i++ {
			replicas = append(replicas, start(t, net, i, abci.Config{Application: kvstore.NewInMemoryApplication()}))
		}
		for i := range 40 {
			require.NotNil(t, replicas[i%4].Node, replicas[i%4].err)
			result, err := replicas[i%4].Submit(ctx, fmt.Appendf(nil, "key%d.%d=%d", round, i, i))
			require.NoError(t, err)
			require.True(t, result.Tx.IsOK())
		}
		for i := range 40 {
			answer, err := replicas[3].Query(ctx, &types.RequestQuery{Data: fmt.Appendf(nil, "key0.%d", i)})
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(i), string(answer.Value))
		}
		require.NoError(t, socket.Stop())
		<-replicas[0].done
		require.ErrorIs(t, replicas[0].err, pbft.ErrApplication)
		require.ErrorContains(t, replicas[0].err, "lost the connection to the application at "+address)
		for _, r := range replicas[1:] {
			require.NoError(t, r.stop())
		}
	}
}

func TestDeletedJournalIsAProblem(t *testing.T) {
	net, dir := newNet(t, 4), t.TempDir()
	r := start(t, net, 0, abci.Config{Application: kvstore.NewInMemoryApplication(), Dir: dir})
	require.NotNil(t, r.Node, r.err)
	require.NoError(t, r.Replica().Health().Files)

	require.NoError(t, os.Rename(filepath.Join(dir, "journal"), filepath.Join(dir, "away")))

	require.Eventually(t, func() bool { return r.Replica().Health().Files != nil }, time.Minute, 10*time.Millisecond)
	require.NoError(t, r.stop())
}
