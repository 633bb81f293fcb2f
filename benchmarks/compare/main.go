// Command compare measures twothirds side by side with other systems, using the same load generator, payload, clients
// and machine. It runs one system at a time in interleaved rounds, so that other load on the machine affects all
// systems alike. It is a separate module:
//
//	go run -C benchmarks/compare . --systems twothirds,cometbft,cometbft-nogossip,etcd --rounds 3
//	go run -C benchmarks/compare . --fault silent
//	go run -C benchmarks/compare . --clients 1 --outstanding 1 --out results
//	go run -C benchmarks/compare . --regions 50ms --clients-at 0 --clients 1 --outstanding 1
//	go run -C benchmarks/compare . --regions 50ms --bandwidth 20
//	go run -C benchmarks/compare . --namespaces --bandwidth 100 --loads 8x128/replicas=4,8x128/replicas=7
//	go run -C benchmarks/compare . --regions 50ms --rate 500 --fault stopped-backup --for 15s
//	go run -C benchmarks/compare . --systems twothirds-signed,etcd --loads 1000x1,16x1,16x1/reads=1
//	go run -C benchmarks/compare . --kvstore
//
// Without flags, it measures the default systems and then runs the comparison that --kvstore selects. The system
// etcd is only the Raft library. The command in the directory servers measures a real etcd.
//
// Each measurement runs in a new process that contains the replicas and the clients, so systems share no heap and leave
// nothing behind. Two differences favour the other systems: CometBFT's clients use no network, and CometBFT and etcd
// clients trust a single node, whereas twothirds clients wait for f+1 replies. With --namespaces there is a third:
// only twothirds pays for a process per replica.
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

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/adapter"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// options are the command's flags.
type options struct {
	systems    []string
	replicas   int
	rounds     int
	fault      string
	dir        string
	out        string
	alone      string
	profile    string
	kvstore    bool
	index      bool
	namespaces bool
	loads      []*options // those of each entry of --loads
	regions    regions.Config
	load       benchmarks.Load
}

func main() {
	_, err := interrupt.Run(context.Background(), func(ctx context.Context) error {
		if err := run(ctx, os.Args[1:]); err != nil || len(os.Args) > 1 {
			return err
		}
		return run(ctx, []string{"--kvstore"})
	})
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == nodeCommand {
		return node(ctx, args[1:])
	}
	o, err := parse(args)
	if err != nil {
		return err
	}
	if o.alone != "" {
		return alone(ctx, o, os.Stdout)
	}
	return interleave(ctx, o)
}

