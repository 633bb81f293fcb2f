package tcp

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// Two members that dial each other at the same time have one link, and neither end ever replaces it: frames already
// sent on it would be lost.
func TestBothDial(t *testing.T) {
	for round, crossed := 0, 0; crossed < longtest.Pick(2, 10); round++ { // the dials cross in about one round of ten
		members := map[transport.Peer]string{}
		var configs [2]Config
		for i, key := range []ed25519.PrivateKey{friend, victim} {
			configs[i] = testConfig()
			configs[i].Key, configs[i].Listener, configs[i].Handler = key, listen(t), ignoreFrames
			configs[i].BackoffMin, configs[i].BackoffMax = time.Microsecond, time.Duration(round%10+1)*200*time.Microsecond
			members[transporttest.PeerOf(key)] = configs[i].Listener.Addr().String()
		}
		heard := make(chan string, 2)
		var ends [2]*Endpoint
		for _, i := range []int{1, 0} { // the end that dials second starts first
			configs[i].Members = members
			configs[i].Handler = func(_ transport.Peer, data []byte) { heard <- fmt.Sprint(i, string(data)) }
			e, err := New(configs[i])
			require.NoError(t, err)
			ends[i] = e
		}
		for i, e := range ends {
			to := ends[1-i].self
			require.True(t, assertEventually(func() bool { return e.Send(to, transport.Frame{Data: []byte("x")}) }), "linked")
		}
		for range ends {
			select {
			case <-heard:
			case <-time.After(waitMax):
				require.Fail(t, "a frame is lost", "round %d\n%+v\n%+v", round, ends[0].Links(), ends[1].Links())
			}
		}
		for _, e := range ends {
			l := e.Links()[0]
			require.EqualValues(t, 1, l.Ups, "round %d", round)
			require.Equal(t, members[l.Peer], l.Dialled, "whichever end dialled")
			crossed += int(e.Refused()[transport.ReasonDirection])
		}
		for _, e := range ends {
			require.NoError(t, e.Close())
		}
	}
}

// A link comes up, also after it was cut, if only one end can dial the other, whichever key is smaller and whether or
// not the other end has it as a member.
func TestOneCanDial(t *testing.T) {
	longtest.Slow(t)
	keys := transporttest.Keys(2)
	for _, dials := range []int{0, 1} {
		for _, known := range []bool{true, false} {
			f := newFabric(false)(t).(*fabric)
			near, far := transporttest.PeerOf(keys[dials]), transporttest.PeerOf(keys[1-dials])
			f.relay(far, near).cut(true) // a firewall before the near end
			heard := make(chan transport.Peer, 4)
			join := func(key ed25519.PrivateKey, members ...transport.Peer) transport.Endpoint {
				e := f.Join(t, transporttest.Spec{Key: key, Members: members, Config: transport.Config{
					Handler: func(from transport.Peer, _ []byte) { heard <- from },
				}})
				t.Cleanup(func() { _ = e.Close() })
				return e
			}
			a := join(keys[dials], far)
			b := join(keys[1-dials])
			if known {
				f.SetMembers(t, b, far, []transport.Peer{near})
			}
			for range 2 {
				require.True(t, assertEventually(func() bool { return a.Send(far, transport.Frame{Data: []byte("x")}) }), "linked")
				require.Equal(t, near, <-heard)
				require.True(t, b.Send(near, transport.Frame{Data: []byte("x")}), "both ways")
				require.Equal(t, far, <-heard)
				f.relay(near, far).cut(true)
				require.True(t, assertEventually(func() bool { return !a.Links()[0].Connected }), "falls")
				f.relay(near, far).cut(false)
			}
		}
	}
}

// A refused dialler learns the reason, and parseClose accepts no other headers.
func TestRefusedIsToldWhy(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.Admit = func(transport.Peer) bool { return false } })
	client := testConfig()
	client.Key, client.Handler = attacker, ignoreFrames
	client.Members = map[transport.Peer]string{s.victim.self: s.victim.Addr().String()}
	e := s.start(client)
	s.eventually(func() bool { return errors.Is(e.Links()[0].LastErr, transport.ReasonRefused) }, "refused")
	require.ErrorIs(t, e.Links()[0].LastErr, transport.ReasonNotAdmitted)

	for last := range uint32(256) {
		require.NoError(t, parseClose(last), "a small frame")
		require.NoError(t, parseClose(bulkBit|last), "a small frame")
		if refused, ok := errors.AsType[*transport.RefusedError](parseClose(closeBits | last)); ok {
			require.Equal(t, header(true, int(closeBits&^bulkBit|last)), closeFrame(refused.Reason))
			require.NotContains(t, refused.Error(), "unknown")
		}
	}
}

// Of two processes that share a key, the one whose link is replaced learns the reason.
func TestReplacedIsToldWhy(t *testing.T) {
	s := newFixture(t, nil)
	twin := testConfig()
	twin.Key, twin.Handler = attacker, ignoreFrames
	twin.Members = map[transport.Peer]string{s.victim.self: s.victim.Addr().String()}
	first := s.start(twin)
	s.eventually(func() bool { return first.Links()[0].Connected }, "linked")
	s.start(twin)
	s.eventually(func() bool { return errors.Is(first.Links()[0].LastErr, transport.ReasonReplaced) }, "told")
	s.eventually(func() bool { return s.victim.Refused()[transport.ReasonReplaced] > 0 }, "counted")
}
