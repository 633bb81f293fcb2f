package httpgateway

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/limits/limitstest"
)

func TestConnectionsFitTheDescriptors(t *testing.T) {
	limitstest.Descriptors(t, 128)
	synctest.Test(t, func(t *testing.T) {
		r := start(t, Config{}, nil)
		for range 70 {
			c := r.dial()
			t.Cleanup(func() { c.Close() })
		}
		synctest.Sleep(grace)

		require.LessOrEqual(t, int(r.g.counts.connections.Load()), 64)
		require.LessOrEqual(t, r.g.connsMax, 64)
		r.send(queries, "served").gets("served")
	})
}
