package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

const rowFormat = "%-18s %8v %10s %10s %12s %12s %8s %10v\n"

func printHeading(w io.Writer, o options, machine benchmarks.Machine) {
	keep, _ := o.keep.MarshalText()
	fmt.Fprintf(w, "examples/auction: %d replicas with keep = %s, a gateway with its defaults, %d users, loads of %v\n", len(replicas), keep, users, o.length)
	fmt.Fprintf(w, "%s\nCPU is for one call. The replica's CPU and the snapshots are means of the replicas.\n\n", machine)
	fmt.Fprintf(w, rowFormat, "load", "calls/s", "p50", "p99", "replica CPU", "gateway CPU", "refused", "snapshots")
}

// printRows prints streams that have run side by side, of which only the first may have bids. Processor time cannot be
// divided among several streams.
func printRows(w io.Writer, streams []stream, results []*benchmarks.Result, used usage) {
	bids := used.placed + used.refused
	for i, r := range results {
		replica, gateway, refused := "-", "-", "-"
		if len(streams) == 1 && used.replica > 0 {
			replica, gateway = perCall(used.replica, r.Acknowledged), perCall(used.gateway, r.Acknowledged)
		}
		if i == 0 && bids > 0 {
			refused = fmt.Sprintf("%.1f %%", 100*float64(used.refused)/float64(bids))
		}
		fmt.Fprintf(w, rowFormat, streams[i].name, int(r.PerSec), millis(r.Latency.P50), millis(r.Latency.P99), replica, gateway, refused, used.snapshots)
		if rate := streams[i].rate; r.PerSec < 0.9*rate {
			fmt.Fprintf(w, "  The service did not keep up with %v calls a second, so those latencies are too low.\n", rate)
		}
	}
	if bids > 0 && used.snapshots < 1 {
		fmt.Fprintln(w, "  warning: this load was too short for each replica to take a snapshot; make it longer.")
	}
}

const floodFormat = "%-14s %12v %13s %10s %13s %11v\n"

func printFloodHeading(w io.Writer, o options, machine benchmarks.Machine) {
	keep, _ := o.keep.MarshalText()
	quota := "No process has a quota, so the attacker also takes processor time from the servers."
	if o.quota > 0 {
		quota = fmt.Sprintf("Each replica, the gateway and the attacker have %v cores.", o.quota)
	}
	fmt.Fprintf(w, "examples/auction: %d replicas with keep = %s, %d correct parties with %d calls in flight each, floods of %v\n",
		len(replicas), keep, parties, o.calls, o.length)
	fmt.Fprintf(w, "%s\n%s\n\n", machine, quota)
	fmt.Fprintf(w, floodFormat, "flood", "calm calls/s", "longest wait", "remains", "longest wait", "attacker/s")
}

func printFlood(w io.Writer, o options, name string, h harm) {
	calm := float64(h.calm.answered) / o.calmLength().Seconds()
	flooded := float64(h.flooded.answered) / o.length.Seconds()
	remains := "-"
	if calm > 0 {
		remains = fmt.Sprintf("%.1f %%", 100*flooded/calm)
	}
	fmt.Fprintf(w, floodFormat, name, int(calm), seconds(h.calm.longest), remains, seconds(h.flooded.longest), int(float64(h.attacker)/o.length.Seconds()))
}

func printLoneBids(w io.Writer, pause time.Duration, paused, unpaused []time.Duration) {
	ratio := median(paused).Seconds() / median(unpaused).Seconds()
	fmt.Fprintf(w, "\na lone bid without a pause: %s\n", spread(unpaused))
	fmt.Fprintf(w, "a lone bid after a pause of %v: %s, which is %.1f times as long\n", pause, spread(paused), ratio)
}

func spread(times []time.Duration) string {
	return fmt.Sprintf("%s (median of %d, from %s to %s)", millis(median(times)), len(times), millis(slices.Min(times)), millis(slices.Max(times)))
}

func median(times []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(times))[len(times)/2]
}

func millis(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1e3) }

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

func perCall(cpu time.Duration, calls uint64) string {
	return fmt.Sprintf("%.0f µs", cpu.Seconds()*1e6/float64(calls))
}
