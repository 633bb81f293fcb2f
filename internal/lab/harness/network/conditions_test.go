package network

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func uniform(ends int, l Link, bandwidth float64) Conditions {
	return Conditions{slices.Repeat([][]Link{slices.Repeat([]Link{l}, ends)}, ends), slices.Repeat([]float64{bandwidth}, ends)}
}

func TestSet(t *testing.T) {
	var s shaper
	good := uniform(2, Link{Delay: ms}, 1e6)
	require.NoError(t, s.Set(good))
	good.Links[0][1].Cut, good.Bandwidth[0] = true, 0
	for _, l := range []Link{{Delay: -1}, {Delay: time.Hour}, {Loss: -1}, {Loss: 2}, {Loss: math.NaN()}} {
		require.Error(t, s.Set(uniform(2, l, 0)), l)
	}
	for _, b := range []float64{-1, 1, math.NaN()} {
		require.Error(t, s.Set(uniform(2, Link{}, b)), b)
	}
	require.Equal(t, uniform(2, Link{Delay: ms}, 1e6), s.conditions, "it keeps a copy of the last valid conditions")
	require.ErrorContains(t, NewRelay().Set(uniform(2, Link{Loss: 0.1}, 0)), "cannot lose packets")
}
