package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/adapter"
)

// Both engines commit the kvstore's transactions with three correct nodes of four.
func TestKVStore(t *testing.T) {
	for _, c := range [][2]string{{adapter.Name, "silent-primary"}, {kvNoGossip, "silent-primary"}, {adapter.Name, adapter.Flooding}, {adapter.Name, adapter.Claiming}} {
		name, fault := c[0], c[1]
		t.Run(name+" "+fault, func(t *testing.T) {
			t.Parallel()
			o, err := parse([]string{"--alone", name, "--fault", fault, "--clients", "3", "--outstanding", "2", "--warm", "0s", "--for", "200ms", "--dir", t.TempDir()})
			require.NoError(t, err)
			o.load.Drain = 2 * time.Minute
			var out bytes.Buffer
			require.NoError(t, alone(t.Context(), o, &out))
			var r benchmarks.Result
			require.NoError(t, json.Unmarshal(out.Bytes(), &r))
			require.Empty(t, r.Unsafe)
			require.Empty(t, r.Behind)
			require.Zero(t, r.Failed, r.FirstError)
			require.GreaterOrEqual(t, r.Acknowledged, uint64(3))
			require.True(t, adapter.IsByzantine(fault) || r.Cost.System.Executed <= 3*r.Submitted, "one of four does not run")
		})
	}
}

// The run outlasts the lag after which clients wait for the adapter's index.
func TestKVStoreWithIndex(t *testing.T) {
	for name, setting := range map[string]string{adapter.Name: "index on disk true", kvNoGossip: "indexer kv"} {
		parent, err := parse(strings.Fields("--kvstore --index --loads 4x2 --warm 0s --for 1s"))
		require.NoError(t, err)
		o, err := parse(parent.loads[0].args(name, t.TempDir()))
		require.NoError(t, err)
		o.load.Drain = time.Minute
		var out bytes.Buffer
		require.NoError(t, alone(t.Context(), o, &out))
		require.Contains(t, out.String(), setting)
		var r benchmarks.Result
		require.NoError(t, json.Unmarshal(out.Bytes(), &r))
		require.Zero(t, r.Failed, r.FirstError)
		require.Equal(t, r.Submitted, r.Acknowledged)
	}
}

// The summary takes each side's best load, CometBFT's best variant, and the worse silent replica of twothirds.
func TestSummary(t *testing.T) {
	o, err := parse(strings.Fields("--kvstore --for 2s"))
	require.NoError(t, err)
	var results [][]*measured
	for i, load := range o.loads {
		require.Equal(t, load.fault != adapter.Claiming, load.load.For == 2*time.Second)
		var runs []*measured
		for j, name := range load.systems {
			for round := range 3 {
				m := of(name, float64(1000*i+100*j+round), "")
				m.Load, m.Latency.P50 = load.load, time.Duration(10-j)*time.Millisecond/time.Duration(i+1)
				m.complete(load)
				runs = append(runs, m)
			}
		}
		results = append(results, runs)
	}
	var out bytes.Buffer
	summary(&out, results)
	text := strings.Join(strings.Fields(out.String()), " ")
	require.Contains(t, text, "transactions/s 4001 (4000 to 4002) twothirds 64x512 4101 (4100 to 4102) cometbft-nogossip 64x512 0.98x")
	require.Contains(t, text, "ms 10.00 (10.00 to 10.00) twothirds 4x16 7.00 (7.00 to 7.00) cometbft-eager 4x16 1.43x")
	require.Contains(t, text, "silent 6001 (6000 to 6002) twothirds 64x256 silent 7001 (7000 to 7002) cometbft-nogossip 64x512 silent 0.86x")
}
