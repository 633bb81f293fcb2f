package pbft_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// wasteFrames is the length of a flood that nothing pauses. Each frame has 256 signatures.
const wasteFrames = 130

// waster floods replica 1 of a cluster in which clients sign, as member 3 or as a client.
type waster struct {
	*remote
	member bool
	build  func([]message.Request) message.Message
}

// flood returns how many of its frames the replica has verified within a second. It sends a frame only after the previous
// one is verified. With a backlog, the count would depend on how far the scheduler lets the reader run ahead of the loop.
func (w waster) flood(t *testing.T, c *cluster) int {
	c.genesis.Unsigned = false
	for i := range 3 {
		c.start(i, true)
	}
	w.remote = newRemote(t, c)
	join, key := c.net.Join, c.keys[3].Public()
	if !w.member {
		require.NoError(t, w.net.Close()) // nobody would read its replies
		join, key = c.net.JoinClient, w.key.Public()
	}
	link, err := join(key, transport.Config{Members: c.members, Handler: func(transport.Peer, []byte) {}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = link.Close() })
	c.submit(0, "before")
	time.Sleep(2 * time.Second)

	before := c.reps[1].Status().Checked
	verified := func() int {
		synctest.Wait()
		return int(c.reps[1].Status().Checked-before) / 256
	}
	sent := 0
	for range wasteFrames {
		if verified() == sent {
			sent++
			link.Send(c.keys[1].Public(), w.frame(t, uint64(sent)))
		}
		time.Sleep(time.Second / wasteFrames)
	}
	return verified()
}

// frame returns the copies of the request with that number.
func (w waster) frame(t *testing.T, number uint64) transport.Frame {
	r := message.Request{Client: w.key.Public(), Session: message.SessionID{Seq: 1, Pos: 99}, Number: number, Op: []byte("waste")}
	require.NoError(t, w.door.SignRequest(w.key, &r))
	data, err := wire.Append(nil, w.build(slices.Repeat([]message.Request{r}, 256)))
	require.NoError(t, err)
	return transport.Frame{Class: transport.Bulk, Data: data}
}

func asRequests(list []message.Request) message.Message { return &message.Requests{List: list} }

func withForgery(list []message.Request) message.Message {
	list[0].Op = []byte("forged")
	return asRequests(list)
}

func asBody(list []message.Request) message.Message {
	m := &message.Body{Header: message.Header{Seq: 1 << 30, PayloadKind: message.PayloadBatch}, Raw: message.AppendBatch(nil, list)}
	m.Header.SetPayload(m.Raw)
	return m
}

// A link gets its burst and a sixteenth of a processor for waste. A member's valid requests also get its credit (spec D6).
func TestWastePausesItsLink(t *testing.T) {
	longtest.Slow(t)
	for name, test := range map[string]struct {
		waster
		verified int
	}{
		"member forges":          {waster{member: true, build: withForgery}, 24},
		"member sends bodies":    {waster{member: true, build: asBody}, 24},
		"member without session": {waster{member: true, build: asRequests}, 87},
		"client forges":          {waster{build: withForgery}, 23},
		"client without session": {waster{build: asRequests}, 24},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
				require.InDelta(t, test.verified, test.flood(t, c), 1) // the reader may take one frame before the loop charges the last

				c.submit(1, "after")
				m := measure.OfReplica(c.reps[1])
				require.Equal(t, test.member, m.MemberWaste(3).Load() > 0)
				require.Equal(t, !test.member, m.ClientWaste.Load() > 0)
				require.Zero(t, m.MemberWaste(2).Load())
			})
		})
	}
}

// The users of a gateway decide how many of its requests the application rejects, so those must not pause it (spec D6).
func TestRejectionsPauseNobody(t *testing.T) {
	longtest.Slow(t)
	tune := func(cfg *pbft.Config) {
		cfg.Application = &guarded{admit: func(_ message.PublicKey, op []byte) error {
			if string(op) == "waste" {
				return errors.New("rejected")
			}
			return nil
		}}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		require.Equal(t, wasteFrames, waster{build: asRequests}.flood(t, c))
	})
}
