package engine

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// round has the longest wait of each turn in milliseconds, or skipped if the replica jumps over that view.
type round []clock.Duration

const skipped = -1

// rotation feeds turns to the meter of replica 0.
type rotation struct {
	meter

	members  *message.Members
	now      clock.Instant
	status   core.Status
	absent   []message.ReplicaID // their views never begin
	executes message.Seq         // blocks in each tenth of a wait; one is decided meanwhile
}

func newRotation(t *testing.T, powers ...uint64) *rotation {
	var list []message.Member
	for i, power := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i + 1)}, Power: power})
	}
	members, err := message.NewMembers(1, list) // epoch 0 has no observers
	require.NoError(t, err)
	m := meter{Replica: new(measure.Replica), history: waitHistory{floor: 500 * clock.Millisecond}}
	return &rotation{meter: m, members: members, now: clock.At(1), executes: 1}
}

func (r *rotation) publish() {
	r.status.Primary = r.members.Primary(r.status.Target)
	if !slices.Contains(r.absent, r.status.Primary) {
		r.status.View = r.status.Target
	}
	r.onTurn(r.now, r.members, &r.status)
}

func (r *rotation) run(rounds ...round) *message.Waits {
	for _, wait := range slices.Concat(rounds...) {
		if wait != skipped {
			r.lead(wait * clock.Millisecond)
		}
		r.status.Target++
	}
	r.publish()
	return r.Waits.Load()
}

func (r *rotation) lead(wait clock.Duration) {
	r.publish()
	for range 10 {
		r.now = r.now.Add(wait / 10)
		r.status.Waited += wait / 10
		r.status.Decided.Seq++
		r.status.Applied += r.executes
		r.publish()
	}
	r.status.Waited = 0
}

func thrice(r round) []round { return []round{r, r, r} }

// Spec S7.
func TestWhichPrimariesAreSlow(t *testing.T) {
	type waits = map[message.ReplicaID]uint32
	good, bad, without := round{50, 50, 50, 50}, round{50, 50, 1500, 50}, round{50, 50, skipped, 50}
	for name, tc := range map[string]struct {
		rounds []round
		want   waits
	}{
		"in three turns":                 {thrice(bad), waits{2: 1500}},
		"in two turns":                   {[]round{bad, good, bad}, nil},
		"in three of five turns":         {[]round{bad, good, bad, good, bad}, waits{2: 1500}},
		"in three of six turns":          {[]round{bad, good, bad, good, good, bad}, nil},
		"the third worst turn counts":    {[]round{{50, 50, 9000, 50}, bad, {50, 50, 600, 50}, {50, 50, 700, 50}}, waits{2: 700}},
		"it no longer leads":             {append(thrice(bad), thrice(without)...), nil},
		"it times out":                   {thrice(round{1, 1, 490, 1}), waits{2: 490}},
		"well within a timeout":          {thrice(round{1, 1, 399, 1}), nil},
		"below the factor":               {thrice(round{501, 501, 1500, 501}), nil},
		"others have had such turns":     {append(thrice(bad), round{900, 50, 50, 900}), nil},
		"one member is very fast":        {thrice(round{900, 0, 1500, 900}), nil},
		"too few others have led":        {thrice(round{skipped, 50, 1500, skipped}), nil},
		"it slows its successor too":     {thrice(round{50, 50, 1500, 9000}), waits{2: 1500, 3: 9000}},
		"so do two of seven":             {thrice(round{50, 50, 900, 900, 900, 900, 50}), waits{2: 900, 3: 900, 4: 900, 5: 900}},
		"this replica and its successor": {slices.Repeat([]round{{1500, 1500, 50, 50}}, 4), nil},
		"its successor after a skip":     {thrice(round{50, skipped, 1500, 50}), nil},
	} {
		r := newRotation(t, slices.Repeat([]uint64{1}, len(tc.rounds[0]))...)

		got := r.run(tc.rounds...)

		for _, m := range r.members.List() {
			wait, _ := got.Under(m.ID)
			assert.Equal(t, tc.want[m.ID], wait, "%s: replica %d", name, m.ID)
		}
	}
}

