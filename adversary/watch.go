package adversary

import (
	"context"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/adversary/internal/watchdog"
)

// patience is how long Check waits for one call. A child process ends sooner, with a report of its own.
var patience = child.Timeout + 30*time.Second

// watch calls f, and fails the test if f stops making progress. f runs in another goroutine, which is then abandoned.
func watch(t *testing.T, f func(ctx context.Context, w *watchdog.Watchdog)) {
	t.Helper()
	w := watchdog.New(patience)
	if err := w.Run(func(ctx context.Context) { f(ctx, w) }); err != nil {
		t.Fatal(err)
	}
}

// heartbeat counts each event of a simulation run as progress. It is an Invariant so that it receives events.
type heartbeat struct{ *watchdog.Watchdog }

func (heartbeat) Name() string       { return "heartbeat" }
func (heartbeat) AtEnd(*World) error { return nil }

func (h heartbeat) OnEvent(*World, Event) error {
	h.Progress()
	return nil
}
