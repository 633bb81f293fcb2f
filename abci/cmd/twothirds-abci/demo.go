package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	jsonrpc "github.com/cometbft/cometbft/rpc/jsonrpc/client"
	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/gateway"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const demoHelp = `Run four replicas of CometBFT's kvstore and a gateway in this process, with TLS and logs on disk.

The demo commits a transaction and reads it back, stops a replica, and does both again. It then keeps serving for
your own requests, and finally removes its temporary directory. The exit status is 0 only if all answers were right.`

const (
	demoReplicas = 4
	// demoPorts is the number of ports: the gateway's, then each replica's for JSON-RPC, then each replica's own.
	demoPorts = 1 + 2*demoReplicas
	// demoTimeout bounds the start and the requests of the demo itself.
	demoTimeout = 2 * time.Minute
)

// demo is a cluster in this process.
type demo struct {
	port     int
	duration time.Duration

	out     io.Writer
	fail    context.CancelCauseFunc // ends the demo
	stop    []func()                // of each server, the replicas first; each waits until its server has ended
	gateway *jsonrpc.Client
}

func demoCommand() *cobra.Command {
	var d demo
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run CometBFT's kvstore on four local replicas, and stop one",
		Long:  demoHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := notNegative(cmd, "for", "port"); err != nil {
				return err
			}
			d.out = cmd.OutOrStdout()
			return failed(d.run(cmd.Context()))
		},
	}
	cmd.Flags().DurationVar(&d.duration, "for", time.Minute, "how long to keep serving at the end")
	cmd.Flags().IntVar(&d.port, "port", 0, "port of the gateway; the replicas use the following eight (default: the first free ones from 7900)")
	return cmd
}

func (d *demo) run(interrupt context.Context) error {
	if err := d.choosePorts(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "twothirds-abci-")
	if err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(interrupt)
	d.fail = fail
	if err = d.show(ctx, filepath.Join(dir, "demo")); err == nil {
		d.serve(ctx)
	}
	switch {
	case interrupt.Err() != nil && err != nil:
		err = errors.New("the demo was interrupted")
	case interrupt.Err() == nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	fail(nil)
	for _, stop := range d.stop {
		stop()
	}
	return errors.Join(err, os.RemoveAll(dir))
}

func (d *demo) choosePorts() (err error) {
	if d.port != 0 {
		err = portsFree(d.port)
	} else {
		for d.port = 7900; d.port < 9000; d.port += demoPorts {
			if err = portsFree(d.port); err == nil {
				break
			}
		}
	}
	if err != nil {
		return fmt.Errorf("%w; pass the first of %d free ports as --port", err, demoPorts)
	}
	return nil
}

func portsFree(first int) error {
	for i := range demoPorts {
		l, err := net.Listen("tcp", local(first+i))
		if err != nil {
			return err
		}
		_ = l.Close()
	}
	return nil
}

// show starts the cluster and makes the demo's own requests.
func (d *demo) show(ctx context.Context, dir string) error {
	if err := d.start(ctx, dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	if err := d.awaitFirstHeight(ctx); err != nil {
		return err
	}
	fmt.Fprintf(d.out, "Started %d replicas of CometBFT's kvstore, and a gateway at %s.\n", demoReplicas, local(d.port))
	if err := errors.Join(d.commit(ctx, "name=ada"), d.read(ctx, "name", "ada")); err != nil {
		return err
	}
	d.stop[0]()
	fmt.Fprintln(d.out, "Stopped replica 0. The other three are a quorum.")
	return errors.Join(d.read(ctx, "name", "ada"), d.commit(ctx, "city=london"), d.read(ctx, "city", "london"))
}

func (d *demo) start(ctx context.Context, dir string) error {
	var engine twothirds.Testnet
	rpc := make(map[message.ReplicaID]string)
	for i := range demoReplicas {
		rpc[message.ReplicaID(i)], engine.Addresses = local(d.port+1+i), append(engine.Addresses, local(d.port+1+demoReplicas+i))
	}
	files, err := testnet.Write(dir, engine)
	if err != nil {
		return err
	}
	quiet := slog.New(slog.DiscardHandler)
	for i := range demoReplicas {
		cfg := abci.Config{Application: kvstore.NewInMemoryApplication(), GenesisFile: files.Genesis(), RPC: rpc[message.ReplicaID(i)], Engine: pbft.Config{Logger: quiet}}
		d.launch(ctx, fmt.Sprintf("replica %d", i), func(ctx context.Context) error { return abci.Run(ctx, files.Node(i), cfg, nil) })
	}
	d.launch(ctx, "the gateway", func(ctx context.Context) error {
		return gateway.Run(ctx, gateway.Config{Listen: local(d.port), Genesis: files.EngineGenesis(), Replicas: rpc, Logger: quiet})
	})
	d.gateway, err = jsonrpc.New("http://" + local(d.port))
	return err
}

// launch runs a server until it is stopped. If it fails, so does the demo.
func (d *demo) launch(ctx context.Context, name string, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(ctx)
	var server sync.WaitGroup
	server.Go(func() {
		if err := run(ctx); err != nil {
			d.fail(fmt.Errorf("%s: %w", name, err))
		}
	})
	d.stop = append(d.stop, func() {
		cancel()
		server.Wait()
	})
}

// awaitFirstHeight waits until the gateway and each replica report a height.
func (d *demo) awaitFirstHeight(ctx context.Context) error {
	for port := d.port; port <= d.port+demoReplicas; port++ {
		server, err := jsonrpc.New("http://" + local(port))
		if err != nil {
			return err
		}
		for info := new(ctypes.ResultABCIInfo); ; {
			if _, err = server.Call(ctx, "abci_info", nil, info); err == nil && info.Response.LastBlockHeight > 0 {
				break
			}
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
				return fmt.Errorf("wait for the first height at %s: %w", local(port), errors.Join(ctx.Err(), err))
			}
		}
	}
	return nil
}

func (d *demo) commit(ctx context.Context, tx string) error {
	var res ctypes.ResultBroadcastTxCommit
	if _, err := d.gateway.Call(ctx, "broadcast_tx_commit", map[string]any{"tx": []byte(tx)}, &res); err != nil {
		return fmt.Errorf("commit %s: %w", tx, err)
	}
	if res.CheckTx.IsErr() || res.TxResult.IsErr() {
		return fmt.Errorf("commit %s: CheckTx returned code %d, and FinalizeBlock code %d", tx, res.CheckTx.Code, res.TxResult.Code)
	}
	fmt.Fprintf(d.out, "  committed %s at height %d\n", tx, res.Height)
	return nil
}

func (d *demo) read(ctx context.Context, key, want string) error {
	var res ctypes.ResultABCIQuery
	if _, err := d.gateway.Call(ctx, "abci_query", map[string]any{"data": fmt.Sprintf("%x", key)}, &res); err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	if string(res.Response.Value) != want {
		return fmt.Errorf("read %s: the value is %q, but %q was committed", key, res.Response.Value, want)
	}
	fmt.Fprintf(d.out, "  read %s: %s\n", key, res.Response.Value)
	return nil
}

// serve leaves the cluster to the user for a while.
func (d *demo) serve(ctx context.Context) {
	if d.duration == 0 {
		return
	}
	fmt.Fprintf(d.out, `Try these in another terminal. The demo ends in %[1]v, or with Ctrl-C.
  curl '%[2]s/broadcast_tx_commit?tx="color=green"'
  curl '%[2]s/abci_query?data="color"'
  curl '%[2]s/status'
`, d.duration, local(d.port))
	select {
	case <-time.After(d.duration):
	case <-ctx.Done():
	}
}
