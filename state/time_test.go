package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// timed is a store with members whose clocks have an error of one second (spec X16). Member 0 submits only the readings
// that a test gives it.
type timed struct {
	*scripted

	t        *testing.T
	members  *message.Members
	now      time.Time
	expired  []string
	onExpire func(tx *state.Tx, name string) error
}

func newTimed(t *testing.T) *timed {
	s := &timed{t: t, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	s.onExpire = func(*state.Tx, string) error { return nil }
	s.scripted = newScripted(t, state.Config{Expire: func(tx *state.Tx, name string) error {
		s.expired = append(s.expired, name)
		return s.onExpire(tx, name)
	}})
	s.setPowers(1, 1, 1, 1)
	return s
}

func memberKey(i int) message.PublicKey { return message.PublicKey{byte(i + 1)} }

func (s *timed) setPowers(powers ...uint64) {
	var list []message.Member
	for i, power := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: memberKey(i), Power: power})
	}
	var err error
	s.members, err = message.NewMembers(1, list)
	require.NoError(s.t, err)
}

func (s *timed) must(f func(*state.Tx)) { require.NoError(s.t, s.do(f)) }

func agendaOf(s *state.Store) *readings.Agenda {
	store, _ := extension.As[extension.Store](s)
	return store.Agenda()
}

func (s *timed) clock() *readings.Reading {
	return &readings.Reading{Earliest: readings.Nanos(s.now.Add(-time.Second)), Latest: readings.Nanos(s.now.Add(time.Second))}
}

func (s *timed) due(member int) []byte {
	return agendaOf(s.Store).Due(memberKey(member), s.members, s.clock())
}

// submit executes a block with an operation of a member, unless that is nil.
func (s *timed) submit(member int, op []byte) {
	if op != nil {
		s.block.Seq++
		s.Execute(&pbft.Block{Seq: s.block.Seq, Ops: []pbft.Op{{Client: memberKey(member), Data: op, Members: s.members}}})
	}
}

// pass lets time pass, and then has the correct voters submit readings until none is due. It returns their number.
func (s *timed) pass(d time.Duration) int {
	s.now = s.now.Add(d)
	first := s.block.Seq
	for before := message.Seq(0); before != s.block.Seq; {
		before = s.block.Seq
		require.Less(s.t, int(before-first), 1000, "the readings do not end")
		for i := 1; i < s.members.Len(); i++ {
			if s.members.At(i).Power > 0 {
				s.submit(i, s.due(i))
			}
		}
	}
	return int(s.block.Seq - first)
}

func TestHoldAfterAnIdleHour(t *testing.T) {
	s := newTimed(t)
	s.must(func(tx *state.Tx) { tx.Now() })
	require.Equal(t, 3, s.pass(0))
	require.Zero(t, s.pass(time.Hour), "an idle cluster stays idle")

	s.must(func(tx *state.Tx) {
		require.Equal(t, s.now.Add(-time.Hour-time.Second), tx.Now())
		tx.SetDeadlineAfter("hold", 10*time.Minute)
	})
	s.pass(0)

	require.Zero(t, s.pass(10*time.Minute+time.Second))
	require.Empty(t, s.expired)
	s.pass(time.Second)
	require.Equal(t, []string{"hold"}, s.expired)
	require.Zero(t, s.pass(time.Hour))
}

