package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/adapter"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/cometbft"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/kvstore"
)

// The systems that run CometBFT's kvstore. Their names end with kvSuffix.
const (
	kvSuffix   = "-kvstore"
	kvGossip   = "cometbft" + kvSuffix
	kvNoGossip = "cometbft-nogossip" + kvSuffix
	kvEager    = "cometbft-eager" + kvSuffix
	kvPair     = adapter.Name + "," + kvNoGossip
	kvAll      = kvPair + "," + kvGossip + "," + kvEager
)

// kvDefaults are the defaults of --kvstore. A run must span several of CometBFT's largest blocks, which take a second each.
var kvDefaults = []string{"--systems=" + kvAll, "--warm=3s", "--for=6s"}

// kvLoads are the loads of --kvstore, written as for --loads. Gossip only costs CometBFT throughput, so the heavy loads
// leave it out. CometBFT has no lasting primary, so it makes no difference which of its nodes is silent.
var kvLoads = []string{
	"4x16/rate=20",
	"64x16/systems=" + kvPair + "," + kvGossip,
	"64x64/systems=" + kvPair,
	"64x256/systems=" + kvPair,
	"64x512/systems=" + kvPair,
	"64x64/fault=silent/systems=" + kvPair,
	"64x256/fault=silent/systems=" + kvPair,
	"64x512/fault=silent/systems=" + kvNoGossip,
	"64x64/fault=silent-primary/systems=" + adapter.Name,
	"64x16/fault=" + adapter.Flooding + "/systems=" + adapter.Name,
	"64x256/fault=" + adapter.Flooding + "/systems=" + adapter.Name,
	"64x512/fault=" + adapter.Flooding + "/systems=" + adapter.Name,
	"64x256/warm=0s/for=15s/fault=" + adapter.Claiming + "/systems=" + adapter.Name, // includes the first two unused turns
}

// kvStarter returns the starter of a system that runs the kvstore.
func kvStarter(name string) starter {
	return func(ctx context.Context, o *options) (benchmarks.System, error) {
		return kvstore.Start(o.load.Payload, func(newApp kvstore.NewApp) (kvstore.Engine, error) {
			if name == adapter.Name {
				return adapter.Start(ctx, newApp, o.replicas, o.dir, o.fault, o.index)
			}
			// Without a fault, short timeouts gain nothing, and could expire while a large block is executed.
			s := cometbft.Settings{Name: name, Tuned: true, Patient: o.fault == "", NoGossip: name == kvNoGossip, Eager: name == kvEager, Index: o.index, NewApp: newApp}
			return cometbft.Start(ctx, s, o.replicas, o.dir)
		})
	}
}

// goal is one line of the summary: the best median of a figure among the loads that it selects.
type goal struct {
	name    string
	of      figure
	latency bool // a lower figure is better, and only open loops count
	faults  []string
}

var kvGoals = []goal{
	{"transactions/s", perSec, false, []string{""}},
	{"p50 latency, ms", func(m *measured) float64 { return p50(m) / 1e6 }, true, []string{""}},
	{"transactions/s, one silent", perSec, false, []string{"silent", "silent-primary"}},
}

// summary writes the best figures of twothirds and CometBFT. With several faults, twothirds gets the worst of its best
// figures, and CometBFT the best.
func summary(w io.Writer, results [][]*measured) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "\nkvstore: best median (range)\ttwothirds\tCometBFT\ttwothirds/CometBFT")
	for _, g := range kvGoals {
		var own, other []*row
		for _, fault := range g.faults {
			if candidates := g.rows(results, fault, adapter.Name); candidates != nil {
				own = append(own, slices.MaxFunc(candidates, g.compare))
			}
			other = append(other, g.rows(results, fault, kvGossip, kvNoGossip, kvEager)...)
		}
		if own != nil && other != nil {
			a, b := slices.MinFunc(own, g.compare), slices.MaxFunc(other, g.compare)
			_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%.2fx\n", g.name, g.cell(a), g.cell(b), a.median(g.of)/b.median(g.of))
		}
	}
	_ = t.Flush()
}

// rows returns the rows of these systems under each load that counts for the goal.
func (g goal) rows(results [][]*measured, fault string, systems ...string) (found []*row) {
	for _, load := range results {
		for _, r := range rows(load) {
			if l := r.runs[0].Load; l.Fault == fault && (l.Rate > 0) == g.latency && slices.Contains(systems, r.name) {
				found = append(found, r)
			}
		}
	}
	return found
}

// compare orders rows from the worst to the best.
func (g goal) compare(a, b *row) int {
	if g.latency {
		a, b = b, a
	}
	return cmp.Compare(a.median(g.of), b.median(g.of))
}

// cell gives a row's median and range, and says where they were measured.
func (g goal) cell(r *row) string {
	all, l, digits := r.sorted(g.of), r.runs[0].Load, 0
	if g.latency {
		digits = 2
	}
	return strings.TrimSpace(fmt.Sprintf("%.*f (%.*f to %.*f) %s %dx%d %s",
		digits, r.median(g.of), digits, all[0], digits, all[len(all)-1], strings.TrimSuffix(r.name, kvSuffix), l.Clients, l.Outstanding, l.Fault))
}