func parse(args []string) (*options, error) {
	o := new(options)
	f := flag.NewFlagSet("compare", flag.ContinueOnError)
	_, names := systems()
	asked := f.String("systems", "twothirds,cometbft,cometbft-nogossip,etcd", "comma-separated systems to measure, out of "+strings.Join(names, ", "))
	f.BoolVar(&o.kvstore, "kvstore", false, "run only the comparison of CometBFT's kvstore on twothirds and on CometBFT; it has its own systems and loads, with --warm 3s and --for 6s")
	f.BoolVar(&o.index, "index", false, "have both engines index the kvstore's transactions by their events, on disk")
	home := f.Bool("home", false, "also measure each twothirds system with clients that give up their protection against the nearest replica, and accept its results alone")
	f.IntVar(&o.replicas, "replicas", 4, "number of replicas of each system")
	f.IntVar(&o.rounds, "rounds", 3, "number of rounds; each round measures every system once")
	f.StringVar(&o.fault, "fault", "", `"silent" stops one backup before the load, and "silent-primary" the primary; "stopped-primary" and "stopped-backup" pause a replica for a third of --for and need --regions; with "flooding" or "claiming", a validator of twothirds-kvstore floods the log or leaves its turns unused`)
	f.StringVar(&o.regions.Map, "regions", "", "wide-area delays, as for 'twothirds bench': a one-way delay such as 50ms, world, or a file")
	f.StringVar(&o.regions.Clients, "clients-at", "", "region of all clients, or the number of a replica whose region they share (default: spread over the replicas)")
	f.Float64Var(&o.regions.Loss, "loss", 0, "percentage of packets lost between regions")
	f.Float64Var(&o.regions.Bandwidth, "bandwidth", 0, "limit each replica of every system to this many `Mbit/s` in each direction, shared by all its connections (default: no limit)")
	f.BoolVar(&o.namespaces, "namespaces", false, "apply --bandwidth to packets between network namespaces, and give each twothirds replica a process; needs Linux and root")
	f.StringVar(&o.dir, "dir", "", "directory for the replicas' files, on the disk to measure (default: the temporary directory)")
	f.StringVar(&o.out, "out", "", "save each result in a new subdirectory of this directory, for 'twothirds report'")
	f.StringVar(&o.alone, "alone", "", "measure this system once, in this process, and print the result as JSON")
	f.StringVar(&o.profile, "cpuprofile", "", "with --alone, write a CPU profile of the measurement, without its setup and warm-up, to this file")
	loads := f.String("loads", "", "comma-separated loads to measure in each round, as CLIENTSxOUTSTANDING with optional flags of its own: 1000x1/warm=2s,16x1/reads=0.5/keys=1/ordered-reads")
	f.IntVar(&o.load.Clients, "clients", 64, "number of clients, each with its own key and connections")
	f.IntVar(&o.load.Outstanding, "outstanding", 32, "operations in flight per client")
	f.IntVar(&o.load.Batch, "batch", 1, "maximum operations that a twothirds client submits together; 1 uses a goroutine per operation, as for the other systems")
	f.IntVar(&o.load.Payload, "payload", 256, "size of an operation in bytes")
	f.Float64Var(&o.load.Rate, "rate", 0, "operations per second in an open loop; 0 means a closed loop")
	f.Float64Var(&o.load.Reads, "reads", 0, "share of operations that are linearizable reads, from 0 to 1; CometBFT is left out of loads with reads")
	f.IntVar(&o.load.Keys, "keys", 0, fmt.Sprintf("number of keys in a load with reads; 1 keeps the key under constant writes (default %d)", benchmarks.KeysDefault))
	f.BoolVar(&o.load.OrderedReads, "ordered-reads", false, "submit reads as ordinary operations")
	f.DurationVar(&o.load.Warm, "warm", 3*time.Second, "duration of the warm-up")
	f.DurationVar(&o.load.For, "for", 10*time.Second, "duration of the measurement")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q; all arguments are flags", f.Arg(0))
	}
	o.systems = strings.Split(*asked, ",")
	if o.alone != "" {
		o.systems = []string{o.alone}
	}
	if o.kvstore {
		args = slices.Concat(kvDefaults, args, []string{"--kvstore=false"})
	}
	if *loads != "" {
		return o, o.parseLoads(args, strings.Split(*loads, ","))
	}
	if o.kvstore {
		return o, o.parseLoads(args, kvLoads)
	}
	if o.load.Reads > 0 { // CometBFT and ABCI have no linearizable reads
		o.systems = slices.DeleteFunc(o.systems, func(name string) bool {
			return strings.HasPrefix(name, "cometbft") || strings.HasSuffix(name, kvSuffix)
		})
	}
	if *home && (o.alone != "" || !o.addHomes()) {
		return nil, errors.New("--home adds a row for each twothirds system in --systems; with --alone, name a system such as twothirds-home instead")
	}
	return o, o.validate()
}

// addHomes adds the variant with home replicas after each twothirds system, and reports whether there is one.
func (o *options) addHomes() (some bool) {
	for _, own := range ours {
		i, variant := slices.Index(o.systems, own.name), own.name+homeSuffix
		if i >= 0 && !slices.Contains(o.systems, variant) {
			o.systems = slices.Insert(o.systems, i+1, variant)
		}
		some = some || slices.Contains(o.systems, variant)
	}
	return some
}

// parseLoads reads each entry of --loads as further flags after args.
func (o *options) parseLoads(args, loads []string) error {
	if o.alone != "" {
		return errors.New("--alone measures one load; use --clients and --outstanding instead of --loads or --kvstore")
	}
	for _, load := range loads {
		parts := strings.Split(load, "/")
		clients, outstanding, _ := strings.Cut(parts[0], "x")
		own := slices.Concat(args, []string{"--loads=", "--clients=" + clients, "--outstanding=" + outstanding})
		for _, f := range parts[1:] {
			own = append(own, "--"+f)
		}
		each, err := parse(own)
		if err != nil {
			return fmt.Errorf("load %q: %w", load, err)
		}
		o.loads = append(o.loads, each)
	}
	return nil
}

