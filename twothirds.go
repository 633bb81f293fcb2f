// Package twothirds starts replicas and clients from the files that `twothirds testnet` writes. Fewer than a third of
// the replicas may crash, stall or be Byzantine, and the others still agree on every operation.
//
// You provide the rules of a state machine, whose operations all replicas execute in the same order. Package state
// stores its data. To use other storage, implement [pbft.Application]. This is a whole replica that counts names:
//
//	func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
//		name := string(op.Data)
//		n, _ := strconv.ParseUint(string(tx.Get(name)), 10, 64)
//		count := fmt.Append(nil, n+1)
//		tx.Set(name, count)
//		return count, nil
//	}
//
//	func main() { twothirds.Main(state.Opener(state.Config{Apply: apply})) }
//
// This module is not on a public module proxy. In a clone, `make new DIR=../myapp` creates a module with such a program,
// and docs/tutorial.md shows how to add the library and its command to an existing one. Then
//
//	go tool twothirds testnet --out net
//
// creates a node.toml, a key and a log for each of four replicas, and a genesis.toml with the settings that all of them
// share. [Main] is the whole main function of a replica, and [Dial] creates a client. [Open] starts a replica within
// a larger program, which submits and reads through the returned [Member]. [ReadNode] reads a replica's configuration.
// Call pbft.Start and client.New instead if your program has its own configuration, keys, logs or links. The guides
// docs/application.md and docs/client.md explain the next steps, and docs/embedding.md shows a replica inside a server
// of your own.
//
// # Packages for applications
//
// The smallest service, with its client and its test, imports the first six of these packages. The public packages that
// are not listed here are parts of the engine, tools for tests and benchmarks, and examples.
//
//	twothirds         start a replica or a client from configuration files
//	state             an ordered key-value state on disk, with transactions and events
//	pbft              the Application interface, and a running replica
//	client            submit operations, and read without ordering
//	state/result      decode the results of an application on package state in its clients
//	adversary         test an application in simulated clusters with Byzantine faults
//	state/table       typed records in package state, with indexes and pages
//	state/signed      operations that end users have signed
//	state/page        the cursors and pages of tables, for clients
//	state/userclient  sign, submit and resolve operations for an end user
//	state/statetest   test the rules of an application on package state in memory
//	pbft/message      the genesis, members and requests, as pbft and client use them
//	admin             health checks and status, in an HTTP server of your own
//	httpgateway       operations, queries and events over HTTP, for programs in any language
//	metrics           export the metrics of replicas and clients to Prometheus
//	cert              prove a result to a third party, and verify such a proof
//	fence             protect a resource with fencing tokens
//	agreed            a time that all replicas agree on
//	clock             monotonic time, and wall clocks for package agreed
//	crypto            keys and signatures
//	transport         the interface of links, and the type of a peer's key
//	transport/tcp     links over TLS, for a program that calls pbft.Start or client.New
//	storage           the interface of the log, and its errors
//	storage/wal       a log on disk, for a program that calls pbft.Start
package twothirds

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Start starts the replica that a node.toml describes, and serves the routes of package admin at the file's admin
// address. Most programs should use [Main] or [Open], which also restart the replica after a state transfer.
//
//	replica, err := twothirds.Start("net/replica0/node.toml", pbft.Config{Application: &counter{}})
//
// cfg must have an Application. Leave Genesis and Self empty, because they come from the file. Set Key only if the file
// names no key file, as for a key in an HSM or a KMS (docs/keys.md). If cfg has a Log or a Connect function, it
// replaces the file's log directory or listen address. Other limits and timeouts in cfg take precedence over the file.
// Set Bootstrap for the first start of a replica whose log was not created by `twothirds testnet`. Set Learn once for a
// replica that has lost its log.
//
// A replica that is added to a running cluster needs join in its node.toml, and Bootstrap for its first start. Start
// then fetches and verifies the changes of members, and waits until the key is a member or cfg.Context ends. For a
// replica that has been removed, it returns pbft.ErrRemoved. docs/members.md has the steps.
//
// While the replica runs, /metrics includes state.Config.Metrics, and the Application if that is a prometheus.Collector.
//
// Call Close to stop the replica. If it stops by itself, Done is closed and Err returns the reason.
func Start(file string, cfg pbft.Config) (*pbft.Replica, error) {
	if err := filesOnly(&cfg, file); err != nil {
		return nil, err
	}
	n, err := readToStart(file)
	if err != nil {
		return nil, err
	}
	return n.Start(cfg, setup.Fields)
}

