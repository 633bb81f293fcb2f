package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/lab/chaos"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

const chaosHelp = `Run real replicas under load through a seeded schedule of faults, and stop at the first violation.

A run passes if the replicas reach the same state, each acknowledged operation was executed once with the
result that its client got, no correct replica stopped, and service resumed after each round of faults.
After a failure the command keeps the data, and prints a command that repeats the faults. See docs/chaos.md.

By default a run has every fault that the place, the program and the application allow:
`

const chaosRoundsHelp = `
power and full need root on Linux, give each replica a sparse disk of 4 GiB, and do not model torn sectors.
break needs snapshots, loss needs --namespaces, and liar needs the build tag twothirds_adversary.
A round has one fault, or two that overlap. At most one member
is wiped or Byzantine at a time. The replicas have a checkpoint interval of 8 blocks, 256 KiB of log and a
minimum timeout of 200 ms, unless you pass --default-settings.

For the verdict, each replica appends hashes to the file that TWOTHIRDS_RECORD names, so a wrapper script must
pass that variable on. The file is never truncated. 'log verify' and
'state diff' run only if the replicas' arguments begin with node. On ssh hosts, 'state diff' also needs a
database of at most 256 MiB.

SCENARIO is a scenario file of the simulator, whose faults replace the schedule. Its Byzantine replicas do not
collude, its delays are constant, and its links lose packets instead of messages.

Without package state, only an unchanged digest reveals that no work was done. A digest that covers the block's
number defeats that check.

`

const chaosStatusHelp = `
Exit status: 0 if the run passed, 1 if it failed, 2 if it could not be set up, 130 after Ctrl-C without a violation.`

type chaosFlags struct {
	cfg              chaos.Config
	place            placeFlags
	workload         workloadFlags
	faults           []string
	replicas, spares int
	html             string
	defaults         bool
}

func chaosCommand() *cobra.Command {
	var o chaosFlags
	cmd := &cobra.Command{
		Use:     "chaos [SCENARIO] [flags] [-- ARGS]",
		Short:   "Test real replicas of any application under a schedule of faults",
		Long:    chaosHelp + chaos.Help() + chaosRoundsHelp + placeHelp + "\n" + workloadHelp + chaosStatusHelp,
		Example: "  twothirds chaos --app ./myapp --ops ops.txt\n  twothirds chaos --faults crash,power --for 30m\n  twothirds chaos scenario.toml",
		RunE:    o.run,
	}
	o.place.flags(cmd)
	o.workload.flags(cmd)
	f := cmd.Flags()
	cli.Words(cmd, &o.faults, "faults", "`kinds` of faults, separated by commas (default: all that are possible)")
	f.Uint64Var(&o.cfg.Seed, "seed", 0, "seed of the schedule; 0 chooses one at random")
	f.StringVar(&o.html, "html", "chaos.html", "`file` for the report")
	f.BoolVar(&o.defaults, "default-settings", false, "use the settings of 'twothirds testnet', and not those that provoke snapshots and view changes")
	cli.Number(cmd, &o.cfg.For, "for", 4*time.Minute, time.Second, cli.Forever, "begin no round of faults after this time")
	cli.Number(cmd, &o.cfg.Rounds, "rounds", 0, 0, 1e9, "run this many rounds, whatever --for says")
	cli.Number(cmd, &o.cfg.Rate, "rate", 500, 10, 1e6, "operations per second, at most")
	cli.Number(cmd, &o.cfg.Patience, "patience", 2*time.Minute, time.Second, cli.Forever, "fail if a recovery takes longer")
	cli.Number(cmd, &o.replicas, "replicas", 4, 4, 64, "number of members")
	cli.Number(cmd, &o.spares, "spares", 6, 0, 64, "number of further replicas, each of which can replace one member")
	return cmd
}

