package reset

import (
	"context"
	"io"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// RunFaulty is like Run, and calls fault before each change to the disk. An error takes the place of the change.
func RunFaulty(ctx context.Context, n *setup.Node, o Options, fault func() error) error {
	r := newReplica(n, o)
	r.change = func(step func() error) error {
		if err := fault(); err != nil {
			return err
		}
		return step()
	}
	return r.reset(ctx, io.Discard)
}
