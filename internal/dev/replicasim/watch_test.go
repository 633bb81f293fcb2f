package replicasim

import (
	"errors"
	"flag"
	"math"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var watchFlag = flag.Bool("watch", false, "clients watch events in every generated schedule")

// Milestones of the schedules with watches.
const (
	reachExpired    = "(expired cursor)"
	reachLostEvents = "(withdrawn cursor)"
	reachInherited  = "(cursor that continues after a restore)"
)

// eventBytes is the part of an entry that makes its event. No wrong program changes it.
const eventBytes = 8

func (e entry) event() message.Event {
	return message.Event{Block: e.Block, Data: e.bytes()[:eventBytes]}
}

// removedBy returns the last event that is removed once so many have been emitted.
func (c *config) removedBy(last int) uint64 { return uint64(max(last-c.Watch, 0)) }

func (*app) AdmitWatcher(message.PublicKey) error { return nil }

func (a *app) EventRange() (removed, last uint64, _ error) {
	if a.executing.Load() {
		a.cluster.fail("execution order", "the application was asked for events during Execute")
	}
	n := len(a.state().entries)
	return a.cluster.config.removedBy(n), uint64(n), nil
}

func (a *app) Event(number uint64) (message.Event, error) {
	return a.state().entries[number-1].event(), nil
}

// watches holds the cursors of an eager and a slow watch of each client, and the events that they must get.
type watches struct {
	mu      sync.Mutex
	cursors [2 * clientCount]client.Cursor
	events  []message.Event // as the first replica has emitted each
	again   atomic.Uint64   // the highest generation that was deployed
}

func (w *watches) emit(e entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if int(e.Position) == len(w.events) {
		w.events = append(w.events, e.event())
	}
}

// upTo returns the events of the blocks up to one.
func (w *watches) upTo(block message.Seq) []message.Event {
	if i := slices.IndexFunc(w.events, func(e message.Event) bool { return e.Block > block }); i >= 0 {
		return w.events[:i:i]
	}
	return w.events
}

// startWatches follows the events until the cluster is closed.
func (c *cluster) startWatches() {
	if c.config.Watch == 0 {
		return
	}
	for i := range c.watches.cursors {
		c.clients.workers.Go(func() {
			for cursor := &c.watches.cursors[i]; c.ctx.Err() == nil && !c.failed(); {
				for events, err := range c.clients.list[i%clientCount].Watch(c.ctx, *cursor) {
					c.advance(cursor, events, err)
					pause(i / clientCount * 10)
				}
			}
		})
	}
}

// advance checks what a watch has yielded, and moves its cursor as the documentation advises (spec W2, W3).
func (c *cluster) advance(cursor *client.Cursor, events []client.Event, err error) {
	w := &c.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range events {
		if n := cursor.Event; e.Cursor.Event != n+1 || n >= uint64(len(w.events)) || !reflect.DeepEqual(w.events[n], message.Event{Block: e.Block, Data: e.Data}) {
			c.fail("event", "a watch after event %d has got %+v", n, e)
		}
		if e.Cursor.Generation > w.again.Load() || !cursor.Cluster.IsZero() && e.Cursor.Generation != cursor.Generation {
			c.fail("generation", "a watch has passed from %v to %v", *cursor, e.Cursor)
		}
		*cursor = e.Cursor
	}
	removed := c.config.removedBy(len(w.events))
	expired, _ := errors.AsType[*client.ExpiredError](err)
	restored, _ := errors.AsType[*client.RestoredError](err)
	switch {
	case c.ctx.Err() != nil, len(events) > 0:
	case expired != nil && cursor.Event < expired.Oldest.Event && expired.Oldest.Event <= removed:
		c.reach(reachExpired)
		*cursor = expired.Oldest
	case errors.Is(err, client.ErrWithdrawn) && (cursor.Generation < w.again.Load() || c.ancestry != nil && w.again.Load() > 0):
		c.reach(reachLostEvents)
		*cursor = client.Cursor{}
	case restored != nil, errors.Is(err, client.ErrOtherCluster):
		want := min(cursor.Event, uint64(len(w.upTo(c.genesis.Origin.Block))))
		*cursor = (client.Cursor{})
		if restored != nil {
			*cursor = restored.Common
		}
		if cursor.Event != want && (restored != nil || want > removed) {
			c.fail("common event", "the last common event is %d, but a watch has ended with: %v", want, err)
		} else if cursor.Event > 0 {
			c.reach(reachInherited)
		}
	default:
		c.fail("watch outcome", "the events up to %d are removed, and a watch after event %d has ended with: %v", removed, cursor.Event, err)
	}
}

// checkWatches checks that all watches catch up with a state. After a restore, it also tries a cursor that is past the
// backup.
func (c *cluster) checkWatches(s state) {
	if c.config.Watch == 0 {
		return
	}
	c.repeat(func(i int) bool { return i == 0 && c.ancestry != nil }, func() {
		lost := client.Cursor{Cluster: c.genesis.Origin.Cluster, Event: math.MaxUint64}
		c.advance(&lost, nil, c.clients.list[0].CheckCursor(c.ctx, lost))
	})
	var cursors []client.Cursor
	if !c.await(settleTime, func() bool {
		c.watches.mu.Lock()
		defer c.watches.mu.Unlock()
		cursors = slices.Clone(c.watches.cursors[:])
		return c.served() && !slices.ContainsFunc(cursors, func(at client.Cursor) bool { return at.Event < uint64(len(s.entries)) })
	}) {
		c.fail("watch liveness", "there are %d events, but the watches stay at %v:\n%s", len(s.entries), cursors, c.describe())
	}
}

// Watches go on beside a lying member, through a power failure, the replacement of all founders and a restore.
func TestWatchesThroughTheLifeOfACluster(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 24}
	s := schedule{config{
		Seed: 1, Replicas: 4, Interval: 4, Keep: 1 << 10, Segment: 4 << 10, App: appSnapshotter, Watch: 4,
		Level: message.NewestLevel(), Changes: true, Restores: []int{4}, Byzantine: []int{1}, Behaviour: "false-replies",
	}, []action{load, {Do: "power-failure", On: []int{0, 1, 2, 3}}, {Do: "replace-all"}, {Do: "await-change"}, {Do: "settle"}, load}}
	r := run(t, s)
	require.True(t, passed(t, s, r))
	for _, what := range []string{"power-failure", reachNoFounder, reachExpired, reachInherited} {
		require.Positive(t, r.reached[what], what)
	}
}
