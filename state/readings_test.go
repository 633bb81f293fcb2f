package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// op returns an operation of a member, or of a stranger if there is no such member.
func (s *timed) op(member int, data []byte) pbft.Op {
	return pbft.Op{Client: memberKey(member), Data: data, Members: s.members}
}

// applied executes a block, and returns how many of its operations the application has got. Each of them uses the time.
func (s *timed) applied(ops ...pbft.Op) (n int) {
	s.next = func(tx *state.Tx) {
		tx.Now()
		n++
	}
	s.block.Seq++
	s.Execute(&pbft.Block{Seq: s.block.Seq, Ops: ops})
	return n
}

// A store that keeps its time fresh takes only the members' readings and requests. The application gets all other
// operations (spec X16, X19).
func TestOnlyReadingsAndRequestsAreTaken(t *testing.T) {
	s := newTimed(t)
	s.scripted = newScripted(t, state.Config{Migrate: func(tx *state.Tx) error { tx.RequireFreshNow(); return nil }})
	s.applied()
	s.pass(0)
	reading, request := s.clock().Op(), []byte(readings.Request)

	require.Zero(t, s.applied(s.op(0, request)))
	require.Equal(t, 3, s.pass(0), "the request makes the voters read their clocks")
	require.Zero(t, s.applied(s.op(0, reading)))
	require.Equal(t, 1, s.applied(s.op(0, []byte("bid"))))
	require.Equal(t, 2, s.applied(s.op(9, reading), s.op(9, request)))
	require.Equal(t, 1, s.applied(pbft.Op{Client: memberKey(0), Data: reading}), "a block without members")
}

// Any other store knows no requests, and a member cannot hide with one that an earlier operation has used the time.
func TestRequestNeedsAFreshTime(t *testing.T) {
	s := newTimed(t)
	applied := 0
	s.next = func(tx *state.Tx) {
		if applied == 0 {
			tx.Now()
		}
		applied++
	}

	s.Execute(&pbft.Block{Seq: 1, Ops: []pbft.Op{s.op(9, nil), s.op(0, []byte(readings.Request))}})

	require.Equal(t, 2, applied)
	require.NotNil(t, agendaOf(s.Store))
}

// All readings of a block count, and the state has those of voters alone. So an observer's reading does not count once it
// votes (spec X16).
func TestReadingsOfOneBlock(t *testing.T) {
	s := newTimed(t)
	s.setPowers(1, 1, 1, 1, 0)
	s.applied(s.op(9, nil))
	reading := s.clock().Op()

	s.applied(s.op(1, reading), s.op(2, reading), s.op(4, reading))

	agenda := agendaOf(s.Store)
	require.Equal(t, s.now.Add(-time.Second), readings.Time(agenda.Now))
	require.Zero(t, agenda.Of(memberKey(4)))
	const marksBytes, readingBytes = 3 * 8, 32 + 3*8
	require.Len(t, agenda.Bytes(), marksBytes+2*readingBytes)
}
