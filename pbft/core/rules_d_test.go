package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/ranges"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec D1: a faulty peer claims to be ahead and answers each pull with another chain that no signature covers. The
// number of stored blocks stays bounded.
func TestHeadersInAnswersAreBounded(t *testing.T) {
	s := play(t, "new n=4 interval=4 byz=3", "submit 0 z", "run", "mute 3->*", "mute *->3")
	h := s.hosts[0]
	for i := range 100 {
		s.play(t, "byz 3 STATUS decided=1000000 to=0", "deliver 3->0", "turn 0", "sync 0", "tick 0", "turn 0", "sync 0")
		answer := &message.Blocks{From: s.at("z")}
		for _, m := range s.forgeChain("z", 0, 7, i) {
			answer.Blocks = append(answer.Blocks, message.BlockData{Header: m.Header, Raw: m.Raw})
		}
		s.transmit(3, 0, answer)
		s.play(t, "deliver 3->0")
		require.LessOrEqual(t, h.core.Footprint().Blocks, 4*4+8+8)
	}
	require.Greater(t, h.core.Status().Stats.Fetches, uint64(20), "nothing was pulled")
}

// Spec D1, V5: in view after view, a faulty primary signs headers and never sends their bodies. The number of stored
// blocks stays bounded.
func TestHeadersOfFailedViewsAreBounded(t *testing.T) {
	s := play(t, "new n=4 interval=4 byz=1,2,3", "crash 1", "crash 2", "crash 3")
	h := s.hosts[0]
	for v := 1; v < 40; v++ {
		for i := 1; i < 4; i++ {
			s.play(t, fmt.Sprintf("byz %d VIEW-CHANGE view=%d", i, v))
		}
		if v%4 == 0 {
			s.play(t, "run")
			continue
		}
		s.play(t, fmt.Sprintf("byz %d NEW-VIEW view=%d from=1,2,3", v%4, v), "run")
		require.EqualValues(t, v, h.core.Status().View)
		chain := s.forgeChain("root", message.View(v), 8, v)
		for _, b := range chain {
			s.transmit(v%4, 0, &message.PrePrepare{Parent: b.Parent, Header: b.Header})
		}
		last := chain[len(chain)-1]
		s.play(t, fmt.Sprintf("byz %d PREPARE view=%d at=%s", v%4, v, s.digest(last.Parent.Extend(last.Header.Digest()))), "run")
		require.LessOrEqual(t, h.core.Footprint().Blocks, 2*4+4*4)
	}
}

// Spec D1, N8: a faulty peer sends hundreds of votes. Newer ones replace older ones, so memory does not grow, and its
// later vote on the local chain still counts.
func TestVotesGiveWayInPlace(t *testing.T) {
	s := play(t, "new n=4 interval=8 byz=3", "crash 3", "mute 2->*", "submit 0 a b", "run", "expect 0,1 decided=0!")
	before := s.hosts[0].core.Footprint()
	for view := range message.View(20) {
		for seq := range message.Seq(20) {
			for _, m := range []message.Signed{
				&message.Prepare{View: view, Seq: seq, Chain: message.Digest{byte(view), byte(seq)}},
				&message.Commit{View: view, Seq: seq, Chain: message.Digest{byte(view), byte(seq)}},
			} {
				_, err := s.door.Sign(s.hosts[3].signer, 3, m)
				require.NoError(t, err)
				s.transmit(3, 0, m)
			}
		}
	}
	s.play(t, "deliver 3->0")
	before.Votes += 4 // of each kind one off the chain, and one of a later view
	require.Equal(t, before, s.hosts[0].core.Footprint())
	s.play(t, "byz 3 PREPARE at=b", "byz 3 COMMIT at=b", "run", "expect 0,1 decided=2")
}

// Spec D1: the pool enforces its limits on bytes and on requests per client.
func TestPoolIsBounded(t *testing.T) {
	w := newWorld(core.Config{Interval: 4, PoolBytes: 600, ClientRequests: 3}, 1, 1, 1, 1)
	h := w.hosts[1]
	for i := range 10 {
		h.submit(fmt.Sprintf("%c", 'a'+i))
	}
	require.LessOrEqual(t, h.core.Footprint().RequestBytes, 600+130, "a source may exceed its share by one request")
	require.Equal(t, 5, h.core.Footprint().Requests)

	s := play(t, "new n=4 interval=16 requests=3", "submit 0 a", "run", "crash 0")
	for i := range 9 {
		s.operate(1, "a", message.SessionID{Seq: 1}, uint64(i+1))
	}
	require.Equal(t, 3, s.hosts[1].core.Footprint().Requests)
}

