package main

import (
	"fmt"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// readTally reads a result that simulate wrote with --out.
func readTally(file string) (t sim.Tally, err error) {
	b, err := configfile.Open(file, configfile.Large)
	if err != nil {
		return t, cli.Usage(err)
	}
	if err := configfile.ReadJSON(b, &t, "worlds", "simulated_ns", "hash"); err != nil {
		return t, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%s is not a result file of 'twothirds simulate --out': %v", file, err)}
	}
	return t, nil
}

// mergeTallies combines the results of several shards. It rejects a result that would be counted twice.
func mergeTallies(list []string) (total sim.Tally, err error) {
	names, seen := map[string]bool{}, map[uint64]string{} // seen maps a trace hash to its file
	for _, file := range list {
		base := filepath.Base(file) // the file name identifies the shard
		if names[base] {
			return total, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("two files are named %s; pass each shard's result once", base)}
		}
		names[base] = true
		t, err := readTally(file)
		if err != nil {
			return total, err
		}
		if other, twice := seen[t.Hash]; twice && t.Worlds > 0 {
			return total, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%s and %s hold the same runs, which would count twice; pass only one of them", other, file)}
		}
		seen[t.Hash] = file
		total.Merge(&t)
	}
	return total, nil
}