// configure completes cfg, except for its load.
func (o *chaosFlags) configure(cmd *cobra.Command, args []string) (err error) {
	cfg := &o.cfg
	if cfg.Cluster, err = o.place.config(cmd, args); err != nil {
		return err
	}
	cfg.Cluster.Replicas, cfg.Cluster.Spares, cfg.Out = o.replicas, o.spares, cmd.OutOrStdout()
	if !o.defaults {
		cfg.Cluster.Testnet = chaos.Stress
	}
	for _, name := range o.faults {
		cfg.Faults = append(cfg.Faults, chaos.Kind(name))
	}
	if cfg.Rounds > 0 {
		cfg.For = 0
	}
	switch files := args[:len(args)-len(cfg.Cluster.Args)]; {
	case o.place.app != "" && o.workload.ops == "":
		return errors.New("--app needs --ops, which names the operations of that application")
	case o.place.app == "" && o.place.initialData != "":
		return errors.New("--initial-data needs --app")
	case len(files) > 1:
		return errors.New("expected at most one scenario; put the arguments of the replicas after --")
	case len(files) == 1:
		if slices.ContainsFunc(strings.Fields("faults seed for rounds replicas spares"), cmd.Flags().Changed) {
			return errors.New("a scenario replaces --faults, --seed, --for, --rounds, --replicas and --spares")
		}
		sc, err := scenario(files[0], sim.Options{})
		if err == nil {
			cfg.Script, err = chaos.FromScenario(&sc)
		}
		return err
	case cfg.Seed == 0:
		cfg.Seed = uint64(rand.Uint32()) + 1
	}
	return nil
}

func (o *chaosFlags) run(cmd *cobra.Command, args []string) error {
	if err := o.configure(cmd, args); err != nil {
		return err
	}
	ops, queries, err := o.workload.open(cmd)
	if err != nil {
		return err
	}
	defer ops.Close()
	defer queries.Close()
	nextOp, nextQuery := kvWrites(), chaos.Next(nil)
	if ops != nil {
		nextOp = ops.Next
	}
	if queries != nil {
		nextQuery = queries.Next
	}
	o.cfg.Load = chaos.Operations(nextOp, nextQuery)
	if err := checkWritable(o.html); err != nil {
		return cli.Usage(fmt.Errorf("--html: %w", err))
	}
	r, err := chaos.Run(cmd.Context(), o.cfg)
	if r == nil && cmd.Context().Err() == nil {
		return cli.Usage(err)
	}
	if r != nil {
		err = errors.Join(err, o.report(r))
		if r.Failure != nil { // An interrupt must not hide it, least of all if the cleanup has failed.
			return &cli.ExitError{Code: cli.ExitFailed, Text: err.Error()}
		}
		if err == nil && r.Work != nil && r.Work.Succeeded == 0 && r.Work.Refused > 0 {
			return errNoWork
		}
	}
	return failed(cmd.Context(), err)
}

// checkWritable finds out before a long run whether a file can be written. It changes nothing.
func checkWritable(path string) error {
	_, missing := os.Lstat(path)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err == nil {
		err = f.Close()
	}
	if err == nil && missing != nil {
		err = os.Remove(path)
	}
	return err
}

func (o *chaosFlags) report(r *chaos.Result) error {
	var fixed []string
	if o.cfg.Script == nil {
		fixed = []string{fmt.Sprint("--seed=", r.Seed), fmt.Sprint("--rounds=", max(r.Rounds, 1))}
		if len(o.faults) == 0 {
			fixed = append(fixed, "--faults="+chaos.Join(r.Faults))
		}
	}
	command, out := commandWith(os.Args, fixed), o.cfg.Out
	fmt.Fprintln(out)
	for _, fact := range append(r.Facts(), [2]string{"report", o.html}) {
		fmt.Fprintf(out, "%-16s %s\n", fact[0], fact[1])
	}
	if r.Diff != "" {
		fmt.Fprintf(out, "\n%s\n", r.Diff)
	}
	fmt.Fprintf(out, "\n%s.\n", r.Verdict())
	if r.Failure != nil {
		fmt.Fprintf(out, "To repeat the faults, run this with the same environment variables:\n  %s\n", command)
	}
	return writeTo(o.html, func(w io.Writer) error { return r.WriteHTML(w, command) })
}

// commandWith returns a command line for a POSIX shell, with flags that override those in args.
func commandWith(args, flags []string) string {
	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	words := slices.Concat(args[:end], flags, args[end:])
	for i, word := range words {
		words[i] = quote.Shell(word)
	}
	return strings.Join(words, " ")
}

// kvWrites is the load of the built-in application. Write number n adds n to a counter, so its result depends on all
// earlier writes. It also stores padding, which fills the log and makes the state larger than one chunk of a snapshot.
func kvWrites() chaos.Next {
	const paddingBytes, paddingKeys = 1 << 10, 1280
	var writes atomic.Uint64
	return func(context.Context) ([]byte, error) {
		n := writes.Add(1)
		op, err := kv.Append(nil, kv.IncrBy, []byte("counter"), fmt.Append(nil, n))
		if err != nil {
			return nil, err
		}
		return kv.Append(op, kv.Set, fmt.Append(nil, n%paddingKeys), fmt.Appendf(nil, "%0*d", paddingBytes, n))
	}
}
