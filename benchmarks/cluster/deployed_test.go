package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
)

func TestDeployedNetwork(t *testing.T) {
	d, err := newDeployed(Config{Regions: regions.Config{Map: "50ms", Loss: 1, Bandwidth: 8}}, Deployment{Program: "p"}, false, nil)
	require.NoError(t, err)
	d.how = benchmarks.Replacement
	const spare, clients = 4, 5
	c, far := d.conditions(), network.Link{Delay: 50 * time.Millisecond, Loss: 0.01}
	require.Equal(t, []network.Link{{}, far, far, far, far, {}}, c.Links[clients])
	require.Equal(t, []network.Link{far, far, far, {}, {}, far}, c.Links[spare])
	require.Equal(t, []float64{8e6, 8e6, 8e6, 8e6, 8e6}, c.Bandwidth)
}

func TestDeployedSeesEffects(t *testing.T) {
	var effects uint64
	d := &deployed{injected: []func() (uint64, error){func() (uint64, error) { return effects, nil }}}
	for effects = range uint64(2) {
		effective, err := d.TookEffect()
		require.NoError(t, err)
		require.Equal(t, effects > 0, effective)
	}
}

func TestOutageCutsAllReplicas(t *testing.T) {
	d, err := newDeployed(Config{}, Deployment{Program: "p"}, false, nil)
	require.NoError(t, err)
	var c network.Conditions
	for i := range 4 {
		c, err = d.sever(i, benchmarks.Isolation)
		require.NoError(t, err)
	}
	for from := range 4 {
		for to := range 4 {
			require.Equal(t, from != to, c.Links[from][to].Cut, "from %d to %d", from, to)
		}
	}
}
