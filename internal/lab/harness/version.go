package harness

import (
	"context"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/client"
)

// AwaitNewestVersion waits for at most a minute until a new cluster has reached the newest version of its application.
// A version begins only with a block, so it submits empty operations meanwhile.
func (c *Cluster) AwaitNewestVersion(ctx context.Context, through *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		s, err := c.Status(context.WithoutCancel(ctx), 0) // it has its own limit, and may tell why the wait has failed
		switch {
		case err != nil:
			return fmt.Errorf("wait for the newest version of the application: %w", err)
		case s.Version >= s.Offered:
			return nil
		}
		_, err = through.Do(ctx, nil)
		switch {
		case err != nil && s.Migration != "":
			return fmt.Errorf("wait for version %d of the application: %w: %s", s.Offered, err, s.Migration)
		case err != nil:
			return fmt.Errorf("wait for version %d of the application: %w", s.Offered, err)
		}
	}
}
