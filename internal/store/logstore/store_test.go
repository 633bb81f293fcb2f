package logstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// A log is opened only by its owner, a new one only on request, and a voter's log never becomes a learner's without a
// reason (spec R2, R4, R6).
func TestOpen(t *testing.T) {
	own := newOwner(message.Digest{1}, 2)
	learner, foreign := own, newOwner(message.Digest{31: 9}, 2)
	learner.Learner = true
	owner := func(o Owner) storage.Record { return storage.Record{Slot: slotOwner, Data: o.encode()} }
	state := storage.Record{Slot: slotState, Data: appendState(nil, idleState(own))}
	blank := storage.Record{Slot: slotState, Data: blankState()}
	block := storage.Record{Index: 1, Data: []byte{entryBlock}}
	foreignLearner, neighbor := foreign, newOwner(own.Cluster, 3)
	foreignLearner.Learner = true
	forgotten := storage.Record{Slot: slotForgotten, Data: appendForgotten(nil, new(core.ForgottenError))}
	for name, c := range map[string]struct {
		log                    []storage.Record
		plain, bootstrap, lost error // without a flag, with Bootstrap and with Learn
	}{
		"empty":            {nil, ErrNotBootstrapped, nil, nil},
		"formatted":        {[]storage.Record{owner(own)}, nil, nil, ErrHasVotes},
		"used":             {[]storage.Record{owner(own), state}, nil, ErrBootstrapped, ErrHasVotes},
		"forgot a vote":    {[]storage.Record{owner(own), state, forgotten}, nil, ErrBootstrapped, nil},
		"a learner's":      {[]storage.Record{owner(learner)}, nil, ErrBootstrapped, nil},
		"foreign and new":  {[]storage.Record{owner(foreign)}, ErrWrongCluster, nil, ErrWrongCluster},
		"foreign and idle": {[]storage.Record{owner(foreign), state}, ErrWrongCluster, nil, ErrWrongCluster},
		"foreign and used": {[]storage.Record{owner(foreign), state, block}, ErrWrongCluster, ErrWrongCluster, ErrWrongCluster},

		"adopted":                  {[]storage.Record{owner(own), blank}, nil, nil, ErrHasVotes},
		"forgot in another":        {[]storage.Record{owner(own), state, {Slot: slotForgotten}}, nil, ErrBootstrapped, ErrHasVotes},
		"another member's":         {[]storage.Record{owner(neighbor), state}, ErrWrongCluster, ErrWrongCluster, ErrWrongCluster},
		"a foreign learner's, new": {[]storage.Record{owner(foreignLearner)}, ErrWrongCluster, ErrWrongCluster, ErrWrongCluster},
		"a foreign learner's":      {[]storage.Record{owner(foreignLearner), state}, ErrWrongCluster, ErrWrongCluster, ErrWrongCluster},
	} {
		log := memory.New()
		require.NoError(t, log.Write(c.log))
		for i, want := range []error{c.plain, c.bootstrap, c.lost} {
			s, err := Open(log, Config{Cluster: own.Cluster, Self: own.Replica, Bootstrap: i == 1, Learn: i == 2})
			require.Equal(t, want, err, "%s, way %d", name, i)
			if err == nil {
				require.Equal(t, i == 2 || name == "a learner's", s.Learner(), "%s, way %d", name, i)
			}
		}
	}
}

// idleState returns the hard state of a replica that has joined its cluster, has done nothing, and has stopped.
func idleState(o Owner) *core.HardState {
	root := message.Root(o.Cluster)
	return &core.HardState{Base: root, Tip: root, Low: root, Stopped: true}
}

// logOf returns a log with an owner, a hard state and further records.
func logOf(t *testing.T, o Owner, state *core.HardState, more ...storage.Record) storage.Log {
	log := memory.New()
	require.NoError(t, log.Write([]storage.Record{{Slot: slotOwner, Data: o.encode()}, {Slot: slotState, Data: appendState(nil, state)}}))
	require.NoError(t, log.Write(more))
	return log
}

// A mistaken genesis never takes over a log with any trace of a vote (spec R6).
func TestLogWithVotesIsNotAdopted(t *testing.T) {
	o, mistaken := newOwner(message.Digest{1}, 2), Config{Cluster: message.Digest{31: 9}, Self: 2, Bootstrap: true}
	for _, slot := range []uint8{
		slotPrepare, slotCommit, slotCheckpoint, slotCheckpoint + 1, slotChange, slotNewView, slotStable, slotLeave, slotForgotten, slotEpochs, slotEvidence, 255,
	} {
		for _, state := range []*core.HardState{idleState(o), {}} {
			_, err := Open(logOf(t, o, state, storage.Record{Slot: slot, Data: []byte{1}}), mistaken)
			require.ErrorIs(t, err, ErrWrongCluster, "slot %d", slot)
		}
	}
	first := message.Point{Seq: 1}
	for _, state := range []core.HardState{{Epoch: 1}, {View: 1}, {Tip: first}, {Commit: first}, {Low: first}} {
		_, err := Open(logOf(t, o, &state), mistaken)
		require.ErrorIs(t, err, ErrWrongCluster, "%+v", state)
	}
}

