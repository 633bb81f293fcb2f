package pbft_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	memnet "github.com/twothirds-bft/twothirds/transport/memory"
)

// fragile is a log in memory that loses power with its record number left, from 1 on; never if that is 0. Of what was
// not synced then, it keeps the first so many records.
type fragile struct {
	*memlog.Log
	left, keep int
	records    []storage.Record // what was written in all lives and not lost
}

var errCrash = errors.New("power failure")

func (f *fragile) Write(recs []storage.Record) error {
	crash := 0 < f.left && f.left <= len(recs)
	if crash {
		recs = recs[:f.left]
	}
	if err := f.Log.Write(recs); err != nil {
		return err
	}
	f.left -= min(f.left, len(recs))
	for _, r := range recs {
		r.Data = bytes.Clone(r.Data)
		f.records = append(f.records, r)
	}
	if !crash {
		return nil
	}
	f.records = f.records[:len(f.records)-max(0, f.Unsynced()-f.keep)]
	f.Crash(f.keep)
	return errCrash
}

// newcomer is replica 3 of a cluster on its way in. In each of its lives it misses some kinds of messages, and ends by
// a power failure or in good order.
type newcomer struct {
	*cluster
	*rand.Rand
	deaf atomic.Uint64 // a bit for each kind of message
	safe bool          // no more power failures
	app  func() (pbft.Application, *counter)
}

// applications are the ways to keep a state. What each returns makes the application of the next life.
var applications = map[string]func() func() (pbft.Application, *counter){
	"volatile": func() func() (pbft.Application, *counter) {
		return func() (pbft.Application, *counter) { a := &counter{}; return a, a }
	},
	"snapshotting": func() func() (pbft.Application, *counter) {
		return func() (pbft.Application, *counter) { a := &snapshotting{}; return a, &a.counter }
	},
	"durable": func() func() (pbft.Application, *counter) {
		disk := &image{}
		return func() (pbft.Application, *counter) { a := open(disk, 3); return a, &a.counter }
	},
}

func (n *newcomer) tune(cfg *pbft.Config) {
	if cfg.Self != 3 {
		return
	}
	cfg.SnapshotEvery = 16
	cfg.Application, n.apps[3] = n.app()
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		return connect(func(from transport.Peer, data []byte) {
			if n.deaf.Load()>>data[0]&1 == 0 {
				h(from, data)
			}
		}, up)
	}
}

// next returns the log of a replica's next life.
func (n *newcomer) next(i int) storage.Log {
	old, mine := n.logs[i].(*fragile)
	if !mine {
		old = &fragile{Log: n.logs[i].(*memlog.Log)}
	}
	log, err := old.Reopen()
	require.NoError(n.t, err)
	if !mine {
		return log
	}
	return n.onto(log, old.records)
}

func (n *newcomer) onto(log *memlog.Log, records []storage.Record) *fragile {
	f := &fragile{Log: log, records: records}
	if !n.safe {
		f.left, f.keep = 2+n.IntN(60), n.IntN(30)
	}
	return f
}

// others has the others go on for a while, and now and then change the view.
func (n *newcomer) others() {
	for range 1 + n.IntN(3) {
		for range n.IntN(12) {
			n.submit(n.IntN(3), "one")
		}
		if n.IntN(2) == 0 {
			n.restart(n.IntN(3))
		}
		synctest.Sleep(time.Duration(n.IntN(500)) * time.Millisecond)
	}
}

// live is one life of the newcomer.
func (n *newcomer) live(first bool) {
	n.deaf.Store(0)
	for _, kind := range []message.Kind{message.KindBlocks, message.KindBlocks, message.KindNewView, message.KindCommit, message.KindCheckpoint, message.KindBody} {
		if n.IntN(4) == 0 {
			n.deaf.Store(n.deaf.Load() | 1<<kind)
		}
	}
	n.start(3, first)
	n.others()
	if err := n.reps[3].Close(); err != nil {
		require.ErrorIs(n.t, err, errCrash)
	}
}

// Whatever the log of a replica held when it was stopped or lost power on its way in, it starts again and ends at the
// state of the others (spec R1, R2).
func TestStoppedHalfway(t *testing.T) {
	longtest.Slow(t)
	for name, app := range applications {
		for seed := range longtest.Pick[uint64](2, 10) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
					n := &newcomer{cluster: c, Rand: rand.New(rand.NewPCG(seed, 0)), app: app()}
					c.tune, c.reopen = n.tune, n.next
					for i := range 3 {
						c.start(i, true)
					}
					n.others()
					c.logs[3] = n.onto(memlog.New(), nil)
					for life := range 1 + n.IntN(6) {
						n.live(life == 0)
					}
					n.deaf.Store(0)
					n.safe = true
					n.start(3, false)
					n.submit(0, "all")
					n.settle()
					for i, r := range c.reps {
						require.NoError(t, r.Err())
						require.Empty(t, r.Evidence(), "replica %d", i)
					}
					if name == "volatile" {
						n.startEach(n.logs[3].(*fragile).records)
					}
				})
			})
		}
	}
}

// startEach starts a replica, alone, on each log that a power failure could have left in place of this one.
func (n *newcomer) startEach(records []storage.Record) {
	n.safe = true
	for end := 1; end <= len(records); end++ {
		log := memlog.New()
		require.NoError(n.t, log.Write(records[:end]))
		cfg := n.config(3, true)
		cfg.Log, cfg.Bootstrap = log, false
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return memnet.NewNetwork().Join(n.keys[3].Public(), transport.Config{Members: n.members, Handler: h, OnUp: up})
		}
		r, err := pbft.Start(cfg)
		require.NoError(n.t, err, "after record %d of %d", end, len(records))
		require.NoError(n.t, r.Close())
	}
}
