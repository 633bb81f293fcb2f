package flood

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

var small = message.Request{Op: []byte{0, 0}}

// submitting keeps operations in flight with Submit, which bundles them and waits for each.
func submitting(inFlight, size int) func(*cluster) {
	return func(c *cluster) {
		op := make([]byte, size)
		c.repeat(inFlight, func() error {
			_, err := c.attacker.replica.Submit(c.ctx, op)
			return err
		})
	}
}

// frame returns a message with copies of a request in the attacker's session. Each round has new numbers, and gives up
// those of the earlier rounds.
func (c *cluster) frame(q message.Request, copies int, round uint64) []byte {
	var m message.Requests
	q.Client, q.Session, q.Awaited = c.attacker.key.Public(), *c.session.Load(), round<<20
	for i := range copies {
		m.List = append(m.List, q)
		m.List[i].Number = q.Awaited + uint64(i)
		if err := c.attacker.replica.Door().SignRequest(c.attacker.key, &m.List[i]); err != nil {
			panic(err)
		}
	}
	data, err := wire.Append(nil, &m)
	if err != nil {
		panic(err)
	}
	return data
}

// broadcast sends a frame to the correct validators, as far as their links take it.
func (c *cluster) broadcast(frame []byte) {
	for _, v := range c.correct {
		c.attacker.endpoint.Send(v.key.Public(), transport.Frame{Data: frame, Class: transport.Bulk})
	}
}

// inject gives a frame to the attacker's own replica.
func (c *cluster) inject(frame []byte) { c.attacker.receive(c.attacker.key.Public(), frame) }

// pushing ignores backpressure. It sends new requests almost as fast as it can sign them.
func pushing(q message.Request, send func(*cluster, []byte)) func(*cluster) {
	return func(c *cluster) {
		var round uint64
		c.repeat(1, func() error {
			round++
			send(c, c.frame(q, 40, round))
			time.Sleep(time.Millisecond)
			return nil
		})
	}
}

// pacing sends rounds of separate requests, each with its own signature. It begins a round when the last one has been
// executed, or seems lost.
func pacing(requests int) func(*cluster) {
	return func(c *cluster) {
		var round uint64
		c.repeat(1, func() error {
			round++
			executed := c.ordered.Load() + int64(requests)
			lost := time.Now().Add(time.Second)
			c.broadcast(c.frame(small, requests, round))
			for c.ordered.Load() < executed && time.Now().Before(lost) {
				time.Sleep(time.Millisecond)
			}
			return nil
		})
	}
}

// forging repeats a frame with a wrong signature, which costs the attacker nothing and is never cached.
func forging(c *cluster) {
	frame := c.frame(small, 256, 1)
	frame[len(frame)-message.SignatureSize/4]++
	c.repeat(1, func() error {
		c.broadcast(frame)
		time.Sleep(time.Millisecond)
		return nil
	})
}

func TestPrimaryAdmitsFewRequestsOfABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, backup, 1<<10)
		synctest.Wait()
		before := c.ordered.Load()

		c.broadcast(c.frame(small, 200, 1))
		time.Sleep(100 * time.Millisecond)

		require.InDelta(t, 40, c.ordered.Load()-before, 2)
	})
}

func TestPacedFloodIsNeverRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, backup, 1<<10)
		leader := c.correct[primary].replica

		pacing(36)(c)
		require.Eventually(t, func() bool { return c.ordered.Load() > 3*36 }, time.Minute, time.Millisecond)

		require.Zero(t, leader.Status().Stats.Drops[core.DropPoolFull])
	})
}

func TestProposalInManyPartsStaysWithinTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, backup, 1<<10)

		require.NoError(t, c.correct[1].execute(c.ctx, fmt.Appendf(nil, "k=%0200000d", 0)))

		for _, v := range c.correct {
			require.Zero(t, v.replica.Status().Stats.Drops[core.DropPoolFull])
		}
	})
}
