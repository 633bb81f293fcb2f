package logstore

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// newStore returns a store on an empty log, with a checkpoint after every second block.
func newStore(t *testing.T) (*Store, *memory.Log) {
	t.Helper()
	log := memory.New()
	s, err := Open(log, Config{Interval: 2, Bootstrap: true, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	s.SetFirst(1)
	return s, log
}

func persist(t *testing.T, s *Store, records ...core.Record) {
	t.Helper()
	_, err := s.Write([]core.Output{{Persist: records}}, nil, true)
	require.NoError(t, err)
}

func stateRecord(state core.HardState) core.Record {
	return core.Record{Kind: core.RecordState, State: &state}
}

// anySignature has the length of a signature. The store verifies none.
var anySignature = make([]byte, message.SignatureSize)

func stableRecord(p message.Point) core.Record {
	return core.Record{Kind: core.RecordStable, Message: &message.CheckpointCert{
		CheckpointBody: message.CheckpointBody{Seq: p.Seq, Chain: p.Chain},
		Votes:          []message.CertVote{{Seq: p.Seq, Sig: anySignature}},
	}}
}

// A graceful stop is recorded only in a log that has a hard state, so that a new log stays new (spec R6).
func TestGracefulStopOfANewLog(t *testing.T) {
	s, log := newStore(t)
	stopped := stateRecord(core.HardState{View: 1, Stopped: true})
	persist(t, s, stopped)
	require.True(t, s.Fresh())
	require.Nil(t, log.State(slotState))

	persist(t, s, stateRecord(core.HardState{View: 1}), stopped)
	states, err := s.States()
	require.NoError(t, err)
	require.Equal(t, []core.Record{stopped}, states)
	require.Nil(t, log.State(slotMute), "the replica was never mute")
}

// The log keeps the newest two CHECKPOINTs beside the other messages (spec C1, R1).
func TestMessagesKeepTheirSlots(t *testing.T) {
	checkpoint := func(seq message.Seq) core.Record {
		return core.Record{Kind: core.RecordCheckpoint, Message: &message.Checkpoint{CheckpointBody: message.CheckpointBody{Seq: seq}, Sig: anySignature}}
	}
	s, _ := newStore(t)
	stable := stableRecord(message.Point{Seq: 2})
	persist(t, s, checkpoint(2), checkpoint(4), stable, checkpoint(6))

	states, err := s.States()
	require.NoError(t, err)
	require.Equal(t, []core.Record{checkpoint(4), checkpoint(6), stable}, states)
}

// The slot of evidence follows the culprit's index in epoch 0, as in release 0.1, and its id once members have changed.
func TestSlotOfEvidence(t *testing.T) {
	const id, index = 3, 0
	for _, c := range []struct {
		members, evidence message.Epoch
		culprit           int
	}{{0, 0, index}, {1, 0, id}, {0, 1, id}} {
		members, err := message.NewMembers(c.members, []message.Member{{ID: id, Power: 1}})
		require.NoError(t, err)
		vote := &message.Prepare{Epoch: c.evidence, Signer: id, Sig: anySignature}
		evidence := &message.Evidence{Kind: message.EvidencePrepareFork, Culprit: id, First: vote, Second: vote}

		recs, err := new(Store).encode(nil, &core.Record{Kind: core.RecordEvidence, Evidence: evidence}, members)
		require.NoError(t, err)
		require.EqualValues(t, slotEvidence+c.culprit*evidenceKinds, recs[0].Slot, c)
	}
}

// Records of a fixed length are refused with any other.
func TestRecordsOfTheWrongLength(t *testing.T) {
	voter, learner := Owner{Replica: 2}, Owner{Replica: 2, Learner: true}
	for _, rec := range []storage.Record{
		{Slot: slotOwner, Data: voter.encode()},
		{Slot: slotOwner, Data: learner.encode()},
		{Slot: slotState, Data: appendState(nil, &core.HardState{})},
		{Slot: slotState, Data: appendState(nil, &core.HardState{Epoch: 1})},
		{Slot: slotForgotten, Data: appendForgotten(nil, &core.ForgottenError{})},
	} {
		_, err := Decode(rec)
		require.NoError(t, err)
		for _, data := range [][]byte{rec.Data[:1], rec.Data[:len(rec.Data)-2], slices.Concat(rec.Data, []byte{0})} {
			_, err := Decode(storage.Record{Slot: rec.Slot, Data: data})
			require.ErrorContains(t, err, "bytes, want", "slot %d, %d bytes", rec.Slot, len(data))
		}
	}
}

// Logs of release 0.5 have these records for a postponed operation and for a new recovery generation, so the values
// must never change (spec X14, W6).
func TestFormatOfLevelThree(t *testing.T) {
	s, log := newStore(t)
	s.PutResults(1, [][]byte{[]byte("ok"), nil}, 1)
	require.NoError(t, s.SetProgram("program", 5))
	require.NoError(t, s.Flush())

	entries, err := log.Entries(1, 6)
	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte("\x06\x02ok\xff\x00")}, entries)
	require.Equal(t, []byte{7: 5}, log.State(19))
}
