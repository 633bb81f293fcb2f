package adminserver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
)

// The time limit of a shared check, and how long its outcome is used.
const (
	SharedTimeout = 2 * time.Second
	sharedEvery   = 250 * time.Millisecond
)

// Running returns a gateway's health check that fails once running has ended.
func Running(running context.Context) func(context.Context) error {
	return func(context.Context) error {
		if running.Err() != nil {
			return errors.New("the gateway is shutting down")
		}
		return nil
	}
}

// Shared returns a health check whose callers share the outcomes of check, so that a flood of probes does not reach the
// replicas.
func Shared(check func(context.Context) error) func(context.Context) error {
	var (
		mu   sync.Mutex
		next clock.Instant
		err  error
	)
	return func(ctx context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		if !clock.System().Now().Before(next) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), SharedTimeout)
			defer cancel()
			err = check(ctx)
			next = clock.System().Now().Add(sharedEvery)
		}
		return err
	}
}
