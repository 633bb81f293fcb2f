// Command auctionbench measures examples/auction on four replica processes and an HTTP gateway. `make bench-auction` runs
// it, and docs/benchmarking.md describes the method.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

const module = "github.com/twothirds-bft/twothirds"

type options struct {
	loads         string
	length, pause time.Duration
	pauses        int
	keep          configfile.Size
}

func main() {
	var o options
	flag.StringVar(&o.loads, "loads", allLoads, "the loads to measure, each on a new cluster")
	flag.DurationVar(&o.length, "for", 40*time.Second, "length of each load of bids")
	flag.DurationVar(&o.pause, "pause", 10*time.Second, "idle time before a lone bid")
	flag.IntVar(&o.pauses, "pauses", 5, "number of those pauses")
	flag.TextVar(&o.keep, "keep", configfile.Size(2<<20), "`size` of log that compaction retains; a small one brings the first snapshots forward")
	flag.Parse()
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, o, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func (o options) validate() error {
	for name := range strings.SplitSeq(o.loads, ",") {
		if loads[name] == nil {
			return fmt.Errorf("unknown load %q; want some of %s", name, allLoads)
		}
	}
	if o.length <= 0 || o.pause <= 0 || o.pauses <= 0 {
		return errors.New("-for, -pause and -pauses must be positive")
	}
	return nil
}

func run(ctx context.Context, o options, out io.Writer) error {
	if err := o.validate(); err != nil {
		return err
	}
	programs, err := os.MkdirTemp("", "twothirds-auction-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(programs)
	build := exec.CommandContext(ctx, "go", "build", "-o", programs, module+"/cmd/twothirds", module+"/examples/auction")
	if _, err := harness.Execute(build); err != nil {
		return err
	}
	printHeading(out, o, benchmarks.ThisMachine())
	for name := range strings.SplitSeq(o.loads, ",") {
		s := &service{options: o, programs: programs, out: out}
		if err := s.run(ctx, loads[name]); err != nil {
			return fmt.Errorf("load %s: %w", name, err)
		}
	}
	return nil
}

// run starts the service, applies one load, and removes the service.
func (s *service) run(ctx context.Context, apply load) error {
	ctx, s.abort = context.WithCancelCause(ctx)
	defer s.abort(nil)
	err := s.start(ctx)
	if err == nil {
		err = apply(ctx, s)
	}
	return errors.Join(cmp.Or(context.Cause(ctx), err), s.close())
}
