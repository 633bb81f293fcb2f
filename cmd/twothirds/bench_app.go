package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

const benchAppHelp = placeHelp + `
` + workloadHelp + `
` + benchUsersHelp + `
With --app, the costs include a record of executions for the verdict, but not the syncs of your database.
Counts of bytes, signatures and syncs need the build tag twothirds_adversary. With --app, --namespaces or
--hosts, all clients are in one region.
client-flood and member-flood send your application an operation that it does not know.

With --genesis, bench sends --ops to a cluster that is already running. It injects no fault and checks nothing.
`

// benchTermMin is the shortest term with the default timeouts (spec T8).
const benchTermMin = 2 * time.Second

// benchTarget holds the flags that select another application, place or cluster than those of the three classes.
type benchTarget struct {
	place      placeFlags
	workload   workloadFlags
	users      userFlags
	congestion string
	genesis    string
	keys       []string

	deployment *cluster.Deployment                         // nil unless the replicas start from files
	setup      func(context.Context, *client.Client) error // nil without --setup
}

func (t *benchTarget) flags(cmd *cobra.Command) {
	t.place.flags(cmd)
	t.workload.flags(cmd)
	t.users.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&t.congestion, "congestion", "", "TCP congestion control `algorithm` in --namespaces, such as bbr or reno (default: the machine's)")
	f.StringVar(&t.genesis, "genesis", "", "only apply load to the running cluster of this genesis `file`")
	f.StringArrayVar(&t.keys, "client-key", nil, "key `file` of one client of --genesis; repeat it for each of --clients (default: new keys)")
	cmd.MarkFlagsMutuallyExclusive("dir", "temp-dir")
}

// benchFlagRules lists the flags that each flag excludes, and those of which it needs one.
var benchFlagRules = []struct{ flag, excludes, needs string }{
	{"genesis", "fault app namespaces hosts ssh agent temp-dir class replicas link log delay regions clients-at loss bandwidth " +
		"block interval dir keep state quota procs slow home no-dispersal term", "ops"},
	{"search", "faulty fault app genesis namespaces hosts rate reads link slow home out bench", ""},
	{"faulty", "fault app genesis namespaces hosts", ""},
	{"app", "", "ops"},
	{"initial-data", "", "app"},
	{"ops", "payload keys state", "app genesis"},
	{"queries", "", "ops"},
	{"queries", "", "reads"},
	{"encoding", "", "ops"},
	{"setup", "", "ops"},
	{"sign-for", "", "ops"},
	{"users", "", "sign-for"},
	{"admin-key", "", "sign-for"},
	{"client-key", "", "genesis"},
	{"congestion", "", "namespaces"},
}

func checkBenchFlags(cmd *cobra.Command) error {
	given := func(name string) bool { return cmd.Flags().Changed(name) && cmd.Flag(name).Value.String() != "" }
	for _, rule := range benchFlagRules {
		if !given(rule.flag) {
			continue
		}
		for other := range strings.FieldsSeq(rule.excludes) {
			if given(other) {
				return fmt.Errorf("--%s does not apply with --%s; remove it", other, rule.flag)
			}
		}
		needs := strings.Fields(rule.needs)
		if len(needs) > 0 && !slices.ContainsFunc(needs, given) {
			return fmt.Errorf("--%s needs --%s", rule.flag, strings.Join(needs, " or --"))
		}
	}
	return nil
}

