package logstore

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// samples returns valid records as a store writes them, by the names that Decode gives them.
func samples(t *testing.T) map[string]storage.Record {
	s, log := newStore(t)
	commit := &message.CommitCert{Seq: 2, Votes: []message.CertVote{{Seq: 2, Sig: anySignature}}}
	persist(t, s,
		blockRecord(message.Digest{1}, 1, []byte("operation")),
		stableRecord(message.Point{Seq: 2}),
		stateRecord(core.HardState{}),
		core.Record{Kind: core.RecordCommit, Message: commit},
		core.Record{Kind: core.RecordForked, Forked: &core.ForkedError{Commit: commit}},
	)
	entry := func(index uint64) storage.Record {
		entries, err := log.Entries(index)
		require.NoError(t, err)
		return storage.Record{Index: index, Data: entries[0]}
	}
	slot := func(slot uint8) storage.Record { return storage.Record{Slot: slot, Data: log.State(slot)} }
	return map[string]storage.Record{
		"block": entry(1), "stable checkpoint": entry(2),
		"hard state": slot(slotState), "commit certificate": slot(slotCommit), "fork": slot(slotForked),
	}
}

// A faulty member may hand in any log. No tool takes a record that is cut short for a whole one.
func TestRecordsThatAreCutShort(t *testing.T) {
	for name, whole := range samples(t) {
		l, err := Decode(whole)
		require.NoError(t, err, name)
		require.Equal(t, Record{Name: name, Record: l.Record}, l)
		require.NotZero(t, Skim(whole), name)

		for n := range whole.Data {
			cut := whole
			cut.Data = whole.Data[:n:n]

			short, err := Decode(cut)

			if err == nil { // it ends between two fields
				require.NotEqual(t, l, short, "%s, %d bytes", name, n)
				continue
			}
			require.NotContains(t, err.Error(), "does not match the digest", "%s, %d bytes", name, n)
			require.Zero(t, FactOf(cut), "%s, %d bytes", name, n)
			require.Zero(t, Skim(cut), "%s, %d bytes", name, n)
		}
	}
}

func TestBlockMustMatchItsHeaderAndIndex(t *testing.T) {
	block := samples(t)["block"]

	_, moved := Decode(storage.Record{Index: 2, Data: block.Data})
	_, altered := Decode(storage.Record{Index: 1, Data: bytes.Replace(block.Data, []byte("operation"), []byte("OPERATION"), 1)})

	require.ErrorContains(t, moved, "is stored as block 2")
	require.ErrorContains(t, altered, "does not match the digest")
}

// A record says something about the chain only in its own place, and with its own first byte.
func TestFactsInTheWrongPlace(t *testing.T) {
	all := samples(t)
	block, stable, commit := all["block"].Data, all["stable checkpoint"].Data, all["commit certificate"].Data
	again := numberRecord(slotAgain, 7)
	require.Equal(t, Fact{Again: 7}, FactOf(again))
	require.EqualValues(t, 1, Skim(all["block"]).Block.Header.Seq)
	require.EqualValues(t, 2, FactOf(all["commit certificate"]).Cert.(*message.CommitCert).Seq)

	for name, rec := range map[string]storage.Record{
		"a block in a slot":         {Slot: slotProgram, Data: block},
		"a checkpoint in a slot":    {Slot: slotProgram, Data: stable},
		"a block as results":        {Data: append([]byte{entryResults}, block[1:]...)},
		"a checkpoint as results":   {Data: append([]byte{entryResults}, stable[1:]...)},
		"another certificate":       {Slot: slotStable, Data: commit},
		"another number":            numberRecord(slotFirst, 7),
		"a number that is too long": {Slot: slotAgain, Data: append(again.Data, 0)},
	} {
		require.Zero(t, FactOf(rec), name)
	}
}

// A slot is erased by an empty value, which is no error.
func TestErasedSlots(t *testing.T) {
	for _, slot := range []uint8{slotMute, slotForgotten} {
		l, err := Decode(storage.Record{Slot: slot})

		require.NoError(t, err)
		require.Zero(t, l.Record)
	}
}
