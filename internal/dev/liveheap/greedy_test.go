package liveheap

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

const valueBytes = 60 << 10

// The operations of a store. Each has one byte.
var (
	fetch     = []byte("f") // returns the long value
	fetchTen  = []byte("t") // returns it ten times
	duplicate = []byte("d") // copies it to a new key
	glance    = []byte("g") // returns as much of it as the operation's allowance covers (spec X14)
)

var rules = state.Config{
	CacheBytes: mib,
	Migrate: func(tx *state.Tx) error {
		tx.Set("value", make([]byte, valueBytes))
		return nil
	},
	Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		switch string(op.Data) {
		case string(fetch):
			return tx.Get("value"), nil
		case string(fetchTen):
			return slices.Repeat(tx.Get("value"), 10), nil
		case string(duplicate):
			tx.Set(fmt.Sprint(op.Session, op.Number, op.Index), tx.Get("value"))
		case string(glance):
			return make([]byte, 64*(4+len(glance))-1), nil
		}
		return nil, nil
	},
	Query: func(v *state.View, _ pbft.Query) ([]byte, error) { return v.Get("value"), nil },
}

// measuredStore calls a function at the end of each block with operations, while the results are in memory.
type measuredStore struct {
	*state.Store
	executed func(results [][]byte)
}

func (s measuredStore) Execute(b *pbft.Block) [][]byte {
	results := s.Store.Execute(b)
	if len(results) > 0 {
		s.executed(results)
	}
	return results
}

// startAlone starts a cluster of one replica on package state. All replicas execute the same blocks, so further ones
// would only multiply the heap.
func (c *cluster) startAlone(executed func(results [][]byte)) {
	c.variables["N"] = 1
	c.variables["B"] = 0.25
	c.variables["R"] = 16
	store, err := rules.Open(c.t.TempDir())
	require.NoError(c.t, err)
	c.t.Cleanup(func() { require.NoError(c.t, store.Close()) })
	c.application = func(message.ReplicaID) pbft.Application { return measuredStore{store, executed} }
	c.start()
}

// bundles returns a frame with full bundles of one operation.
func (r *rawClient) bundles(count int, op []byte) []byte {
	var list []message.Request
	for range count {
		list = append(list, r.next(message.RequestBundle, message.AppendBundle(nil, slices.Repeat([][]byte{op}, message.BundleMax))))
	}
	return r.cluster.frameOf(list...)
}

// One DoAll asks for ten times the budget of a block, and gets every value. A reader of Results reads nothing meanwhile
// (spec X14, X15).
func TestGreedyClient(t *testing.T) {
	longtest.Only(t)
	run(t, func(t *testing.T, c *cluster) {
		c.startAlone(func(results [][]byte) {
			c.measure()
			c.exclude(message.BundleSize(results)) // the client keeps them from now on
		})
		unread := c.replicas[primary].Results(t.Context())
		c.variables["L"] = 1

		results, errs := c.newClient().DoAll(t.Context(), slices.Repeat([][]byte{fetchTen}, 600))

		require.Nil(t, errs)
		for _, result := range results {
			require.Len(t, result, 1+10*valueBytes)
		}
		c.requirePeak(60, "Execution", "Cache", "Replies", "Readers")
		for _, err := range unread {
			require.ErrorIs(t, err, pbft.ErrSlowReader)
		}
	})
}

// Clients ignore their windows and read no replies (spec X14).
func TestGreedyClientsThatDoNotRead(t *testing.T) {
	rows := []struct {
		name             string
		op               []byte
		clients, bundles int // bundles are for each client and round
		least            float64
		term             string // besides Execution and Cache
	}{
		{"one fetches", fetch, 1, 32, 0, "Replies"},
		{"many fetch", fetch, 32, 4, 16, "Replies"},
		{"two write", duplicate, 2, 32, 16, "Replies"},
		{"blocks are full of short results", glance, 1, 180, 16, "Database"},
	}
	for _, row := range longtest.Pick(rows[:1], rows) {
		t.Run(row.name, func(t *testing.T) {
			run(t, func(t *testing.T, c *cluster) {
				var ordered atomic.Int64
				c.startAlone(func(results [][]byte) {
					ordered.Add(int64(len(results)))
					c.measure()
				})
				clients := c.newRawClients(row.clients)
				c.reading.shut()

				c.flood(2, func(int) {
					for _, r := range clients {
						r.send(primary, r.bundles(row.bundles, row.op))
					}
				})

				c.requirePeak(row.least, "Execution", "Cache", row.term)
				require.EqualValues(t, 2*row.clients*row.bundles*message.BundleMax, ordered.Load())
			})
		})
	}
}

// So many clients leave long answers unread that their queues together reach the limit (spec D1).
func TestCrowdThatDoesNotRead(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		c.startAlone(func([][]byte) {})
		clients := c.newRawClients(400)
		c.reading.shut()
		read := &message.Read{Cluster: c.door.Cluster(), Queries: [][]byte{fetch}}

		c.flood(20, func(int) {
			read.ID++
			frame := c.encode(read)
			for _, r := range clients {
				r.send(primary, frame)
			}
		})

		c.requirePeak(200, "Replies")
	})
}
