package session_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// A faulty peer chooses the bytes of a snapshot, and Restore reads them before their digest can be compared. These tests
// forge the parts that feature levels add.

// Byte offsets in a snapshot of a cluster with four founders and no change of members.
const (
	atTicks        = 1 + 4 + 4 + 12 + 64 + 8 + 12 + 12 + 4
	atReservations = atTicks + 2*36 + 4*8 + 4 // if no member has ticked
)

// atLimits returns the offset of the limits of small in a snapshot.
func atLimits(t *testing.T, snapshot []byte) int {
	at := bytes.Index(snapshot, binary.BigEndian.AppendUint64([]byte{0, 0, 0, byte(small.Sessions)}, small.Window))
	require.Positive(t, at)
	return at
}

// membersPart is the beginning of a snapshot after a change of members.
type membersPart struct {
	root, end     uint64
	current, next []byte
}

func (m membersPart) before(rest []byte) []byte {
	b := binary.BigEndian.AppendUint64([]byte{4}, m.root)
	b = binary.BigEndian.AppendUint64(b, m.end)
	for _, flat := range [][]byte{m.current, m.next} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(flat)))
		b = append(b, flat...)
	}
	return append(b, rest...)
}

// Restore accepts only members and ends of epochs that changes can lead to (spec G4, G5).
func TestRestoreRefusesImpossibleMembers(t *testing.T) {
	w := atLevel(t, 0)
	levelZero := w.AppendSnapshot(nil)
	w.order(levelRequest)
	levelOne := w.AppendSnapshot(nil)
	epoch := func(e message.Epoch) []byte {
		members, err := message.NewMembers(e, w.Members().List())
		require.NoError(t, err)
		return members.AppendFlat(nil)
	}

	for _, possible := range []membersPart{{0, 8, epoch(0), epoch(1)}, {8, 0, epoch(1), nil}, {8, 16, epoch(1), epoch(2)}} {
		_, err := session.Restore(w.Config(), possible.before(levelOne))
		require.NoError(t, err)
		_, err = session.Restore(w.Config(), possible.before(levelZero))
		require.ErrorIs(t, err, session.ErrSnapshot, "level 0 has no changes")
	}
	for name, impossible := range map[string]membersPart{
		"no change":                   {0, 0, epoch(0), nil},
		"damaged current members":     {8, 16, epoch(1)[1:], epoch(2)},
		"damaged next members":        {8, 16, epoch(1), epoch(2)[1:]},
		"epoch 0 after another":       {8, 16, epoch(0), epoch(1)},
		"epoch 1 from the start":      {0, 16, epoch(1), epoch(2)},
		"an end without next members": {8, 16, epoch(1), nil},
		"next members without an end": {8, 0, epoch(1), epoch(2)},
		"an epoch without blocks":     {8, 8, epoch(1), epoch(2)},
		"an epoch is skipped":         {8, 16, epoch(1), epoch(3)},
		"no such block":               {8, 1 << 62, epoch(1), epoch(2)},
	} {
		_, err := session.Restore(w.Config(), impossible.before(levelOne))
		require.ErrorIs(t, err, session.ErrSnapshot, name)
	}
}

// Restore accepts only ticks of distinct members in ascending order, so none counts twice (spec X11).
func TestRestoreRefusesForgedTicks(t *testing.T) {
	w := newChangingTable(t, 1)
	w.block(w.change(1, 1, 1, 1, 1, 1, 1))
	w.finish()
	w.block(*tick(memberKey(1), 1), *tick(memberKey(2), 1))
	snapshot := w.AppendSnapshot(nil)
	second := len(membersPart{current: w.Members().AppendFlat(nil)}.before(nil)) + atTicks + 4

	for replica, want := range map[uint32]error{0: session.ErrSnapshot, 1: session.ErrSnapshot, 2: nil, 6: nil, 7: session.ErrSnapshot} {
		binary.BigEndian.PutUint32(snapshot[second:], replica)
		_, err := session.Restore(w.Config(), snapshot)
		require.ErrorIs(t, err, want, "replica %d", replica)
	}
}

// Restore accepts only reservations of slots that the snapshot has (spec X13).
func TestRestoreRefusesReservationWithoutASession(t *testing.T) {
	w := atLevel(t, 2)
	w.reserve(0, alice)
	w.open(alice, 1)
	snapshot := w.AppendSnapshot(nil)

	for slot, want := range []error{nil, session.ErrSnapshot} {
		binary.BigEndian.PutUint32(snapshot[atReservations:], uint32(slot))
		_, err := session.Restore(w.Config(), snapshot)
		require.ErrorIs(t, err, want, "slot %d", slot)
	}
}

// The limit on sessions includes those of members at level 0, and only those of clients from level 1 on (spec X10).
func TestRestoreCountsSessionsByLevel(t *testing.T) {
	for _, row := range []struct {
		level uint32
		third message.PublicKey
		want  error
	}{
		{0, memberKey(0), session.ErrSnapshot},
		{1, memberKey(0), nil},
		{1, carol, session.ErrSnapshot},
	} {
		w := atLevel(t, row.level)
		w.open(alice, 1)
		w.open(bob, 1)
		w.open(row.third, 1)
		cfg, snapshot := w.Config(), w.AppendSnapshot(nil)
		cfg.Sessions = 2
		binary.BigEndian.PutUint32(snapshot[atLimits(t, snapshot):], 2)

		_, err := session.Restore(cfg, snapshot)

		require.ErrorIs(t, err, row.want, "%+v", row)
	}
}

// Restore accepts a postponement only for an executed number, and only in an executor's snapshot (spec X15).
func TestRestoreRefusesForgedPostponements(t *testing.T) {
	p := newPostponing(t)
	p.execute(p.request(math.MaxUint64, math.MaxUint64-1), 0, 0)
	good := p.AppendSnapshot(nil)
	offset := len(good) - 4 - 1 - 1 // its last byte, which the executed operations and the number of replies follow
	_, err := session.Restore(mirrorOf(p.Config()), good)
	require.NoError(t, err)

	for name, change := range map[string]func(b []byte){
		"not executed":           func(b []byte) { b[offset]-- },
		"beyond the last number": func(b []byte) { b[offset]++ },
		"in a mirror":            func(b []byte) { b[atLimits(t, b)+4+8+8] = 0 },
	} {
		forged := bytes.Clone(good)
		change(forged)

		_, err := session.Restore(mirrorOf(p.Config()), forged)

		require.ErrorIs(t, err, session.ErrSnapshot, name)
		require.ErrorContains(t, err, "postponed request", name)
	}
}