// Run starts a replica as [Start] does, and runs it until ctx ends. It then stops the replica gracefully and returns
// nil. It returns an error if the replica cannot start, if ctx ends during a start, or if the replica fails.
//
//	err := twothirds.Run(ctx, "net/replica0/node.toml", func() (pbft.Config, error) {
//		return pbft.Config{Application: &counter{}}, nil
//	}, nil)
//
// Run restarts the replica after a state transfer (pbft.ErrStateFetched), and after it has set aside a snapshot that
// does not restore (pbft.ErrStartAgain). It calls configure once before each start, and configure must return a new
// Application each time. Bootstrap and Learn apply only until a start has succeeded.
//
// Run handles no signals and never closes an Application. Prefer [Open], which closes each instance, unless you need
// your own Log or a call after each start. If the application holds a database, close the previous instance at the
// beginning of configure, and the last one after Run has returned. Their replicas have stopped by then. The replica
// itself closes the instances that Config.Scratch returns.
//
// If a fault such as a failed write stops the replica, and /metrics was scraped in the last two minutes, Run keeps
// the admin address open so that an alert can name the cause. It returns the error after two more scrapes, after two
// minutes, or when ctx ends, whichever comes first. The log is already closed during that wait.
//
// If running is not nil, Run calls it with each replica that it has started. Run waits for it, so start a goroutine for
// work that takes long.
func Run(ctx context.Context, file string, configure func() (pbft.Config, error), running func(*pbft.Replica)) error {
	n, err := readToStart(file)
	if err != nil {
		return err
	}
	return n.Run(ctx, func() (pbft.Config, error) {
		cfg, err := configure()
		if err == nil {
			err = filesOnly(&cfg, file)
		}
		return cfg, err
	}, running, setup.Fields)
}

// Reload reads client_keys, client_keys_dir, allow_any_client, backup_keys, max_clients and avoid of a replica's node.toml again, and
// disconnects the clients that are no longer allowed. The replica must be one of Start, that of [Member.Replica], or
// the newest that Run has passed to running. If Reload fails, the settings stay as they were. The outcome is also logged.
//
// Open, Run and Start handle no signals. To reload on SIGHUP, as [Main] does:
//
//	hup := make(chan os.Signal, 1)
//	signal.Notify(hup, syscall.SIGHUP)
//	for range hup {
//		_ = twothirds.Reload(replica)
//	}
func Reload(replica *pbft.Replica) error {
	n := setup.NodeOf(replica)
	if n == nil {
		return errors.New("twothirds: cannot reload: the replica has stopped, or was not started by Open, Run or Start")
	}
	return n.Reload()
}

// filesOnly rejects settings in cfg that must come from the node.toml.
func filesOnly(cfg *pbft.Config, file string) error {
	if len(cfg.Genesis.Members) > 0 {
		return fmt.Errorf("%w: Genesis comes from %s; leave it empty, or use pbft.Start", pbft.ErrConfig, file)
	}
	return nil
}

// Dial creates a client of the cluster that a genesis.toml describes. It returns at once, and the first operation waits
// for the connections:
//
//	c, err := twothirds.Dial("net/genesis.toml", client.Config{})
//	result, err := c.Do(ctx, []byte("add one"))
//	answer, err := c.Read(ctx, []byte("sum")) // if the application is a pbft.Querier
//
// cfg may be empty, and its Genesis must be. If cfg has no Key, Dial generates one that is not saved. Each new key
// takes a place in the cluster's session table, so programs that start often should reuse a key. A key in an HSM or a
// KMS (crypto.NewExternalSigner) signs both requests and handshakes.
//
// The client follows changes of members while it can reach a member that it knows. It starts with those of the
// epochs.toml beside the genesis, if there is one; `twothirds member list --save` writes that file. An addresses.toml
// in the same directory overrides the addresses of members, also while the client runs, unless cfg has its own Connect.
func Dial(file string, cfg client.Config) (*client.Client, error) {
	if len(cfg.Genesis.Members) > 0 {
		return nil, fmt.Errorf("%w: Genesis comes from %s; leave it empty, or use client.New", client.ErrConfig, file)
	}
	cluster, err := setup.ReadCluster(file)
	if err != nil {
		return nil, err
	}
	if err := cluster.Learn(cfg.Epochs); err != nil {
		return nil, fmt.Errorf("%w: Epochs: %w", client.ErrConfig, err)
	}
	cfg.Genesis, cfg.Epochs = cluster.Genesis, cluster.Epochs.Certs()
	if cfg.Key == nil {
		if cfg.Key, err = crypto.Generate(rand.Reader); err != nil {
			return nil, err
		}
	}
	if cfg.Connect == nil {
		dial := setup.TCP(cfg.Key, cluster.Override(cfg.Logger))
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return dial(transport.Config{Members: cluster.Members, Handler: h, OnUp: up})
		}
	}
	return client.New(cfg)
}

// ReadGenesis reads a genesis.toml. It returns the genesis and the address of each founding member by its public key.
// If the file is invalid, the error names the line to change.
func ReadGenesis(file string) (message.Genesis, map[transport.Peer]string, error) {
	return setup.ReadGenesis(file)
}

// ReadEpochs returns the verified certificates in the epochs.toml beside a genesis.toml, for the field Epochs of a
// pbft.Config or a client.Config. It returns none if there is no such file. Open, Run, Start and Dial read it themselves.
func ReadEpochs(genesisFile string) ([]message.EpochCert, error) {
	cluster, err := setup.ReadCluster(genesisFile)
	if err != nil {
		return nil, err
	}
	return cluster.Epochs.Certs(), nil
}