// A faulty primary reports any times and blocks, and delays the correct readings.
func TestFaultyMemberMovesNoDeadline(t *testing.T) {
	longtest.Slow(t)
	for seed := range uint64(20) {
		s, random := newTimed(t), rand.New(rand.NewPCG(seed, 0))
		ends := map[string]time.Time{}
		s.onExpire = func(_ *state.Tx, name string) error {
			require.Contains(t, ends, name, "seed %d", seed)
			require.False(t, s.now.Before(ends[name]), "seed %d: a deadline is early", seed)
			delete(ends, name)
			return nil
		}
		lie := func() uint64 { return []uint64{1, readings.Nanos(s.now), math.MaxUint64}[random.IntN(3)] }
		var delayed [4][]byte
		for i := range 100 {
			name, member := strconv.Itoa(i), 1+random.IntN(3)
			ends[name] = s.now.Add(time.Minute)
			s.must(func(tx *state.Tx) { tx.SetDeadlineAfter(name, time.Minute) })
			s.submit(0, readings.Reading{Earliest: lie(), Latest: lie(), Block: message.Seq(lie())}.Op())
			s.submit(member, delayed[member])
			delayed[member] = s.due(member)
			s.now = s.now.Add(time.Duration(random.IntN(2)*random.IntN(30)) * time.Second)
		}

		s.pass(0)
		s.pass(time.Minute + 2*time.Second)

		require.Empty(t, ends, "seed %d", seed)
	}
}

func TestDeadlinesRunOnceAndInOrder(t *testing.T) {
	s := newTimed(t)
	soon := s.now.Add(time.Minute)
	s.must(func(tx *state.Tx) {
		tx.SetDeadline("moved", soon)
		tx.SetDeadline("z", soon)
		tx.SetDeadline("a", soon)
		tx.SetDeadlineAfter("canceled", 0)
		tx.SetDeadlineAfter("negative", -time.Hour)
		tx.SetDeadlineAfter("longest", math.MaxInt64)
		tx.SetDeadline("latest", soon.AddDate(9000, 0, 0))
		tx.SetDeadline("moved", soon.Add(time.Second))
		tx.CancelDeadline("canceled")
	})
	require.Error(t, s.do(func(tx *state.Tx) {
		tx.CancelDeadline("a")
		tx.SetDeadline("refused", soon)
		tx.SetDeadline(strings.Repeat("n", state.KeyMax+1), soon)
	}))
	var snapshot bytes.Buffer
	require.NoError(t, s.Snapshot(&snapshot))

	restored := newTimed(t)
	require.NoError(t, restored.Restore(&snapshot))
	restored.block.Seq = s.block.Seq
	restored.pass(0)
	restored.pass(time.Hour)

	require.Equal(t, []string{"negative", "z", "a", "moved"}, restored.expired)
}

func TestFailedDeadlineIsUsedUp(t *testing.T) {
	s := newTimed(t)
	s.onExpire = func(tx *state.Tx, name string) error {
		tx.Set(name, nil)
		return errors.New("failed")
	}

	s.must(func(tx *state.Tx) { tx.SetDeadline("d", time.Time{}) })
	s.pass(time.Hour)

	require.Len(t, s.expired, 1)
	s.must(func(tx *state.Tx) { require.Nil(t, tx.Get("d")) })
}

// The counts decide outcomes, so a change would make replicas diverge.
func TestDeadlinesHaveAnAllowance(t *testing.T) {
	s := newTimed(t)
	s.must(func(tx *state.Tx) {
		for i := range 5000 {
			tx.SetDeadline(fmt.Sprintf("%0128d", i), s.now.Add(time.Minute)) // 512 bytes
		}
	})
	s.now = s.now.Add(time.Hour)

	s.submit(1, s.due(1))
	s.submit(2, s.due(2))
	require.Len(t, s.expired, 512)

	s.must(func(tx *state.Tx) { tx.Set("", make([]byte, 100*512-128)) })
	require.Len(t, s.expired, 2*512+100)

	s.pass(0)
	require.Len(t, s.expired, 5000)
	require.IsIncreasing(t, s.expired)
}

func TestEndlessJobStarvesNobody(t *testing.T) {
	s := newTimed(t)
	s.onExpire = func(tx *state.Tx, name string) error {
		if name == "job" {
			tx.SetDeadline("job", time.Time{})
		}
		return nil
	}
	s.must(func(tx *state.Tx) {
		tx.SetDeadline("job", time.Time{})
		tx.SetDeadline("other", s.now)
	})
	s.now = s.now.Add(time.Minute)

	s.submit(1, agendaOf(s.Store).Due(memberKey(1), s.members, nil)) // a job needs no clock
	s.submit(1, s.due(1))
	s.submit(2, s.due(2))

	require.Equal(t, []string{"job", "job", "job", "job", "other"}, s.expired)
}