// resolve checks the flags, and decides whether the replicas start from files.
func (b *bench) resolve(cmd *cobra.Command, args []string) error {
	t := &b.target
	if len(args) > 0 && (cmd.ArgsLenAtDash() != 0 || t.place.app == "") {
		return fmt.Errorf("unexpected argument %q; only --app takes arguments, after --", args[0])
	}
	cfg, err := t.place.config(cmd, args)
	if err := cmp.Or(checkBenchFlags(cmd), err); err != nil {
		return err
	}
	if term := b.cluster.Term; term != 0 && term < benchTermMin {
		return fmt.Errorf("--term %v: want at least %v, which is four timeouts", term, benchTermMin)
	}
	if b.cluster.NoDispersal && (b.load.Fault == "lying-relays" || b.load.Fault == "invalid-pieces") {
		return fmt.Errorf("--fault %s falsifies dispersed blocks; remove --no-dispersal", b.load.Fault)
	}
	p := cfg.Place
	b.cluster.Dir = cmp.Or(b.cluster.Dir, p.Dir)
	if b.cluster.Class != "C" {
		b.cluster.Regions.Bandwidth = float64(b.megabits)
	}
	if t.genesis != "" {
		g, _, err := setup.ReadGenesis(t.genesis)
		if err == nil && g.Unsigned && b.cluster.Signed && cmd.Flags().Changed("signed") {
			return fmt.Errorf("--signed: %s sets unsigned = true", t.genesis)
		}
		b.cluster.Signed = !g.Unsigned
		return err
	}
	if !t.place.given() && b.load.Fault != "rolling-restart" {
		return nil
	}
	if cmd.Flags().Changed("class") && b.cluster.Class != "A" {
		return errors.New("--app, --namespaces, --hosts and a rolling restart need replica processes; remove --class")
	}
	if cfg.Program == "" {
		cfg.Args = []string{"bench", "node", "--config", "{config}", fmt.Sprint("--state=", b.cluster.State)}
	}
	if len(p.Hosts) > 0 && p.Agent == "" {
		p.Agent, err = os.Executable()
	}
	t.deployment = &cluster.Deployment{
		Program: cfg.Program, Args: cfg.Args, Namespaces: p.Namespaces, Congestion: t.congestion, Hosts: p.Hosts, SSH: p.SSH, Agent: p.Agent,
		InitialData: cfg.InitialData,
	}
	return err
}

// start runs the sweep with the user's operations, if there are any.
func (b *bench) start(cmd *cobra.Command, args []string, s *sweep) error {
	if err := b.resolve(cmd, args); err != nil {
		return cli.Usage(err)
	}
	if cmd.Flags().Changed("search") {
		return b.runSearch(cmd, s)
	}
	ops, queries, err := b.target.workload.open(cmd)
	if err != nil {
		return err
	}
	defer ops.Close()
	defer queries.Close()
	if ops != nil {
		b.load.Operation = ops.Next
	}
	if queries != nil {
		b.load.Query = queries.Next
	}
	if err := b.addUsers(cmd); err != nil {
		return cli.Usage(err)
	}
	return s.run(cmd.Context(), cmd.OutOrStdout(), *b)
}

// loadRunning applies the load to the cluster of --genesis.
func (b *bench) loadRunning(ctx context.Context) (*benchmarks.Result, error) {
	var keys []*crypto.PrivateKey
	for _, path := range b.target.keys {
		key, err := setup.LoadKey(path, "pass a key that the replicas list in client_keys")
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(keys, func(k *crypto.PrivateKey) bool { return k.Public() == key.Public() }); i >= 0 {
			return nil, fmt.Errorf("%w: %s and %s hold the same key; give each client its own", benchmarks.ErrLoad, b.target.keys[i], path)
		}
		keys = append(keys, key)
	}
	if len(keys) > 0 && len(keys) < b.load.Clients {
		return nil, fmt.Errorf("%w: %d clients need as many keys; repeat --client-key, or pass --clients %d", benchmarks.ErrLoad, b.load.Clients, len(keys))
	}
	s, err := cluster.Running(b.target.genesis, keys...)
	if err != nil {
		return nil, err
	}
	var r *benchmarks.Result
	err = b.target.setUpRunning(ctx, keys)
	if err == nil {
		r, err = benchmarks.Run(ctx, s, b.load)
	}
	if len(keys) == 0 && errors.Is(err, client.ErrKeyNotAllowed) {
		err = fmt.Errorf("%w: the replicas admit only known clients; pass a listed key with --client-key", benchmarks.ErrLoad)
	}
	return r, err
}

// setUpRunning executes --setup on the cluster of --genesis.
func (t *benchTarget) setUpRunning(ctx context.Context, keys []*crypto.PrivateKey) error {
	if t.setup == nil {
		return nil
	}
	var cfg client.Config
	if len(keys) > 0 {
		cfg.Key = keys[0]
	}
	c, err := twothirds.Dial(t.genesis, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	return t.setup(ctx, c)
}

// benchNodeCommand runs the built-in application from files.
func benchNodeCommand() *cobra.Command {
	var state int64
	program := cli.Program{Of: "the benchmark's application", Builtin: true, Hooks: []cli.Hook{inject.Hook}, Open: func(string) (pbft.Config, error) {
		return pbft.Config{Application: cluster.Application(state)}, nil
	}}
	cmd := program.NodeCommand()
	cmd.Hidden = true
	cmd.Flags().Int64Var(&state, "state", 0, "size of the application's state in bytes")
	return cmd
}
