package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// inventedName returns the name of the invented client i.
func inventedName(i int) string {
	return string([]byte{'z', byte('a' + i/676), byte('a' + i/26%26), byte('a' + i%26)})
}

// invented returns the openings of n invented clients, from client first on.
func (w *world) invented(first, n int) (list []message.Request) {
	for i := range n {
		list = append(list, w.names.request(w, inventedName(first+i)))
	}
	return list
}

// operations returns the first n operations of a session.
func (w *world) operations(client string, seq message.Seq, n uint64) (list []message.Request) {
	for i := range n {
		list = append(list, w.operation(client, message.SessionID{Seq: seq}, i+1))
	}
	return list
}

func (s *script) forward(from, to int, list ...message.Request) {
	s.receive(from, to, &message.Requests{List: list})
}

// proposed returns the clients of the requests that replica 0 proposes in its next turn, in order.
func (s *script) proposed() (clients []string) {
	for _, o := range s.hosts[0].core.Output().Early {
		if b, ok := o.Msg.(*message.Body); ok {
			for i := range b.Payload.Requests {
				clients = append(clients, s.names.clients[b.Payload.Requests[i].Client])
			}
		}
	}
	return clients
}

// Spec T10: the primary rotates over sources first and clients second. A member that forwards for many keys gets one
// request per round, and so do the openings of all connections together. A clone has the same order.
func TestTurnsOverSources(t *testing.T) {
	s := play(t, "new n=4 interval=16 batch=12 window=1", "submit 0 a", "run", "submit 0 b", "run")
	s.forward(3, 0, append(s.operations("b", 2, 3), s.invented(0, 2)...)...)
	for i := range 20 {
		s.hosts[0].submit(inventedName(26 + i))
	}
	for i := range uint64(4) {
		s.operate(0, "a", message.SessionID{Seq: 1}, i+1)
	}
	s.hosts[0].core = s.hosts[0].core.Clone()
	require.Equal(t, []string{"b", "zaba", "a", "zaaa", "zabb", "a", "zaab", "zabc", "a", "b", "zabd", "a"}, s.proposed())
}

// A request that a faulty member forwards first does not stay behind that member's flood once its client, or a member
// with less pending, sends it too (spec T10). The faulty member cannot take it back.
func TestForwardedFirstIsNotStuck(t *testing.T) {
	for name, again := range map[string]func(*script, message.Request){
		"client": func(s *script, r message.Request) { s.operate(0, "a", r.Session, r.Number) },
		"member": func(s *script, r message.Request) { s.forward(1, 0, r) },
	} {
		s := play(t, "new n=4 interval=16 batch=2 window=1", "submit 0 a", "run")
		r := s.operation("a", message.SessionID{Seq: 1}, 1)
		s.forward(3, 0, append(s.invented(0, 20), r)...)
		again(s, r)
		s.forward(3, 0, r)
		require.Equal(t, []string{"zaaa", "a"}, s.proposed(), name)
	}
}

// Invented keys together get one share of what is admitted (spec T10). That also bounds how many of them are
// older than another client's request, and so when the progress timer of that request starts.
func TestInventedKeysHaveOneShare(t *testing.T) {
	s := play(t, "new n=4 interval=16", "submit 0 a", "run", "mute 1->*")
	s.forward(3, 1, s.invented(0, 1500)...)
	h := s.hosts[1]
	require.Equal(t, 16, h.core.Status().Pending, "forwarded openings")
	for i := range 1500 {
		h.submit(inventedName(16 + i))
	}
	require.Equal(t, 1024, h.core.Status().Pending)
	for i := range uint64(600) {
		s.operate(1, "a", message.SessionID{Seq: 1}, i+1)
	}
	require.Equal(t, 1024+342, h.core.Status().Pending, "the client gets a third of the limit")
}

// Spec T10, D1: a pool that is full, by requests or by bytes, evicts for a source until that source has an equal share.
func TestFullPoolMakesRoom(t *testing.T) {
	const size = 130 // of an opening; the operations here have one more byte
	for name, cfg := range map[string]core.Config{"requests": {PoolRequests: 20}, "bytes": {PoolBytes: 20*size + 1}} {
		cfg.Interval = 16
		s := &script{world: newWorld(cfg, 1, 1, 1, 1)}
		s.play(t, "submit 0 a", "run", "mute 1->*")
		h := s.hosts[1]
		for i := range 20 {
			h.submit(inventedName(i))
		}
		require.Empty(t, h.core.Output().Busy, name)
		for i := range uint64(15) {
			s.operate(1, "a", message.SessionID{Seq: 1}, i+1)
		}
		busy := map[message.RequestType]int{}
		for _, r := range h.core.Output().Busy {
			busy[r.Type]++
		}
		require.Equal(t, map[message.RequestType]int{message.RequestOpen: 10, message.RequestOperation: 5}, busy, name)
		f := h.core.Footprint()
		require.Equal(t, 20, f.Requests, name)
		require.NoError(t, f.Within(cfg, 4), name)
	}
}

