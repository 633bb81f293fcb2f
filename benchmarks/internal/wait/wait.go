// Package wait lets a benchmark wait for its servers.
package wait

import (
	"context"
	"time"
)

// Patience limits each wait outside the measurements.
const Patience = time.Minute

// Until calls try until it succeeds, and returns its last error if [Patience] runs out.
func Until(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil || Sleep(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}

// Sleep waits for d. If ctx ends first, it returns the context's error.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
