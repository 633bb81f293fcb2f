package tcp

import (
	"bytes"
	"io"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// refusing returns a victim that admits no client, and answers each turn of an introduction with size bytes. The
// channel is signalled when the member that it does not know has taken a turn.
func refusing(t *testing.T, size int, edit func(*Config)) (*fixture, <-chan struct{}) {
	s := newFixture(t, func(c *Config) {
		c.Admit = func(transport.Peer) bool { return false }
		edit(c)
	})
	introduced := make(chan struct{}, 1)
	s.victim.SetIntroducer(func(peer transport.Peer, received []byte) []byte {
		if peer == transporttest.PeerOf(larger) {
			if received != nil {
				links.Signal(introduced).Raise()
			}
			return []byte("short")
		}
		return make([]byte, size)
	})
	return s, introduced
}

// Strangers stall in their introductions, or never read the replies. That occupies no processor and no more connections
// than a stalled handshake, and a member that the victim does not know still gets its turn (spec G11).
func TestStrangersCannotCrowdOutAnIntroduction(t *testing.T) {
	const pendingMax = 4
	for name, size := range map[string]int{"silent": 1, "deaf": 8 << 20} {
		t.Run(name, func(t *testing.T) {
			s, introduced := refusing(t, size, func(c *Config) { c.PendingMax, c.HandshakeTimeout = pendingMax, time.Hour })
			lane := s.victim.clientLane
			for range pendingMax {
				s.connectClient()
				s.eventually(func() bool { return len(lane.permits) == 0 }, "the strangers hold no permit")
			}
			lane.active.mu.Lock()
			for _, a := range lane.active.conns {
				a.since = a.since.Add(-time.Hour / 3) // their protection has ended, but not their deadline
			}
			held := len(lane.active.conns)
			lane.active.mu.Unlock()
			require.Equal(t, pendingMax, held)

			cfg := testConfig()
			cfg.Key, cfg.Listener, cfg.Handler = larger, listen(t), func(transport.Peer, []byte) {}
			cfg.Members = map[transport.Peer]string{s.victim.self: s.victim.Addr().String()}
			s.start(cfg).SetIntroducer(func(transport.Peer, []byte) []byte { return []byte("certificate") })

			s.eventually(func() bool { return len(introduced) > 0 }, "the unknown member is heard")
			s.requireServing()
		})
	}
}

// An introduction ends with the deadline of its handshake.
func TestIntroductionTimesOut(t *testing.T) {
	s, _ := refusing(t, 1, func(c *Config) { c.HandshakeTimeout = time.Second })
	s.requireClosed(s.connectClient())
	s.requireRefused(transport.ReasonNotAdmitted, 1)
}

// turnOf returns a turn of an introduction as it is on the wire.
func turnOf(text string) []byte { return append(header(false, len(text)), text...) }

// Only a complete turn of a permitted length counts (spec G11).
func TestInvalidTurns(t *testing.T) {
	const most = 256
	longest := turnOf(string(make([]byte, most)))
	require.Len(t, readTurn(bytes.NewReader(longest), most), most)

	for name, r := range map[string]io.Reader{
		"empty":                bytes.NewReader(turnOf("")),
		"too long":             bytes.NewReader(turnOf(string(make([]byte, most+1)))),
		"cut off":              bytes.NewReader(longest[:most]),
		"error in the header":  iotest.TimeoutReader(io.MultiReader(bytes.NewReader(longest[:3]), bytes.NewReader(longest[3:]))),
		"error after the data": iotest.DataErrReader(io.MultiReader(bytes.NewReader(longest), iotest.ErrReader(io.ErrClosedPipe))),
	} {
		require.Nil(t, readTurn(r, most), name)
	}
}

// The end that refuses begins an introduction. It ends as soon as either end has no turn, or a write fails (spec G11).
func TestEndOfAnIntroduction(t *testing.T) {
	replies := map[string]string{"": "who?", "a member": "prove it"}
	for name, row := range map[string]struct {
		conn    *scriptedConn
		heard   []string
		written []byte
	}{
		"the peer hangs up":     {scripted(turnOf("a member")), []string{"", "a member"}, append(turnOf("who?"), turnOf("prove it")...)},
		"this end has no reply": {scripted(turnOf("nobody"), turnOf("a member")), []string{"", "nobody"}, turnOf("who?")},
		"a write fails":         {&scriptedConn{input: [][]byte{turnOf("a member")}, failAt: 1}, []string{""}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := plainVictim(t)
			var heard []string
			e.SetIntroducer(func(_ transport.Peer, received []byte) []byte {
				heard = append(heard, string(received))
				return []byte(replies[string(received)])
			})

			e.introduce(newSocket(row.conn), transporttest.PeerOf(larger), transport.ReasonNotAdmitted, true)

			require.Equal(t, row.heard, heard, name)
			require.Equal(t, row.written, row.conn.written, name)
		})
	}
}
