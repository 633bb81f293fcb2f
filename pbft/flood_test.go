package pbft_test

import (
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// inventOpenings returns a frame with the openings of n new keys.
func inventOpenings(t *testing.T, door *message.Door, n int) transport.Frame {
	m := new(message.Requests)
	for range n {
		key, err := crypto.Generate(rand.Reader)
		require.NoError(t, err)
		r := message.Request{Type: message.RequestOpen, Client: key.Public(), Number: 1}
		require.NoError(t, door.SignRequest(key, &r))
		m.List = append(m.List, r)
	}
	data, err := wire.Append(nil, m)
	require.NoError(t, err)
	return transport.Frame{Class: transport.Bulk, Data: data}
}

// A faulty member sends each replica its own 800 openings of invented keys, again and again for two seconds, while
// another member submits operations. All operations succeed, the copies are not verified again, and the primary is not
// suspected (spec T1, T10).
func TestMemberFlood(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.genesis.Unsigned = false
		for i := range 3 {
			c.start(i, true)
		}
		c.submit(0, "established")
		time.Sleep(time.Second) // the replicas measure their round trips
		c.submit(0, "active")
		peer, err := c.net.Join(c.keys[3].Public(), transport.Config{Members: c.members, Handler: func(transport.Peer, []byte) {}})
		require.NoError(t, err)
		defer peer.Close()
		door := newRemote(t, c).door
		var frames [3][4]transport.Frame
		for round := range 40 {
			for i := range frames {
				frame := &frames[i][round/10]
				if frame.Data == nil {
					*frame = inventOpenings(t, door, 200)
				}
				peer.Send(c.keys[i].Public(), *frame)
			}
			c.submit(0, "operation")
			time.Sleep(50 * time.Millisecond)
		}
		for _, r := range c.reps[:3] {
			s := r.Status()
			require.Zero(t, s.Stats.Suspects)
			require.Less(t, s.Checked, uint64(2000), "of 8000")
			require.Less(t, s.Stats.Requests, uint64(1200), "of 2400")
		}
	})
}

// 200 new keys send an opening each while an established client is active, and are served at once. That client then
// slows down. Of 200 further openings, only a ration is executed before its next operation, and the others are served later
// (spec D2).
func TestClientFlood(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.genesis.Unsigned = false
		for i := range 4 {
			c.start(i, true)
		}
		regular := newRemote(t, c)
		time.Sleep(time.Second) // links come up
		regular.send(0, message.Request{Type: message.RequestOpen, Number: 1})
		time.Sleep(time.Second) // its probation
		session := (<-regular.replies).Session
		number := uint64(1)
		operate := func() uint64 {
			number++
			regular.send(0, message.Request{Session: session, Number: number, Op: []byte("operation")})
			for r := range regular.replies {
				if r.Number == number {
					require.Equal(t, message.ReplyOK, r.Code)
					break
				}
			}
			synctest.Wait()
			return c.reps[0].Status().Stats.Requests
		}
		var flood []*remote
		for range 200 {
			flood = append(flood, newRemote(t, c))
		}
		open := func(number uint64) {
			for _, r := range flood {
				r.send(0, message.Request{Type: message.RequestOpen, Number: number})
			}
		}
		time.Sleep(time.Second)
		for range 120 {
			operate()
		}
		time.Sleep(600 * time.Millisecond) // longer than one period in which the ration measures the load

		before := operate()
		open(1)
		require.EqualValues(t, 200+1, operate()-before)

		time.Sleep(600 * time.Millisecond) // a period with fewer operations ends
		before = operate()
		open(2)
		require.EqualValues(t, 128+1, operate()-before)
		time.Sleep(time.Second)
		require.EqualValues(t, 200+2, operate()-before)
	})
}