// The oldest request, an overdue one and those of the replica itself are never evicted. A new source is admitted from
// the reserve instead (spec T10).
func TestWhatIsNeverEvicted(t *testing.T) {
	s := &script{world: newWorld(core.Config{Interval: 16, PoolRequests: 4}, 1, 1, 1, 1)}
	s.play(t, "submit 0 a", "run", "mute 1->*")
	list := s.invented(0, 4)
	s.forward(3, 1, list...)
	for i := 1; i < 4; i++ {
		s.receive(2, 1, &message.Requests{List: list[i : i+1], Overdue: true})
	}
	s.forward(3, 1, list...)
	s.operate(1, "a", message.SessionID{Seq: 1}, 1)
	require.Equal(t, 5, s.hosts[1].core.Footprint().Requests)

	s = &script{world: newWorld(core.Config{Interval: 16, PoolRequests: 4}, 1, 1, 1, 1)}
	key := s.hosts[1].signer
	own := func(r message.Request) {
		r.Client = key.Public()
		require.NoError(t, s.door.SignRequest(key, &r))
		s.forward(1, 1, r)
	}
	own(message.Request{Type: message.RequestOpen, Number: 1})
	s.play(t, "run", "mute 1->*")
	for i := range uint64(4) {
		own(message.Request{Session: message.SessionID{Seq: 1}, Number: i + 1})
	}
	s.hosts[1].submit("a")
	require.Empty(t, s.hosts[1].core.Output().Busy)
	require.Equal(t, 5, s.hosts[1].core.Footprint().Requests)
}

// Requests of sessions that are not open here yet have a small list. A member that fills it does not keep another
// source's request out (spec T10): replica 1 lags, and holds the operation until it has executed the opening.
func TestEarlyListIsShared(t *testing.T) {
	s := play(t, "new n=4 interval=16", "mute *->1", "submit 0 a", "run")
	s.forward(3, 1, s.operations("z", 9, 300)...)
	s.operate(1, "a", message.SessionID{Seq: 1}, 1)
	require.Equal(t, 256, s.hosts[1].core.Footprint().Early)
	s.play(t, "unmute", "run in=2s executed=2")
}

// The same holds for sessions whose opening is decided and not executed (spec T10).
func TestAheadListIsShared(t *testing.T) {
	s := play(t, "new n=4 interval=16 batch=2 window=1", "busy 0", "submit 0 a", "run", "submit 0 z", "run", "expect 0 decided=2! executed=0!")
	s.forward(3, 0, s.operations("z", 2, 300)...)
	s.operate(0, "a", message.SessionID{Seq: 1}, 1)
	require.Equal(t, 256, s.hosts[0].core.Footprint().Early)
	require.Equal(t, []string{"z", "a"}, s.proposed())
}

// Spec T9, T10: a primary drops all forwarded requests except the overdue ones, as it may under a flood. It proposes one
// of those in each half timeout, so it is not suspected.
func TestRationingPrimaryIsNotSuspected(t *testing.T) {
	s := play(t, "new n=4 interval=256 batch=16", "run in=1s")
	s.mute = append(s.mute, func(_, to int, m message.Message) bool {
		rs, ok := m.(*message.Requests)
		return ok && to == 0 && (!rs.Overdue || len(rs.List) > 1)
	})
	for i := range 2 {
		s.forward(3, 1+i, s.invented(40*i, 40)...)
	}
	s.play(t, "run in=1500ms", "expect all view=0! suspects=0!", "expect 1,2 pending=1", "run in=20s", "expect all view=0! suspects=0! pending=0!")
}

// A full small list is counted once, and not for each request that it refuses (spec T10, D2). Otherwise one frame of
// repeated requests would occupy the protocol loop for longer than a timeout. Each count allocates a map.
func TestRefusalsDoNotRecountASmallList(t *testing.T) {
	const keys, repeats = 16, 1000
	for name, opened := range map[string]bool{"early": false, "ahead": true} {
		s := play(t, "new n=4 interval=32", "busy 1")
		for i := range keys {
			if opened {
				s.play(t, "submit 0 "+inventedName(i), "run")
			}
		}
		for i := range keys {
			for n := range uint64(256 / keys) {
				s.operate(1, inventedName(i), message.SessionID{Seq: message.Seq(i + 1)}, n+1)
			}
		}
		h := s.hosts[1]
		require.Equal(t, 256, h.core.Footprint().Early, name)
		r := s.operation(inventedName(0), message.SessionID{Seq: 1}, 100)
		v, err := s.door.VerifyClient(r.Client, &message.Requests{List: slices.Repeat([]message.Request{r}, repeats)})
		require.NoError(t, err)
		require.Less(t, testing.AllocsPerRun(1, func() { h.core.Step(h.now, v) }), float64(repeats/10), name)
	}
}
