package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/examples/kv/gateway"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

const gatewayHelp = `Run a Redis-compatible gateway to a key-value cluster until interrupted.

The gateway is a client of the cluster: it accepts a result only when f+1 replicas agree on it. It supports
GET, SET, DEL, EXISTS, INCR, INCRBY, DECR, DECRBY and transactions (MULTI, EXEC), and executes the commands of
each connection in order. Each gateway needs its own key. The gateway does not authenticate Redis clients, so
let it listen only on a trusted network.

GET and EXISTS are linearizable, and normally take one round trip to a quorum without being ordered or logged.
They are ordered if they share a pipeline with a write, or if the replicas' answers keep differing.

If too few replicas answer within the timeout set in gateway.toml (default 3 s), a command fails with one of:
  not executed     The command had no effect, and it is safe to retry.
  unknown outcome  The cluster may still execute the command, so a retry may apply it twice.

The INFO command and the gateway's log show which replicas are connected, and why the others are not.
INFO also counts the queries that were answered without ordering, and those that had to be ordered.

With home in gateway.toml, the gateway has no protection against the replica with that public key: it accepts
that replica's results alone, which saves one message delay.

With admin in gateway.toml, the gateway serves /livez, /readyz and /metrics at that address.

The gateway follows changes of members, and saves them in the epochs.toml beside its genesis.toml.`

func gatewayCommand() *cobra.Command {
	var file string
	var check bool
	var logging cli.LogFlags
	var hosts cli.Hosts
	cmd := &cobra.Command{
		Use:    "gateway",
		Short:  "Run a Redis-compatible gateway to a key-value cluster",
		Long:   gatewayHelp,
		Args:   cobra.NoArgs,
		PreRun: cli.Serve,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f, err := loadGateway(file)
			if err != nil {
				return err
			}
			logging.Merge(&f.LogFormat, &f.LogLevel)
			log := logging.Queued(cmd)
			cluster, err := f.resolve(file)
			if err != nil {
				return err
			}
			if check {
				return cluster.report(cmd.OutOrStdout(), file, &f)
			}
			c, err := twothirds.Dial(string(f.Genesis), f.clientConfig(cluster.key, log))
			if err != nil {
				return err
			}
			l, err := f.listen(file)
			if err != nil {
				return errors.Join(err, c.Close())
			}
			g, err := gateway.Serve(l, gateway.Config{
				Doer: c, Reader: c, Timeout: f.Timeout, OpBytesMax: min(cluster.Genesis.Limits().OpBytes, kv.OpBytesMax),
				Status: func() [][2]string { return clusterInfo(c.Status()) }, ConnsMax: redisConnections(log),
			})
			if err != nil {
				return errors.Join(err, c.Close())
			}
			server, err := setup.ServeAdmin(file, f.adminSettings(), gatewayRoutes(cmd.Context(), c, g, hosts), log)
			if err != nil {
				return errors.Join(cli.NotStarted(err, false), g.Close(), c.Close())
			}
			defer server.Close()
			log.Info("serving the Redis protocol", "address", l.Addr().String())
			cluster.follow(cmd.Context(), c, log)
			end, cancel := context.WithTimeout(context.Background(), f.Timeout+time.Second)
			defer cancel()
			return errors.Join(g.Shutdown(end), c.Close()) // answer outstanding commands, or clients may repeat them
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "path to gateway.toml (required)")
	cmd.Flags().BoolVar(&check, "check", false, cli.CheckUsage)
	hosts.Add(cmd)
	logging.Add(cmd)
	_ = cmd.MarkFlagRequired("config")
	return cmd
}

// redisConnections returns how many Redis clients may connect.
func redisConnections(log *slog.Logger) int {
	conns := gateway.DefaultConnsMax
	limits.Fit(log, "Redis", limits.Descriptors().Clients, &conns)
	return conns
}

// served is the cluster that a gateway serves.
type served struct {
	*setup.Cluster
	key *crypto.PrivateKey // the gateway's key
}

// follow logs the links and saves the changes of members until ctx ends.
func (s served) follow(ctx context.Context, c *client.Client, log *slog.Logger) {
	var watching sync.WaitGroup
	watching.Go(func() { logLinks(ctx, c.Status, log) })
	saveEpochs(ctx, c, s.Cluster, log)
	watching.Wait()
}

// loadServed reads a gateway's genesis and key.
func loadServed(genesis, key string) (s served, err error) {
	if s.Cluster, err = setup.ReadCluster(genesis); err == nil {
		s.key, err = setup.LoadKey(key, "create a key with: twothirds key --out "+quote.Shell(key))
	}
	return s, cli.Usage(err)
}

// listen listens on the address that serves the Redis protocol.
func (f *gatewayFile) listen(file string) (net.Listener, error) {
	l, err := net.Listen("tcp", string(f.Listen))
	if err != nil {
		return nil, cli.NotStarted(&configfile.Error{File: file, Cause: err, What: fmt.Sprintf("%v; try again, or set listen to another address", err)}, false)
	}
	return l, nil
}

