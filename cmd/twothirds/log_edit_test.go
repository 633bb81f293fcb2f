package main

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// editLog appends to the log of replica 1 as a replica would. original is the directory of the undamaged log. words is
// one of:
//
//	refetch SEQ            the entries of a block, as in the original
//	state SLOT NUMBER      a state that holds one number
//	entry SEQ KIND         an entry of a kind
//	snapshot SEQ [HOW...]  a snapshot; each HOW is wrong, unfaithful or certified (with a false signature)
func editLog(t *testing.T, original string, words []string) {
	number := func(i int) uint64 {
		n, err := strconv.ParseUint(words[i], 10, 64)
		require.NoError(t, err)
		return n
	}
	log, err := wal.Open("replica1/log", wal.Options{SkipDamaged: true})
	require.NoError(t, err)
	n := number(1)
	switch words[0] {
	case "refetch":
		err = log.Write(entriesAt(t, original, n))
	case "state":
		err = log.Write([]storage.Record{{Slot: uint8(n), Data: binary.BigEndian.AppendUint64(nil, number(2))}})
	case "entry":
		err = log.Write([]storage.Record{{Index: n, Data: []byte{byte(number(2))}}})
	case "snapshot":
		writeSnapshot(t, recovery.Files{Files: log}, manifestAt(t, original, n), words[2:]...)
	default:
		t.Fatalf("unknown edit %s", words[0])
	}
	require.NoError(t, errors.Join(err, log.Close()))
}

func entriesAt(t *testing.T, dir string, index uint64) (list []storage.Record) {
	r, err := wal.NewReader(dir, wal.Options{})
	require.NoError(t, err)
	for rec, err := range r.All() {
		require.NoError(t, err)
		if rec.Slot == 0 && rec.Index == index {
			list = append(list, storage.Record{Index: index, Data: append([]byte(nil), rec.Data...)})
		}
	}
	return list
}

// manifestAt returns a manifest that agrees with the checkpoint certificate of a block, if the log has one.
func manifestAt(t *testing.T, dir string, seq uint64) snapshot.Manifest {
	for _, rec := range entriesAt(t, dir, seq) {
		l, err := pbft.ReadLogged(rec)
		require.NoError(t, err)
		if l.Record.Kind == core.RecordStable {
			c := l.Record.Message.(*message.CheckpointCert)
			return snapshot.Manifest{Point: c.Point(), State: c.State, Clients: c.Clients}
		}
	}
	return snapshot.Manifest{Point: message.Point{Seq: message.Seq(seq)}}
}

func writeSnapshot(t *testing.T, files recovery.Files, m snapshot.Manifest, how ...string) {
	if slices.Contains(how, "wrong") {
		m.State[0]++
	}
	w := snapshot.NewWriter(files, m)
	_, err := w.Write(make([]byte, 2*snapshot.ChunkBytes+100))
	require.NoError(t, err)
	written, err := w.Commit()
	require.NoError(t, errors.Join(err, w.Close()))
	if slices.Contains(how, "unfaithful") {
		require.NoError(t, files.WriteNote(written, recovery.NotRestored))
	}
	if slices.Contains(how, "certified") {
		require.NoError(t, files.WriteCert(&message.SnapshotCert{Seq: m.Point.Seq, Root: written.Root(), Votes: []message.CertVote{{Sig: make([]byte, 64)}}}))
	}
}