func TestOnlyCurrentVotersMoveTheTime(t *testing.T) {
	s := newTimed(t)
	s.setPowers(1, 1, 1, 1, 1, 1, 1, 0)
	s.must(func(tx *state.Tx) { tx.SetDeadline("d", s.now) })
	s.now = s.now.Add(time.Minute)
	applied := 0
	s.next = func(*state.Tx) { applied++ }

	for _, sender := range []int{1, 2, 7, 8} {
		s.submit(sender, s.due(sender))
	}
	require.Empty(t, s.expired)
	require.Equal(t, 1, applied, "a stranger's reading is an ordinary operation")
	require.Nil(t, s.due(1))

	s.setPowers(1, 1, 1, 1)
	s.submit(1, s.due(1))
	require.Len(t, s.expired, 1)
}

func TestFalseReadingIsCorrected(t *testing.T) {
	s := newTimed(t)
	s.must(func(tx *state.Tx) { tx.Now() })
	s.pass(0)
	for _, r := range []readings.Reading{{Earliest: readings.Latest, Block: 1}, {Block: 1000}} {
		s.submit(1, r.Op())
		require.Equal(t, 1, s.pass(0))
	}
}

func TestStoreWithoutTimeKnowsNoReadings(t *testing.T) {
	s := newTimed(t)
	applied := 0
	s.must(func(tx *state.Tx) {
		tx.CancelDeadline("absent")
		applied++
	})
	before := s.Digest()

	s.submit(1, s.clock().Op())

	require.Equal(t, 2, applied)
	require.Equal(t, before, s.Digest())
	require.Nil(t, agendaOf(s.Store))
}

func TestDeadlineNeedsExpire(t *testing.T) {
	err := newScripted(t, state.Config{}).do(func(tx *state.Tx) { tx.SetDeadlineAfter("d", 0) })

	require.EqualError(t, err, "state: a deadline needs Config.Expire")
}

func TestManyDurationsStartInAnIdleCluster(t *testing.T) {
	s := newTimed(t)
	s.must(func(tx *state.Tx) {
		for i := range 2000 {
			tx.SetDeadlineAfter(strconv.Itoa(i), time.Hour)
		}
	})

	s.pass(0)

	s.must(func(tx *state.Tx) {
		at, _ := tx.Deadline("1999")
		require.Equal(t, s.now.Add(time.Hour+time.Second), at)
	})
}

func TestTimeNeverGoesBack(t *testing.T) {
	s := newTimed(t)
	s.must(func(tx *state.Tx) { tx.Now() })
	s.submit(0, s.due(0))
	s.submit(1, s.due(1))

	s.submit(0, readings.Reading{Earliest: 1}.Op())

	s.must(func(tx *state.Tx) { require.Equal(t, s.now.Add(-time.Second), tx.Now()) })
}

func TestDurationsKeepUpWithAGreedyClient(t *testing.T) {
	s := newTimed(t)
	for round := range 3 {
		s.must(func(tx *state.Tx) {
			for i := range 200 {
				tx.SetDeadlineAfter(fmt.Sprintf("%d/%04000d", round, i), time.Hour)
			}
		})
		require.GreaterOrEqual(t, agendaOf(s.Store).Unstarted, uint64(s.block.Seq))
		for _, member := range []int{1, 2, 3} {
			s.submit(member, s.due(member))
		}
	}
}

// A release that only logs the time must not diverge.
func TestFurtherCallsOfNowChangeNothing(t *testing.T) {
	s := newTimed(t)
	s.must(func(tx *state.Tx) { tx.Now() })
	s.pass(0)
	before := s.Digest()

	s.must(func(tx *state.Tx) { tx.Now() })

	require.Equal(t, before, s.Digest())
	require.NotNil(t, s.due(1))
}
