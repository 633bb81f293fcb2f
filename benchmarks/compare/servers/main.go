// Command servers measures a key-value store on twothirds beside a real etcd. Four replicas, an HTTP gateway and three
// etcd servers run as processes on this machine. Both clusters are filled once, take turns under each load, and are
// checked at the end. If the first load inserts the keys, each round has new clusters. ../README.md lists the settings,
// and docs/comparison.md says what each side does.
//
//	go run -C benchmarks/compare ./servers
//	go run -C benchmarks/compare ./servers --etcd= --loads 16x1 --rounds 1 --for 10s --profiles /tmp/profiles
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
	"github.com/twothirds-bft/twothirds/state"
)

// With these first arguments, this program is one of the servers.
const (
	nodeCommand    = "node"
	gatewayCommand = "gateway"
)

func invokedAs(command string) bool { return len(os.Args) > 1 && os.Args[1] == command }

func main() {
	if invokedAs(nodeCommand) {
		twothirds.Main(state.Opener(rules))
	}
	signal, err := interrupt.Run(context.Background(), run)
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return
	}
	fmt.Fprintln(os.Stderr, "servers:", err)
	if signal != 0 {
		os.Exit(interrupt.Status(signal))
	}
	os.Exit(1)
}

func run(ctx context.Context) error {
	if invokedAs(gatewayCommand) {
		return serveGateway(ctx, os.Args[2:])
	}
	o, err := parse(os.Args[1:])
	if err != nil {
		return err
	}
	return compare(ctx, o, os.Stdout, os.Stderr)
}

// options are the command's flags.
type options struct {
	etcd          string
	spread        bool
	loads         []load
	rounds, keys  int
	warm, length  time.Duration
	dir, profiles string
	stateMemory   configfile.Size
	keep          configfile.Size
}

func parse(args []string) (*options, error) {
	o := new(options)
	f := flag.NewFlagSet("servers", flag.ContinueOnError)
	f.StringVar(&o.etcd, "etcd", "etcd", "etcd's server `program`; if it is empty, only twothirds is measured")
	f.BoolVar(&o.spread, "spread", false, "also measure etcd with its clients spread over all members, and compare with its better figures")
	loads := f.String("loads", defaultLoads, "comma-separated loads, as CLIENTSxOUTSTANDING with an optional /reads, /pages, /pages/http, /inserts or /http, and an optional /zipf")
	f.IntVar(&o.rounds, "rounds", 3, "number of rounds; each round measures every system under every load")
	f.IntVar(&o.keys, "keys", 100_000, "number of keys that each system stores, or grows to with /inserts")
	f.TextVar(&o.stateMemory, "state-memory", configfile.Size(0), "state_memory of the replicas, as a `size` such as 32MiB; 0 is the default of node.toml")
	f.TextVar(&o.keep, "keep", configfile.Size(1<<30), "`size` of log that the replicas retain; with a small one and few keys, a light load includes snapshots")
	f.DurationVar(&o.warm, "warm", time.Second, "duration of each warm-up; doubled from 1,000 operations in flight")
	f.DurationVar(&o.length, "for", 40*time.Second, "duration of each measurement; the default exceeds the term of a primary")
	f.StringVar(&o.dir, "dir", "", "directory for the servers' files, on the disk to measure (default: the temporary directory)")
	f.StringVar(&o.profiles, "profiles", "", "write CPU profiles of the twothirds replicas, gateway and clients to this `directory`")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q; all arguments are flags", f.Arg(0))
	}
	for name := range strings.SplitSeq(*loads, ",") {
		l, err := o.parseLoad(name)
		if err != nil {
			return nil, fmt.Errorf("load %q: %w", name, err)
		}
		if slices.ContainsFunc(o.loads, func(earlier load) bool { return earlier.name == name }) {
			return nil, fmt.Errorf("load %q is listed twice; use --rounds to repeat it", name)
		}
		o.loads = append(o.loads, l)
	}
	return o, o.validate()
}

// growing reports whether the stores get their keys from a measured load.
func (o *options) growing() bool { return o.loads[0].inserts }

func (o *options) validate() error {
	switch {
	case o.rounds < 1:
		return fmt.Errorf("%d rounds; want at least 1", o.rounds)
	case o.keys > keysMax:
		return fmt.Errorf("%d keys; want at most %d", o.keys, keysMax)
	case o.spread && o.etcd == "":
		return errors.New("--spread needs --etcd")
	case o.profiles != "" && (o.length%time.Second != 0 || o.length > profileMax):
		return fmt.Errorf("with --profiles, --for must be whole seconds, at most %v", profileMax)
	}
	return nil
}