// Spec T10, D1: requests of a session whose opening this replica has not decided wait in a list of at most 256.
func TestEarlyRequestsAreBounded(t *testing.T) {
	s := play(t, "new n=4 interval=16", "mute 0->3", "mute 1,2->3", "submit 0 a", "run")
	for i := range 400 {
		s.operate(3, "a", message.SessionID{Seq: 1}, uint64(i+1))
	}
	require.Equal(t, 256, s.hosts[3].core.Footprint().Early)
	s.play(t, "unmute", "run in=2s who=3 executed=2")
	require.Zero(t, s.hosts[3].core.Footprint().Early, "they came to be what they are")
}

// Spec D1, N3: a certificate with more than 4K links is refused.
func TestLinksAreBounded(t *testing.T) {
	s := play(t, "new n=4 interval=2 byz=3", "submit 0 a b", "run", "run in=100ms", "submit 0 c d", "run", "run in=100ms", "submit 0 e f", "run",
		"run in=100ms", "submit 0 g h", "run", "run in=100ms", "submit 0 i j", "run", "expect all decided=10")
	require.NoError(t, s.door.PrepareCert(s.cutPrepareCert(0, 0, s.at("b"), []int{0, 1, 2})), "eight")
	require.ErrorIs(t, s.door.PrepareCert(s.cutPrepareCert(0, 0, s.at("a"), []int{0, 1, 2})), message.ErrCert, "nine")
}

// Spec N9, D2: a peer that floods a replica with pulls gets one answer per turn from memory, and at most ranges.Most in total.
func TestAnswersPerTurn(t *testing.T) {
	s := play(t, "new n=4 interval=4 byz=3", "submit 0 a b c d e f", "run", "run in=1s", "expect 0,1,2 stable=4!", "crash 3", "drop *->*", "run")
	h := s.hosts[0]
	most := ranges.Most(4)
	for _, c := range []struct {
		from    []message.Point
		answers int
	}{{[]message.Point{s.at("d")}, 1}, {[]message.Point{s.root}, most}, {[]message.Point{s.root, s.at("d")}, most}} {
		h.sent = nil
		before := h.core.Status().Stats.Drops[core.DropServed]
		for i := range 50 {
			v, err := s.door.Verify(3, &message.Fetch{From: c.from[i%len(c.from)], Want: s.at("f"), Bodies: true})
			require.NoError(t, err)
			h.core.Step(h.now, v)
		}
		s.play(t, "run")
		answers := h.sentKind(message.KindBlocks)
		require.Len(t, answers, c.answers)
		require.EqualValues(t, 50-c.answers, h.core.Status().Stats.Drops[core.DropServed]-before)
		built := slices.ContainsFunc(answers, func(m message.Message) bool { return m.(*message.Blocks).From == s.at("d") })
		require.Equal(t, slices.Contains(c.from, s.at("d")), built, "one that the log has not")
	}
}

// Spec N9: a pull may name any seq as the end of its range.
func TestPullsToAnyEnd(t *testing.T) {
	s := play(t, "new n=4 interval=4 byz=3", "submit 0 a b c d e f", "run", "run in=1s", "expect 0 stable=4!", "crash 3")
	h := s.hosts[0]
	for end, blocks := range map[message.Seq]int{0: 2, 1: 2, 5: 1, 6: 2, 1 << 63: 2, 1<<64 - 1: 2} {
		h.sent = nil
		v, err := s.door.Verify(3, &message.Fetch{From: s.at("d"), Want: message.Point{Seq: end}, Bodies: true})
		require.NoError(t, err)
		h.core.Step(h.now, v)
		s.play(t, "run")
		require.Len(t, h.sentKind(message.KindBlocks)[0].(*message.Blocks).Blocks, blocks, end)
	}
}

// Spec D2, S1: a faulty peer claims to be in a later view. That does not keep a replica from asking another peer for
// its NEW-VIEW.
func TestEachPeerIsAskedForItsView(t *testing.T) {
	s := play(t, "new n=4 byz=3", "run in=100ms")
	s.receive(3, 2, &message.Status{Entered: 99, Target: 99})
	s.receive(1, 2, &message.Status{Entered: 1, Target: 1})
	s.play(t, "turn 2", "sync 2")
	require.Equal(t, 1, s.hosts[2].asked(3, message.KindFetchView))
	require.Equal(t, 1, s.hosts[2].asked(1, message.KindFetchView))
}

// Spec D2: a peer that asks for the NEW-VIEW many times gets it once per turn.
func TestOneNewViewForManyQuestions(t *testing.T) {
	s := play(t, "new n=4 byz=3", "mute 0->*", "submit 1 a", "run in=2s who=1,2 view=1")
	before := s.hosts[1].asked(3, message.KindNewView)
	for range 100 {
		s.receive(3, 1, &message.FetchView{View: 1})
	}
	s.play(t, "turn 1", "sync 1")
	require.Equal(t, before+1, s.hosts[1].asked(3, message.KindNewView))
}
