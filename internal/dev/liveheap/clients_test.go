package liveheap

import (
	"slices"
	"testing"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// stall shuts a gate of the victim, and has a block run into it.
func (c *cluster) stall(g *gate) {
	g.shut()
	c.do(c.newClient(), nil)
}

// expired returns a full frame of requests that only the executor can answer, because their session does not exist.
func (r *rawClient) expired(opBytes int) []byte {
	q := message.Request{Session: message.SessionID{Seq: 1, Pos: 1 << 20}, Number: 1, Op: make([]byte, opBytes)}
	q = r.cluster.signed(r.key, q)
	return r.cluster.frameOf(slices.Repeat([]message.Request{q}, 255<<10/(4+q.Size()))...)
}

// Requests that the pool does not take wait for the disk in the core's outputs, and then in the inbox (spec D1).
func TestFloodWhileTheDiskStalls(t *testing.T) {
	longtest.Slow(t)
	for name, opBytes := range map[string]int{"short": 0, "long": 32 << 10} { // the allocator rounds that up most
		t.Run(name, func(t *testing.T) {
			run(t, func(_ *testing.T, c *cluster) {
				c.start()
				frames := make(map[*rawClient][]byte)
				for _, r := range c.newRawClients(16) {
					frames[r] = r.expired(opBytes)
				}
				c.stall(&c.disk)

				c.flood(160, func(int) {
					for r, frame := range frames {
						r.send(victim, frame)
					}
				})

				c.requirePeak(90, "Frames", "Inbox", "Outputs")
			})
		})
	}
}

// A client repeats long requests while the executor answers none (spec D1).
func TestRepeatsWhileTheApplicationStalls(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		c.start()
		r := c.newRawClients(1)[0]
		frame := r.expired(c.genesis.OpBytes)
		c.stall(&c.execution)

		c.flood(400, func(int) { r.send(victim, frame) })

		c.requirePeak(16, "Repeats")
	})
}

// Many clients send long queries while the executor answers none (spec D1).
func TestReadsWhileTheApplicationStalls(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		c.start()
		clients := c.newRawClients(128)
		c.stall(&c.execution)
		read := &message.Read{Cluster: c.door.Cluster(), Queries: [][]byte{make([]byte, 60<<10)}}

		c.flood(40, func(i int) {
			read.ID++
			read.Stale = i >= 20
			frame := c.encode(read)
			for _, r := range clients {
				r.send(victim, frame)
			}
		})

		c.requirePeak(30, "Reads")
	})
}

// One client after another takes its share of a backup's full pool, while the primary orders nothing. The requests that
// they evict still wait to be forwarded (spec D1, T9, T10).
func TestEvictionsFromAFullPool(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		c.variables["P"] = 48
		c.startWithPuppet(primary)
		clients := c.newRawClients(12)

		c.flood(len(clients), func(i int) {
			for range c.bytes("P") / c.genesis.OpBytes / (i + 1) {
				clients[i].send(victim, c.frameOf(clients[i].long()))
			}
		})

		c.requirePeak(48, "Pool")
	})
}
