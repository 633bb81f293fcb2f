package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const floodFrameBytes = 60_000

// addFlooder adds a client that opens a session, and then keeps its links to the backups full, and optionally that to
// the primary. Its kth frame has the request with number(k), or garbage if number is nil.
func addFlooder(t *testing.T, w *world, toPrimary bool, number func(k uint64) uint64) {
	t.Helper()
	c := newClient(w, len(w.clients))
	w.clients = append(w.clients, c)
	w.byKey[c.key] = c
	c.open()
	op := make([]byte, floodFrameBytes)
	nth := func(k uint64) message.Message {
		if number == nil {
			return nil
		}
		q := message.Request{Client: c.key, Session: c.own.Status().Session, Number: number(k), Awaited: 1, Op: op, ByDigest: true}
		require.NoError(t, w.door.SignRequest(c.signer, &q))
		return &message.Requests{List: []message.Request{q}}
	}
	sent := make([]uint64, len(c.links))
	var fill func()
	fill = func() {
		for i, l := range c.links {
			if l.in.first.bytes < floodFrameBytes && (toPrimary || i != system{w}.Primary()) {
				sent[i]++
				l.send(nth(sent[i]), floodFrameBytes, 0)
			}
		}
		w.after(100*time.Millisecond, fill)
	}
	w.after(w.spread(2*time.Second), fill)
}

func unplannedViews(w *world) uint64 {
	_, planned := system{w}.Handovers()
	return system{w}.View() - planned
}

// Once the flooders' sockets are full, views end only as planned, and the other clients are served (spec D5).
func TestFloodLeavesRoomForBlocks(t *testing.T) {
	longtest.Slow(t)
	const settle, window = 25, 15 // seconds
	for name, c := range map[string]struct {
		unsigned  bool
		toPrimary bool
		number    func(uint64) uint64
		want      int // operations per second
	}{
		"garbage":            {want: 90},
		"without signatures": {unsigned: true, want: 90},
		"fresh requests":     {number: func(k uint64) uint64 { return k }, want: 50},
		"repeated to all":    {toPrimary: true, number: func(uint64) uint64 { return 1 }, want: 50},
	} {
		t.Run(name, func(t *testing.T) {
			if !c.toPrimary {
				longtest.Only(t)
			}
			load := benchmarks.Load{Clients: 16, Outstanding: 4, Payload: 4096, For: (settle + window) * time.Second, Drain: 1}
			w, err := newWorld(Config{Signed: !c.unsigned, Bandwidth: 10 * megabit}, &load)
			require.NoError(t, err)
			require.NoError(t, w.connect(t.Context()))
			for range 20 {
				w.after(time.Millisecond, func() { addFlooder(t, w, c.toPrimary, c.number) })
			}
			var view uint64
			w.after(settle*time.Second, func() {
				view = unplannedViews(w)
				w.delivered = 0
			})

			require.NoError(t, w.drive(t.Context()))

			t.Logf("%d operations a second after %d unplanned view changes", w.delivered/window, view)
			require.NoError(t, w.wrong)
			require.GreaterOrEqual(t, w.delivered/window, c.want)
			require.Equal(t, view, unplannedViews(w))
		})
	}
}

// Clients broadcast their requests if the primary or a replier fails. On fast links, no backup pauses them for that.
func TestBroadcastsOnFastLinksAreNotThrottled(t *testing.T) {
	longtest.Slow(t)
	for _, fault := range []string{"killed-primary", "killed-backup", "outage"} {
		t.Run(fault, func(t *testing.T) {
			load := benchmarks.Load{
				Clients: 64, Outstanding: 8, Payload: 4096, Rate: 1000, For: 4 * time.Second,
				Fault: fault, FaultAt: time.Second, FaultFor: time.Second,
			}
			w, err := newWorld(Config{Signed: true, Bandwidth: 1000 * megabit, Regions: regions.Config{Map: "20ms"}}, &load)
			require.NoError(t, err)

			_, err = w.run(t.Context())

			require.NoError(t, err)
			copies := w.replicas[2].spent.ClientBytes + w.replicas[3].spent.ClientBytes
			require.Greater(t, copies, uint64(10*load.Payload), "bytes that clients sent to two backups")
			for _, r := range w.replicas {
				require.Zero(t, r.pauses)
			}
		})
	}
}
