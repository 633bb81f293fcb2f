package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

const searchHelp = `--search looks in simulation for the f faulty members that leave the lowest throughput, and for those that make a
client wait longest. It prints commands that repeat the worst results, also on real processes. With it,
--outstanding defaults to 1, and --for to a whole round of terms. It fails if a wait exceeds the protocol's bound.

--faulty makes members faulty during the whole measurement. It takes these parameters, separated by commas.
A DELAY is a duration such as 20ms, or omit.
`

// runSearch searches for the worst faulty members, and writes the findings.
func (b *bench) runSearch(cmd *cobra.Command, s *sweep) error {
	point, err := b.searchPoint(cmd, s)
	if err != nil {
		return err
	}
	cfg, err := point.modelConfig()
	if err != nil {
		return benchError(err)
	}
	shown := cli.NewProgress()
	found, err := virtual.Search(cmd.Context(), cfg, point.load, b.search, func(f *virtual.Findings) {
		if shown != nil && f.Longest != nil {
			shown.Show("%d candidates: about %.0f %% remain, and a client waits for %.0fs", f.Candidates, 100*f.Slowest[0].Share, f.Longest.Wait.Seconds())
		}
	})
	shown.Clear()
	if err != nil {
		return benchError(err)
	}
	if b.asJSON {
		err = json.NewEncoder(cmd.OutOrStdout()).Encode(found)
	} else {
		writeFindings(cmd.OutOrStdout(), found, point.repeatFlags(cmd, found.For))
	}
	if f := found.Longest; f != nil && f.Wait > f.Bound {
		return benchError(fmt.Errorf("a client waited for %.1fs, which exceeds the bound of %.1fs", f.Wait.Seconds(), f.Bound.Seconds()))
	}
	return err
}

// searchPoint returns the one cluster and load that the flags describe, with the defaults of a search.
func (b *bench) searchPoint(cmd *cobra.Command, s *sweep) (*bench, error) {
	given := cmd.Flags().Changed
	switch {
	case b.search == 0:
		return nil, cli.Usage(errors.New("--search needs a positive duration, such as 1m"))
	case given("class") && b.cluster.Class != "C":
		return nil, cli.Usage(errors.New("--search always simulates; remove --class"))
	}
	if !given("outstanding") {
		s.outstanding = []int{1}
	}
	if !given("for") {
		b.load.For = 0
	}
	b.cluster.Regions.Bandwidth = 0 // a simulation has its own setting
	seeds, err := s.seeds()
	if err != nil {
		return nil, err
	}
	points := s.points(*b, seeds)
	if len(points) != 1 {
		return nil, cli.Usage(errors.New("--search takes one value for each flag, and no lists"))
	}
	return &points[0], nil
}

// repeatFlags returns the flags that describe the cluster and the load of a search.
func (b *bench) repeatFlags(cmd *cobra.Command, length time.Duration) string {
	c, l := &b.cluster, &b.load
	flags := fmt.Sprintf("--replicas %d --clients %d --outstanding %d --for %v", c.Replicas, l.Clients, l.Outstanding, length)
	for _, f := range []struct {
		name  string
		value any
	}{
		{"payload", l.Payload}, {"warm", l.Warm}, {"seed", l.Seed}, {"batch", l.Batch},
		{"regions", c.Regions.Map}, {"clients-at", c.Regions.Clients}, {"loss", c.Regions.Loss}, {"delay", c.Delay}, {"bandwidth", b.megabits},
		{"term", c.Term}, {"log", c.Log}, {"block", c.Block}, {"interval", c.Interval},
	} {
		if cmd.Flags().Changed(f.name) {
			flags += " " + commandWith(nil, []string{"--" + f.name, fmt.Sprint(f.value)})
		}
	}
	if c.NoDispersal {
		flags += " --no-dispersal"
	}
	return flags
}

func writeFindings(w io.Writer, found *virtual.Findings, flags string) {
	write := func(title string, f *virtual.Finding) {
		if f == nil {
			return
		}
		fmt.Fprintf(w, "\n%s: %.1f operations/s", title, f.PerSec)
		if f != &found.FaultFree {
			fmt.Fprintf(w, " (%.1f %%), longest wait %.1fs (bound %.1fs)", 100*f.Share, f.Wait.Seconds(), f.Bound.Seconds())
		}
		fmt.Fprintln(w)
		if f.Rounds == 0 {
			fmt.Fprintln(w, "  This is not a whole number of rounds of terms: a primary stayed, or --for is too short.")
		}
		if f.Estimated {
			fmt.Fprintln(w, "  This is an estimate, because a full run would take too long. The first command measures it.")
		}
		writeCommands(w, flags, f.Parameters)
	}
	fmt.Fprintf(w, "The search tried %d candidates. Class C repeats a result in simulation, and class A on real processes.\n", found.Candidates)
	write("Without a fault", &found.FaultFree)
	for i := range found.Slowest {
		write(fmt.Sprintf("Lowest throughput %d", i+1), &found.Slowest[i])
	}
	write("Longest wait", found.Longest)
	write("Flood that saturates a link", found.Saturating)
}

// writeCommands writes the commands that repeat a finding in simulation and, if possible, on real processes.
func writeCommands(w io.Writer, flags, parameters string) {
	const command = "  twothirds bench --class %s %s --faulty %s\n"
	fmt.Fprintf(w, command, "C", flags, parameters)
	m, err := faulty.Parse(parameters, virtual.ReplicasMax)
	if err == nil && m.Colludes() {
		fmt.Fprintln(w, "  Class A cannot repeat this, because colluding clients are only simulated.")
		return
	}
	fmt.Fprintf(w, command, "A", flags, parameters)
}
