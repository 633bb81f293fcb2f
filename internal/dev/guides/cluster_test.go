package guides_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// startCluster changes to a new directory with a cluster in net, and calls run for each of its four replicas. They stop
// when the test ends. The context that it returns bounds the test's waits.
func startCluster(t *testing.T, run func(ctx context.Context, file string) error) context.Context {
	t.Chdir(t.TempDir())
	require.NoError(t, setuptest.Write("net", 4))
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for i := range 4 {
		wg.Go(func() {
			err := run(t.Context(), filepath.Join("net", fmt.Sprintf("replica%d", i), "node.toml"))
			if t.Context().Err() == nil { // three replicas can finish a test while the fourth still starts
				assert.NoError(t, err)
			}
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// running returns a function for startCluster that runs an application.
func running[A pbft.Application](begin func() A) func(context.Context, string) error {
	return func(ctx context.Context, file string) error {
		return twothirds.Run(ctx, file, func() (pbft.Config, error) { return pbft.Config{Application: begin()}, nil }, nil)
	}
}

func dial(t *testing.T) *client.Client {
	c, err := twothirds.Dial("net/genesis.toml", client.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}