func TestUsualWaitIsCountedByPower(t *testing.T) {
	r := newRotation(t, 1, 2, 1, 3)

	got := r.run(thrice(round{10, 20, 1500, 300})...)

	require.EqualValues(t, 20, got.UsualMillis)
}

// Members that are down or avoided have short turns, which say nothing about the usual wait.
func TestViewThatNeverBeganSetsNoStandard(t *testing.T) {
	r := newRotation(t, 1, 1, 1, 1, 1, 1, 1)
	r.absent = []message.ReplicaID{3, 4, 5, 6}

	got := r.run(thrice(round{900, 900, 900, 10, 10, 10, 5000})...)

	require.Equal(t, &message.Waits{UsualMillis: 900, Slow: []message.SlowPrimary{{Replica: 6, WaitMillis: 5000}}}, got)
}

func TestStalledExecutorBlamesNoPrimary(t *testing.T) {
	stalled := newRotation(t, 1, 1, 1, 1)
	stalled.executes = 0
	busy := newRotation(t, 1, 1, 1, 1)
	busy.status.Decided.Seq = 5
	rounds := thrice(round{50, 50, 1500, 50})

	assert.Nil(t, stalled.run(rounds...))
	assert.NotNil(t, busy.run(rounds...), "it is always behind, but makes progress")
}

// A pause of the executor excuses a wait that is at most twice as long. An idle executor has not paused (spec S7).
func TestPauseExcusesAWait(t *testing.T) {
	const wait = 2 * clock.Second
	for pause, excused := range map[clock.Duration]bool{0: false, wait/2 - 1: false, wait / 2: true} {
		r := newRotation(t, 1, 1, 1, 1)
		r.run(round{50, 50})
		r.status.Decided.Seq += 2
		r.publish()
		r.now = r.now.Add(pause)
		for range 2 {
			r.status.Applied++
			r.publish()
		}
		r.now = r.now.Add(wait - pause)
		r.status.Waited = wait

		r.status.Target++
		r.publish()

		assert.Equal(t, pastTurn{view: 2, wait: wait, entered: true, excused: excused}, r.history.turns[2], pause)
	}
}

func TestInheritedWaitDoesNotCount(t *testing.T) {
	r := newRotation(t, 1, 1, 1, 1)
	r.status.Waited = 9 * clock.Second

	r.run(round{50})

	assert.Equal(t, 50*clock.Millisecond, r.history.turns[0].wait)
}

// This replica still holds its backlog after a view that never began.
func TestBacklogOutlastsAnAbsentPrimary(t *testing.T) {
	r := newRotation(t, 1, 1, 1, 1)
	r.absent = []message.ReplicaID{1}

	assert.Nil(t, r.run(thrice(round{50, 10, 1500, 50})...))
}

func TestObserversAddNoTurnsToTheHistory(t *testing.T) {
	r := newRotation(t, 1, 1, 1, 1, 0)

	r.run(make(round, 100))

	assert.Len(t, r.history.turns, 4*waitRounds)
}

func TestNewEpochForgetsWaits(t *testing.T) {
	r := newRotation(t, 1, 1, 1, 1)
	require.NotNil(t, r.run(thrice(round{50, 50, 1500, 50})...))

	r.status = core.Status{Epoch: 1}

	assert.Nil(t, r.run())
	assert.Empty(t, r.history.turns)
}

func TestOnlyTheSlowestPrimariesAreReported(t *testing.T) {
	r := newRotation(t, slices.Repeat([]uint64{1}, 100)...)
	waits := make(round, 100)
	for i := 50; i < len(waits); i++ {
		waits[i] = clock.Duration(100 * i)
	}

	got := r.run(thrice(waits)...)

	require.Len(t, got.Slow, message.SlowPrimariesMax)
	assert.EqualValues(t, 99, got.Slow[0].Replica)
}

// HEALTH has the waits only if the question asks for them (spec S7).
func TestHealthShowsWaitsOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		r.run(t, from)
		synctest.Wait()
		r.engine.Measures.Waits.Store(new(message.Waits))

		asked := r.engine.ownHealth(&message.FetchHealth{Waits: true})
		unasked := r.engine.ownHealth(&message.FetchHealth{Problems: true, Mute: true})

		assert.NotNil(t, asked.Waits)
		assert.Nil(t, unasked.Waits)
	})
}
