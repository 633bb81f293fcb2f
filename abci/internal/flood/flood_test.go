package flood

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

var small = message.Request{Op: []byte{0, 0}}

// submitting keeps operations in flight with Submit, which waits for each of them.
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

// BenchmarkFloods keeps 1,023 transactions of 250 bytes in flight, first without a flood and then with it.
func BenchmarkFloods(b *testing.B) {
	reports := slices.Repeat([][]byte{turns.Report{Clock: 1}.Encode()}, message.BundleMax)
	bundle := message.Request{Type: message.RequestBundle, Op: message.AppendBundle(nil, reports)}
	for _, row := range []struct {
		name     string
		attacker int
		flood    func(*cluster)
	}{
		{"none", backup, func(*cluster) {}},
		{"backup/small-1000", backup, submitting(1000, 2)},
		{"backup/small-36", backup, submitting(36, 2)}, // just within the limit, so that it never stalls
		{"backup/large-36", backup, submitting(36, 250_000)},
		{"backup/pushing-small", backup, pushing(small, (*cluster).broadcast)},
		{"backup/pushing-bundles", backup, pushing(bundle, (*cluster).broadcast)},
		{"backup/only-signing", backup, pushing(bundle, func(*cluster, []byte) {})}, // what the attacker's own work takes
		{"backup/forging", backup, forging},
		{"primary/small-1000", primary, submitting(1000, 2)},
		{"primary/pushing-bundles", primary, pushing(bundle, (*cluster).inject)},
	} {
		b.Run(row.name, func(b *testing.B) {
			c := start(b, row.attacker, 255<<10)
			executed := c.load()
			calm, _ := c.rates(executed)
			row.flood(c)
			flooded, junk := c.rates(executed)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(calm, "calm-tx/s")
			b.ReportMetric(100*flooded/calm, "%-left")
			b.ReportMetric(float64(c.correct[0].replica.Status().Stats.Held), "held")
			b.ReportMetric(junk, "attacker-ops/s")
			b.ReportMetric(float64(c.correct[0].replica.Status().View), "view-changes")
		})
	}
}

// load sends transactions to the correct validators, and counts those that are executed.
func (c *cluster) load() *atomic.Int64 {
	var sent, executed atomic.Int64
	for _, v := range c.correct {
		c.repeat(341, func() error {
			n := sent.Add(1)
			err := v.execute(c.ctx, fmt.Appendf(nil, "%04d=%0245d", n%1000, n))
			if err == nil {
				executed.Add(1)
			}
			return err
		})
	}
	return &executed
}

// rates returns the transactions and the attacker's operations that are executed in a second, after a warm-up.
func (c *cluster) rates(executed *atomic.Int64) (txs, junk float64) {
	time.Sleep(time.Second)
	began, txsBefore, junkBefore := time.Now(), executed.Load(), c.ordered.Load()
	time.Sleep(3 * time.Second)
	seconds := time.Since(began).Seconds()
	return float64(executed.Load()-txsBefore) / seconds, float64(c.ordered.Load()-junkBefore) / seconds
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

func TestProposalInManyPartsStaysWithinTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, backup, 1<<10)

		require.NoError(t, c.correct[1].execute(c.ctx, fmt.Appendf(nil, "k=%0200000d", 0)))

		for _, v := range c.correct {
			require.Zero(t, v.replica.Status().Stats.Drops[core.DropPoolFull])
		}
	})
}