// clientConfig describes the gateway's client. A query of the store is also an operation, which has room for
// a longer answer.
func (f *gatewayFile) clientConfig(key *crypto.PrivateKey, log *slog.Logger) client.Config {
	home, _ := readHome(f.Home) // loadGateway has checked it
	return client.Config{Key: key, Home: home, Logger: log, QueryOperation: func(query []byte) []byte { return query }}
}

// resolve reads the files that the settings name, and validates the whole for both --check and the start.
func (f *gatewayFile) resolve(file string) (served, error) {
	s, err := loadServed(string(f.Genesis), string(f.Key))
	if err != nil {
		return s, err
	}
	if err := f.validate(s); err != nil {
		return s, cli.Usage(fmt.Errorf("%s: %w", file, err))
	}
	return s, nil
}

// validate checks that the settings fit each other and the cluster.
func (f *gatewayFile) validate(s served) error {
	if err := f.adminSettings().CheckApart(f.Listen); err != nil {
		return err
	}
	cfg := f.clientConfig(s.key, nil)
	cfg.Genesis, cfg.Epochs = s.Genesis, s.Epochs.Certs()
	cfg.Connect = func(transport.Handler, func(transport.Peer)) (client.Endpoint, error) {
		return nil, errors.ErrUnsupported
	}
	return cfg.Validate()
}

// saveEpochs keeps epochs.toml up to date until ctx ends, so that the gateway finds the members after a restart.
func saveEpochs(ctx context.Context, c *client.Client, cluster *setup.Cluster, log *slog.Logger) {
	look := time.NewTicker(time.Second)
	defer look.Stop()
	handled := cluster.Epochs.Epoch()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-look.C:
		}
		if c.Members().Epoch() == handled {
			continue
		}
		certs, _ := c.Epochs(ctx) // it returns what the client knows even with an error
		err := cluster.Learn(certs)
		if err == nil {
			_, err = saveConfirmed(context.WithoutCancel(ctx), c, cluster) // the survey bounds its own wait
		}
		if errors.Is(err, errUnconfirmed) && !ended {
			continue
		}
		handled = cluster.Epochs.Epoch()
		log.Info("members changed", "epoch", handled)
		if errors.Is(err, message.ErrCert) {
			log.Error("cannot save epochs.toml", "err", err)
		} else if err != nil {
			log.Warn("cannot save epochs.toml; update it with 'twothirds member list --save' before the next start", "err", err)
		}
	}
}

// logLinks logs each replica that becomes unreachable or reconnects, until ctx ends. It polls every 3 s, so it can miss
// shorter interruptions.
func logLinks(ctx context.Context, status func() client.Status, log *slog.Logger) {
	look := time.NewTicker(3 * time.Second)
	defer look.Stop()
	told := make(map[message.ReplicaID]string)
	for {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		s := status()
		for i := range s.Replicas {
			r := &s.Replicas[i]
			before, state := told[r.ID], linkState(r)
			told[r.ID] = state
			switch {
			case state != linked && state != before:
				log.Warn("replica unavailable", "replica", r.ID, "reason", state)
			case state == linked && before != linked && before != "":
				log.Info("replica reconnected", "replica", r.ID)
			}
		}
	}
}

const linked = "linked"

// linkState describes the connection to a replica. Scripts may parse the value from the reply to INFO.
func linkState(r *client.ReplicaStatus) string {
	switch {
	case r.Wrong != nil && (!r.Connected || errors.Is(r.Wrong, client.ErrOtherGenesis)):
		return r.Wrong.Error()
	case !r.Connected:
		return "not linked yet"
	}
	return linked
}

// clusterInfo returns the lines about the cluster for the INFO command.
func clusterInfo(s client.Status) [][2]string {
	info := [][2]string{
		{"operations_queued", fmt.Sprint(s.Queued)}, {"operations_outstanding", fmt.Sprint(s.Outstanding)},
		{"queries_unordered", fmt.Sprint(s.Reads.Answered)}, {"queries_ordered", fmt.Sprint(s.Reads.Ordered)},
	}
	if s.Refusal != nil {
		info = append(info, [2]string{"refused", s.Refusal.Error()})
	}
	for i := range s.Replicas {
		r := &s.Replicas[i]
		info = append(info, [2]string{fmt.Sprintf("replica_%d", r.ID), linkState(r)})
	}
	return info
}

// report prints the settings in a gateway.toml.
func (s *served) report(w io.Writer, file string, c *gatewayFile) error {
	var f cli.Facts
	who := "this machine"
	if !c.Listen.Loopback() {
		who = "other machines too; anyone who can connect can write"
	}
	f.Add("serves", "%s, for %s", c.Listen, who)
	if err := f.AddAdmin(file, c.adminSettings()); err != nil {
		return err
	}
	f.Add("timeout", "%v", c.Timeout)
	f.Add("key", "%s", c.Key)
	f.Add("public key", "%s", crypto.FormatPublic(s.key.Public()))
	if err := f.AddCluster(s.Cluster); err != nil {
		return err
	}
	f.Print(w, file)
	return cli.PrintSettings(w, file, setup.Settings(*c), s.GenesisFile)
}
