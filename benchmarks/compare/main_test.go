package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

func TestParse(t *testing.T) {
	for args, message := range map[string]string{
		"--systems etcd,raft": `unknown system "raft"`, "--fault slow": `unknown fault "slow"`, "--rounds 0": "0 rounds", "--clients 0": "0 clients",
		"--alone raft": `unknown system "raft"`, "--regions moon": "regions", "--fault stopped-backup": "needs --regions",
		"--loads 16": `load "16"`, "--loads 1x1/reads=2": "read share 2", "--systems cometbft --reads 1": "supports reads",
		"--kvstore --regions 5ms": "does not support --regions", "--kvstore --alone etcd": "measures one load",
		"--kvstore --bandwidth 10": "does not support", "--bandwidth -1": "bandwidth of -1",
		"--namespaces": "needs --bandwidth", "--namespaces --bandwidth 10 --regions 5ms": "does not support", "--namespaces --bandwidth 10 --fault silent": "does not support",
		"--home --systems etcd": "--home adds", "--home --alone twothirds": "--home adds", "--home --kvstore": "--home adds",
	} {
		_, err := parse(strings.Fields(args))
		require.ErrorContains(t, err, message, args)
	}
}

// Figures with a home get rows of their own, beside those without.
func TestHomeAddsRows(t *testing.T) {
	o, err := parse(strings.Fields("--home --systems twothirds-signed,etcd --loads 1x1"))
	require.NoError(t, err)
	require.Equal(t, []string{"twothirds-signed", "twothirds-signed-home", "etcd"}, o.loads[0].systems)
}

// A child process receives all relevant options.
func TestProcessMeasuresTheSame(t *testing.T) {
	o, err := parse(strings.Fields("--systems etcd,cometbft --replicas 7 --rounds 2 --fault stopped-backup --clients 3 --outstanding 5 --payload 19 --reads 0.5 --keys 3 --ordered-reads --rate 11.5 --warm 1s --for 2s --regions world --clients-at sydney --loss 1.5 --bandwidth 2.5"))
	require.NoError(t, err)
	again, err := parse(o.args("etcd", "/folder"))
	require.NoError(t, err)
	require.Equal(t, []string{"etcd"}, again.systems)
	require.Equal(t, "/folder", again.dir)
	require.Equal(t, o.load, again.load)
	require.Equal(t, o.replicas, again.replicas)
	require.Equal(t, o.fault, again.fault)
	require.Equal(t, o.regions, again.regions)
}

// The systems that start quickly keep working with one replica down, and print a result.
func TestAlone(t *testing.T) {
	for _, name := range []string{"twothirds", "etcd"} {
		t.Run(name, func(t *testing.T) {
			o, err := parse([]string{"--alone", name, "--fault", "silent", "--clients", "2", "--outstanding", "2", "--warm", "0s", "--for", "300ms", "--dir", t.TempDir()})
			require.NoError(t, err)
			var out bytes.Buffer
			require.NoError(t, alone(t.Context(), o, &out))
			var r benchmarks.Result
			require.NoError(t, json.Unmarshal(out.Bytes(), &r))
			require.Empty(t, r.Unsafe)
			require.Empty(t, r.Behind)
			require.Zero(t, r.Failed)
			require.Positive(t, r.Acknowledged)
			require.LessOrEqual(t, r.Cost.System.Executed, 3*r.Submitted, "one of four does not run")
		})
	}
}

func TestLoads(t *testing.T) {
	o, err := parse(strings.Fields("--systems etcd,cometbft --for 2s --loads 1000x1/for=3s,16x2/reads=0.5/keys=1/ordered-reads"))
	require.NoError(t, err)
	require.Len(t, o.loads, 2)
	want := o.load
	want.Clients, want.Outstanding, want.For = 1000, 1, 3*time.Second
	require.Equal(t, want, o.loads[0].load)
	require.Equal(t, []string{"etcd", "cometbft"}, o.loads[0].systems)
	want = o.load
	want.Clients, want.Outstanding, want.Reads, want.Keys, want.OrderedReads = 16, 2, 0.5, 1, true
	require.Equal(t, want, o.loads[1].load)
	require.Equal(t, []string{"etcd"}, o.loads[1].systems)
}

func of(name string, perSec float64, unsafe string) *measured {
	return &measured{name, &benchmarks.Result{
		Class: "B", About: []string{"about " + name}, PerSec: perSec, Done: 1000, Unsafe: unsafe,
		Latency: benchmarks.Latency{P50: time.Millisecond, P99: 2 * time.Millisecond},
		Cost:    benchmarks.Cost{OwnCPU: 5 * time.Millisecond, System: benchmarks.Counters{Syncs: 250, Executed: 4000, Blocks: 40}},
	}}
}

func TestText(t *testing.T) {
	o, err := parse(nil)
	require.NoError(t, err)
	var out bytes.Buffer
	text(&out, o, []*measured{
		of("etcd", 1000, ""), of("twothirds", 900, ""), of("etcd", 3000, ""), of("twothirds", 500, ""), of("etcd", 2000, ""), of("twothirds", 700, "they differ"),
	})
	lines := make(map[string]string)
	for line := range strings.Lines(out.String()) {
		if f := strings.Fields(line); len(f) > 5 {
			lines[f[0]] = strings.Join(f, " ")
		}
	}
	require.Equal(t, "etcd 2000 100% 0.35x - 1ms 2ms 0s 5.0 100 - 0.2500 - 0 yes", lines["etcd"])
	require.Equal(t, "twothirds 700 57% 1.00x - 1ms 2ms 0s 5.0 100 - 0.2500 - 0 NO", lines["twothirds"])
	require.Contains(t, out.String(), "\netcd, single-process\n  about etcd\n")
}

func TestComplete(t *testing.T) {
	o, err := parse(strings.Fields("--replicas 7 --fault silent"))
	require.NoError(t, err)
	for system, want := range map[string]string{"cometbft": "cometbft-nogossip/n=7", "twothirds/n=7/link=tls": "twothirds/n=7/link=tls"} {
		m := of("cometbft-nogossip", 1, "")
		m.System = system
		m.complete(o)
		require.Equal(t, want, m.System)
		require.Equal(t, "silent", m.Load.Fault)
	}
}

// With regions a replica can be paused, and operations submitted meanwhile eventually complete.
func TestStandstill(t *testing.T) {
	for _, name := range []string{"twothirds", "etcd"} {
		t.Run(name, func(t *testing.T) {
			o, err := parse([]string{
				"--alone", name, "--fault", "stopped-backup", "--regions", "5ms", "--clients-at", "0", "--clients", "2", "--rate", "50", "--warm", "0s",
				"--for", "900ms", "--dir", t.TempDir(),
			})
			require.NoError(t, err)
			var out bytes.Buffer
			require.NoError(t, alone(t.Context(), o, &out))
			var r benchmarks.Result
			require.NoError(t, json.Unmarshal(out.Bytes(), &r))
			require.Empty(t, r.Unsafe)
			require.Empty(t, r.Behind)
			require.Zero(t, r.Failed, r.FirstError)
			require.Len(t, r.Fault.Replicas, 1)
			require.GreaterOrEqual(t, r.Latency.P50, 10*time.Millisecond, "a quorum is away")
			require.Contains(t, r.System, "/regions=5ms")
		})
	}
}