func (o *options) validate() error {
	all, names := systems()
	for _, name := range o.systems {
		if all[name] == nil {
			return fmt.Errorf("unknown system %q; want one of %s", name, strings.Join(names, ", "))
		}
		if o.index && !strings.HasSuffix(name, kvSuffix) {
			return fmt.Errorf("%s does not support --index; add --kvstore", name)
		}
		if strings.HasSuffix(name, kvSuffix) && o.regions != (regions.Config{}) {
			return fmt.Errorf("%s does not support --regions or --bandwidth", name)
		}
	}
	still := o.fault == "stopped-primary" || o.fault == "stopped-backup"
	switch {
	case len(o.systems) == 0:
		return errors.New("none of these systems supports reads; choose twothirds or etcd")
	case o.profile != "" && o.alone == "":
		return errors.New("--cpuprofile needs --alone")
	case o.namespaces && (o.regions.Bandwidth == 0 || o.regions.Map+o.fault+o.profile != ""):
		return errors.New("--namespaces needs --bandwidth, and does not support --regions, --fault or --cpuprofile")
	case adapter.IsByzantine(o.fault) && (o.replicas < 4 || !slices.Equal(o.systems, []string{adapter.Name})):
		return fmt.Errorf("fault %s needs --systems %s and at least 4 replicas", o.fault, adapter.Name)
	case o.fault != "" && !o.silent() && !still && !adapter.IsByzantine(o.fault):
		return fmt.Errorf("unknown fault %q; want silent, silent-primary, stopped-primary, stopped-backup, flooding or claiming", o.fault)
	case still && o.regions.Map == "":
		return fmt.Errorf("fault %s needs --regions, because a replica is paused by holding its traffic in the relay between regions", o.fault)
	case o.replicas < 1 || o.rounds < 1:
		return fmt.Errorf("%d replicas and %d rounds; both must be positive", o.replicas, o.rounds)
	}
	if still {
		o.load.Fault = o.fault
	}
	_, err := o.regions.Places(o.replicas)
	return errors.Join(o.load.Validate(), err)
}

// silent reports whether a replica is stopped before the load.
func (o *options) silent() bool { return o.fault == "silent" || o.fault == "silent-primary" }

// interleave measures each system under each load once per round, and prints a table for each load. If a measurement
// fails, it prints those that it has.
func interleave(ctx context.Context, o *options) (err error) {
	loads := o.loads
	if loads == nil {
		loads = []*options{o}
	}
	results := make([][]*measured, len(loads))
	for round := 0; round < o.rounds && err == nil; round++ {
		for i := 0; i < len(loads) && err == nil; i++ {
			var more []*measured
			more, err = measureRound(ctx, loads[i], round)
			results[i] = append(results[i], more...)
		}
	}
	for i, load := range loads {
		text(os.Stdout, load, results[i])
	}
	if o.kvstore {
		summary(os.Stdout, results)
	}
	return errors.Join(err, verdict(slices.Concat(results...)))
}

// measureRound measures each system once.
func measureRound(ctx context.Context, o *options, round int) (results []*measured, _ error) {
	load := fmt.Sprintf("%dx%d/replicas=%d%s", o.load.Clients, o.load.Outstanding, o.replicas, o.load.ReadsName())
	if o.fault != "" {
		load += "/fault=" + o.fault
	}
	for i := range o.systems {
		name, began := o.systems[(i+round)%len(o.systems)], time.Now() // rotate the order in each round
		r, err := process(ctx, o, name)
		if err != nil {
			return results, fmt.Errorf("round %d, %s, %s: %w", round+1, load, name, err)
		}
		fmt.Fprintf(os.Stderr, "round %d of %d  %s  %-25s %9.0f/s  p50 %v  (took %.1fs)\n",
			round+1, o.rounds, load, name, r.PerSec, latency(p50(r)), time.Since(began).Seconds())
		r.complete(o)
		results = append(results, r)
		if o.out != "" {
			if err := r.WriteFiles(o.out); err != nil {
				return results, err
			}
		}
	}
	return results, nil
}

// verdict returns an error for the first result that failed its checks.
func verdict(results []*measured) error {
	for _, r := range results {
		if r.Unsafe != "" {
			return fmt.Errorf("%s: %s", r.Name, r.Unsafe)
		}
		if r.Behind != "" {
			return fmt.Errorf("%s: %s", r.Name, r.Behind)
		}
	}
	return nil
}

// complete adds what only this command knows to a result: the name that was requested, the cluster size of another
// system, and a fault that was injected before the load.
func (m *measured) complete(o *options) {
	if !strings.Contains(m.System, "/n=") {
		m.System = fmt.Sprintf("%s/n=%d", m.Name, o.replicas)
	}
	m.Load.Fault = o.fault
}
