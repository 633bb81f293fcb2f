package soak

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

var length = flag.Duration("for", 15*time.Second, "the length of the load")

const (
	// In a shorter run, the log and the session table are still filling when the second third begins.
	levelsOffIn = time.Hour
	keepBytes   = 32 << 20
	outageEvery = time.Minute // or more often, so that a short run has four
	patience    = 5 * time.Minute
)

var everyone = []int{0, 1, 2, 3}

// A run is a cluster under load. Its context ends at the first failure.
type run struct {
	*harness.Cluster

	ctx    context.Context
	fail   context.CancelCauseFunc
	gauge  *gauge
	events atomic.Int64 // that the watcher has received
}

func TestSoak(t *testing.T) {
	longtest.Only(t)
	r := start(t)
	observer, err := dial(r.Genesis())
	require.NoError(t, err)
	defer observer.Close()
	go r.watch(observer)

	all, restarts := r.live()

	t.Logf("%d restarts\n%s", restarts, r.gauge.table())
	require.NoError(t, context.Cause(r.ctx))
	t.Logf("%d operations were acknowledged, and none was lost or repeated", r.audit(t, observer, all))
	if *length < levelsOffIn {
		t.Logf("Not checked: whether the resources level off, which takes %v.", levelsOffIn)
		return
	}
	require.Empty(t, r.gauge.growing(), "these resources have not levelled off")
	t.Log("Not checked: the latencies above, which also depend on the machine's other work.")
}

func start(t *testing.T) *run {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	t.Cleanup(stop)
	ctx, cancel := context.WithTimeout(ctx, *length+patience)
	t.Cleanup(cancel)
	r := new(run)
	r.ctx, r.fail = context.WithCancelCause(ctx)
	var err error
	r.Cluster, err = harness.Open(ctx, harness.Config{
		Replicas: len(everyone),
		Testnet:  func(n *setup.Testnet) { n.Keep = keepBytes },
		Exited:   func(id int, why error) { r.fail(fmt.Errorf("replica %d: %w", id, why)) },
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the replicas' directories and output are in", r.Dirs()[0])
		}
		assert.NoError(t, r.Close(t.Failed()))
	})
	for _, id := range everyone {
		require.NoError(t, r.Start(id))
	}
	_, err = r.Settle(r.ctx, everyone)
	require.NoError(t, err)
	return r
}

// live runs the users, the outages and the measurements to the end of the load.
func (r *run) live() (all []*user, restarts int) {
	r.gauge = newGauge(*length)
	end := r.gauge.began.Add(*length)
	var wg sync.WaitGroup
	begin := func(f func() error) {
		wg.Go(func() {
			if err := f(); err != nil {
				r.fail(err)
			}
		})
	}
	for id := range users {
		u := &user{id: id, random: rand.NewChaCha8([32]byte{byte(id)}), observe: r.gauge.observe}
		u.due = r.gauge.began.Add(time.Duration(id) * operationPeriod / users)
		all = append(all, u)
		begin(func() error { return u.run(r.ctx, r.Genesis(), end) })
	}
	begin(func() error { return r.measure(end) })
	begin(func() (err error) {
		restarts, err = r.disturb(end)
		return err
	})
	wg.Wait()
	return all, restarts
}

// pause waits, and reports whether the run goes on.
func (r *run) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-r.ctx.Done():
		return false
	}
}

// measure samples the resources once a second. Replicas 2 and 3 may be down, but the others must answer.
func (r *run) measure(end time.Time) error {
	for r.pause(time.Second) && time.Now().Before(end) {
		for _, id := range everyone {
			metrics, err := r.Admin(r.ctx, id, http.MethodGet, "/metrics", nil)
			if err == nil {
				err = r.gauge.noteReplica(id, metrics, filepath.Join(r.Dirs()[0], fmt.Sprint("replica", id)))
			}
			if err != nil && id < 2 {
				return err
			}
		}
		if err := r.gauge.noteClients(); err != nil {
			return err
		}
	}
	return nil
}

// disturb stops replicas 2 and 3 in turn, then kills them in turn, and so on. Each is ready again before the next goes.
func (r *run) disturb(end time.Time) (restarts int, err error) {
	period := min(outageEvery, *length/4)
	for next := r.gauge.began.Add(period / 2); next.Before(end) && r.pause(time.Until(next)); next = next.Add(period) {
		id, halt := 2+restarts%2, r.Stop
		if restarts%4 >= 2 {
			halt = r.Kill
		}
		if err := halt(id); err != nil {
			return restarts, err
		}
		r.pause(period / 6)
		if err := r.Start(id); err != nil {
			return restarts, err
		}
		r.await(func() bool {
			_, err := r.Admin(r.ctx, id, http.MethodGet, "/readyz", nil)
			return err == nil
		})
		restarts++
	}
	return restarts, nil
}

// await waits until a condition holds, and reports false if the run has ended first.
func (r *run) await(condition func() bool) bool {
	for !condition() {
		if !r.pause(250 * time.Millisecond) {
			return false
		}
	}
	return true
}

// watch counts the events until the client is closed.
func (r *run) watch(c *client.Client) {
	for events, err := range c.Watch(r.ctx, client.Cursor{}) {
		if err != nil {
			r.fail(fmt.Errorf("watch after %d events: %w", r.events.Load(), err))
			return
		}
		r.events.Add(int64(len(events)))
	}
}

// audit requires that each acknowledged operation has left one update, one event and one expired hold. It returns
// their number.
func (r *run) audit(t *testing.T, c *client.Client, all []*user) (acknowledged int) {
	for _, u := range all {
		signing := u.through(c)
		for i := range accountsPerUser {
			require.NoError(t, u.check(r.ctx, signing, i))
		}
		total, err := signing.Query(r.ctx, []byte(totalQuery))
		require.NoError(t, err)
		require.Equal(t, u.acknowledged, decimal(total), "updates in the index of user %d", u.id)
		acknowledged += u.acknowledged
	}
	expired := 0
	r.await(func() bool {
		count, err := c.Read(r.ctx, []byte(expiredKey))
		expired = decimal(count)
		return err != nil || expired >= acknowledged && r.events.Load() >= int64(acknowledged)
	})
	require.Equal(t, acknowledged, expired, "expired holds")
	require.EqualValues(t, acknowledged, r.events.Load(), "events")
	held, err := c.Read(r.ctx, []byte(heldQuery))
	require.NoError(t, err)
	require.Equal(t, "0", string(held), "holds in the index")
	_, err = r.Settle(r.ctx, everyone)
	require.NoError(t, err)
	return acknowledged
}