// A log that is adopted, even by its first cluster again, waits for a quorum and may have forgotten a PREPARE (spec
// R6).
func TestAdoptedLogRestartsAsAfterACrash(t *testing.T) {
	o := newOwner(message.Digest{1}, 2)
	log := logOf(t, o, idleState(o), numberRecord(slotMute, 3), numberRecord(slotOffer, 1))
	for _, cluster := range []message.Digest{{31: 9}, o.Cluster} {
		for _, bootstrap := range []bool{true, false} {
			s, err := Open(log, Config{Cluster: cluster, Self: 2, Bootstrap: bootstrap})
			require.NoError(t, err)

			restored, err := s.Load()
			require.NoError(t, err)
			require.True(t, restored.Newcomer)
			require.False(t, restored.Bootstrap, "the primary would lead view 0 again")
			require.Equal(t, core.HardState{Mute: 3, Low: message.Root(cluster)}, restored.State)

			s.SetFirst(1)
			require.NoError(t, s.SaveOwner())
			stop := core.Record{Kind: core.RecordState, State: &core.HardState{Stopped: true}}
			_, err = s.Write([]core.Output{{Persist: []core.Record{stop}}}, nil, true)
			require.NoError(t, err)
		}
	}
}

// A log is adopted only if it is known what it holds, and never by a learner (spec R4, R6).
func TestDoubtfulLogIsNotAdopted(t *testing.T) {
	o, mistaken := newOwner(message.Digest{1}, 2), Config{Cluster: message.Digest{31: 9}, Self: 2, Bootstrap: true}
	later := o
	later.Version++
	for name, rec := range map[string]storage.Record{
		"a damaged owner":      {Slot: slotOwner, Data: []byte("short")},
		"a damaged hard state": {Slot: slotState, Data: []byte("short")},
		"another version":      {Slot: slotOwner, Data: later.encode()},
	} {
		_, err := Open(logOf(t, o, idleState(o), rec), mistaken)
		require.Equal(t, ErrWrongCluster, err, name)
	}

	mistaken.Learn = true
	_, err := Open(logOf(t, o, idleState(o)), mistaken)
	require.Equal(t, ErrWrongCluster, err)
}

func TestOtherInitialDataIsNamed(t *testing.T) {
	g := message.Genesis{Interval: 2, Members: []message.Member{{Power: 1}}, InitialData: "first"}
	first, _, err := g.Cluster()
	require.NoError(t, err)
	g.InitialData = "second"
	second, _, err := g.Cluster()
	require.NoError(t, err)

	_, err = Open(logOf(t, newOwner(first, 0), new(core.HardState)), Config{Cluster: second})

	require.ErrorIs(t, err, ErrInitialData)
}

// Once an adopted log has a hard state of its new cluster, that counts and stays (spec R6).
func TestAdoptedLogKeepsItsNewState(t *testing.T) {
	o := newOwner(message.Digest{1}, 2)
	s, err := Open(logOf(t, o, idleState(o)), Config{Cluster: message.Digest{31: 9}, Self: 2, Bootstrap: true})
	require.NoError(t, err)
	s.SetFirst(1)
	require.NoError(t, s.SaveOwner())
	persist(t, s, stateRecord(core.HardState{View: 5}))

	require.NoError(t, s.SaveOwner())
	restored, err := s.Load()

	require.NoError(t, err)
	require.EqualValues(t, 5, restored.State.View)
	require.False(t, restored.Newcomer)
}

// A forgotten vote stops every start of a voter, and none of the learner that it becomes (spec R4, R6).
func TestForgottenVoteBindsOnlyTheVoter(t *testing.T) {
	o := newOwner(message.Digest{1}, 2)
	forgotten := storage.Record{Slot: slotForgotten, Data: appendForgotten(nil, new(core.ForgottenError))}
	log := logOf(t, o, idleState(o), forgotten, numberRecord(slotOffer, 1))
	for learn, want := range map[bool][]core.RecordKind{false: {core.RecordState, core.RecordForgotten}, true: {core.RecordState}} {
		s, err := Open(log, Config{Cluster: o.Cluster, Self: 2, Learn: learn})
		require.NoError(t, err)

		states, err := s.States()
		require.NoError(t, err)
		restored, err := s.Load()
		require.NoError(t, err)

		var kinds []core.RecordKind
		for _, rec := range states {
			kinds = append(kinds, rec.Kind)
		}
		require.Equal(t, want, kinds)
		require.False(t, restored.Newcomer)
	}
}

// Formatting writes only the owner, and never replaces one (spec R2).
func TestFormatNamesTheOwnerOnce(t *testing.T) {
	log, own, other := memory.New(), message.Digest{1}, message.Digest{2}
	require.False(t, OfOtherCluster(log.State, own))

	require.NoError(t, Format(log, own, 2))
	require.ErrorIs(t, Format(log, other, 2), ErrBootstrapped)

	require.False(t, OfOtherCluster(log.State, own))
	require.True(t, OfOtherCluster(log.State, other))
	require.Nil(t, log.State(slotState))
	require.Nil(t, log.State(slotForgotten))
}

// Spec X10.
func TestOfferNeverFalls(t *testing.T) {
	s, _ := newStore(t)
	for _, c := range []struct{ offer, highest uint64 }{{2, 2}, {1, 2}, {0, 2}, {3, 3}} {
		highest, err := s.RaiseOffer(c.offer)

		require.NoError(t, err)
		require.Equal(t, c.highest, highest)
	}
}

// A restart of the same program writes nothing, so a generation that an earlier release began stays marked (spec W6).
func TestSameProgramAndGeneration(t *testing.T) {
	s, log := newStore(t)
	require.NoError(t, log.Write([]storage.Record{numberRecord(slotAgain, 1), {Slot: slotProgram, Data: []byte("program")}}))

	require.NoError(t, s.SetProgram("program", 1))
	require.NoError(t, s.Flush())

	require.True(t, s.AgainIsLegacy())
	require.Zero(t, s.Written())
}
