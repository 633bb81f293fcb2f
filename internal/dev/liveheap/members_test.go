package liveheap

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// puppet is a faulty member that runs the protocol, and also sends the victim what the test tells it to.
type puppet struct {
	env     *liar.Env
	session atomic.Pointer[message.SessionID] // of its own key, once it has proposed an opening
}

// startWithPuppet starts the cluster. The puppet ignores the requests that the victim forwards.
func (c *cluster) startWithPuppet(id message.ReplicaID) *puppet {
	p := new(puppet)
	c.faulty[id] = &liar.Behaviour{New: func(e *liar.Env) liar.Sender {
		p.env = e
		e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
			return from == victim && m.Kind() == message.KindRequests
		})
		return func(to message.ReplicaID, m message.Message) {
			p.noteOpening(m)
			e.Send(to, m)
		}
	}}
	c.start()
	return p
}

func (p *puppet) noteOpening(m message.Message) {
	body, ok := m.(*message.Body)
	if !ok {
		return
	}
	batch, err := message.ParseBatch(body.Raw)
	if err != nil {
		return
	}
	for i, q := range batch.Requests {
		if q.Type == message.RequestOpen && q.Client == p.env.Key.Public() {
			p.session.Store(&message.SessionID{Seq: body.Header.Seq, Pos: uint32(i)})
		}
	}
}

func (p *puppet) send(m message.Message) {
	p.env.After(0, func() { p.env.Send(victim, m) }) // only the host's callbacks may use Send
	synctest.Wait()
}

// fullBlock returns a block that repeats a request as often as it fits.
func (c *cluster) fullBlock(q message.Request) message.Body {
	count := (c.genesis.BlockBytes - 4) / (4 + q.Size())
	p, err := message.NewBatch(slices.Repeat([]message.Request{q}, count))
	require.NoError(c.t, err)
	b := message.Body{Header: message.Header{PayloadKind: p.Kind()}, Raw: p.Raw}
	b.Header.SetPayload(b.Raw)
	return b
}

// The built-in floods, from a primary and from a backup, leave almost nothing behind (spec D1).
func TestFloodingBehaviours(t *testing.T) {
	longtest.Slow(t)
	floods, err := liar.Parse("compose(future,amplify,ask-all,reflect,unasked,sessions,replay-requests)")
	require.NoError(t, err)
	for _, id := range longtest.Pick([]message.ReplicaID{backup}, []message.ReplicaID{backup, primary}) {
		run(t, func(_ *testing.T, c *cluster) {
			c.faulty[id] = floods
			c.start()
			cl := c.newClient()

			c.flood(longtest.Pick(5, 60), func(int) { c.do(cl, nil) })

			c.requirePeak(0)
		})
	}
}

// Only a quarter of each frame is new to the pool (spec D1). The requests are the member's own, which have no budget (spec T10).
func TestPaddedRequests(t *testing.T) {
	longtest.Slow(t)
	run(t, func(t *testing.T, c *cluster) {
		c.variables["P"] = 48
		faulty := c.startWithPuppet(primary)
		_, err := c.replicas[primary].Submit(t.Context(), nil)
		require.NoError(t, err)
		own := &rawClient{cluster: c, key: faulty.env.Key, session: *faulty.session.Load(), number: 1}

		c.flood(800, func(int) {
			faulty.send(&message.Requests{List: slices.Repeat([]message.Request{own.long()}, 4)})
		})

		c.requirePeak(48, "Pool")
	})
}

// A backup claims to be ahead, and answers each pull with three blocks, of which one lies in the window (spec D1).
func TestPaddedAnswers(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		pulled := make(chan struct{}, 1)
		faulty := new(puppet)
		c.faulty[backup] = &liar.Behaviour{New: func(e *liar.Env) liar.Sender {
			faulty.env = e
			return invitePulls(e, pulled)
		}}
		c.start()
		block := c.fullBlock(c.newRawClients(1)[0].long())
		last := 2 * c.genesis.Interval
		var blocks []message.BlockData
		for i := range message.Seq(3) {
			block.Header.Seq = last + i
			blocks = append(blocks, message.BlockData{Header: block.Header, Raw: block.Raw})
		}

		c.flood(220, func(i int) {
			<-pulled
			faulty.send(&message.Blocks{From: message.Point{Seq: last - 1, Chain: message.Digest{byte(i)}}, Blocks: blocks})
		})

		c.requirePeak(110, "Unsigned")
	})
}

// invitePulls tells the victim of decisions that it lacks, and reports its pulls instead of answering them.
func invitePulls(e *liar.Env, pulled chan<- struct{}) liar.Sender {
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		isPull := from == victim && m.Kind() == message.KindFetch
		if isPull && len(pulled) == 0 {
			pulled <- struct{}{}
		}
		return isPull
	})
	return func(to message.ReplicaID, m message.Message) {
		if status, ok := m.(*message.Status); ok && to == victim {
			ahead := *status
			ahead.Decided += 10
			m = &ahead
		}
		e.Send(to, m)
	}
}

// The primary never signs its blocks. Their requests are so short that parsing doubles their size (spec D1).
func TestUnsignedBlocks(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		faulty := c.startWithPuppet(primary)
		block := c.fullBlock(c.opening(c.newKey()))
		block.Header.Seq = c.genesis.Interval

		c.flood(100, func(i int) {
			block.Parent[0] = byte(i)
			faulty.send(&block)
		})

		c.requirePeak(110, "Unsigned")
	})
}

// The primary signs twice as many full blocks as the window takes, and shows them only to the victim (spec D1).
func TestFullWindow(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		c.variables["K"] = 24
		faulty := c.startWithPuppet(primary)
		block := c.fullBlock(c.opening(c.newKey()))
		block.Parent = faulty.env.Root().Chain

		c.flood(4*24, func(int) {
			block.Header.Seq++
			faulty.send(&block)
			block.Parent = block.Parent.Extend(block.Header.Digest())
			vote := &message.Prepare{Seq: block.Header.Seq, Chain: block.Parent}
			faulty.env.Sign(vote)
			faulty.send(vote)
		})

		c.requirePeak(100, "Chain")
	})
}

// A backup forwards pieces of blocks that do not exist (spec P4).
func TestInventedPieces(t *testing.T) {
	longtest.Slow(t)
	run(t, func(t *testing.T, c *cluster) {
		faulty := c.startWithPuppet(backup)
		block := c.fullBlock(c.opening(c.newKey()))
		piece := dispersal.Split(c.door.Members(), &block)[backup-1].Piece

		c.flood(300, func(int) {
			piece.Seq++
			faulty.send(piece)
		})

		c.requirePeak(60, "Pieces")
		require.Less(t, c.peak, c.bound(t, "Pieces")/3)
	})
}

// A backup keeps pulling a long block, and reads nothing (spec D1).
func TestMemberThatDoesNotRead(t *testing.T) {
	longtest.Slow(t)
	run(t, func(_ *testing.T, c *cluster) {
		faulty := c.startWithPuppet(backup)
		cl := c.newClient()
		for range 8 {
			c.do(cl, make([]byte, c.genesis.OpBytes))
		}
		c.reading.shut()

		c.flood(1000, func(int) {
			faulty.send(&message.Fetch{Bodies: true})
			time.Sleep(time.Millisecond)
		})

		c.requirePeak(60, "Send queues")
	})
}
