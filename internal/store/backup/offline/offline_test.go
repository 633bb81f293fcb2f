package offline_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/backup/offline"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// content describes a log: its blocks, the highest with a commit certificate, and the generation of each snapshot.
type content struct {
	first, last, decided message.Seq
	snapshots            map[message.Seq]uint64
	again                uint64
	state                message.Digest // that the snapshots name; the checkpoints name zero
	damage               string         // a file, one byte of which is changed
	at                   int
	later                []core.Record // written after everything else
}

func (d content) write(t *testing.T, c *backuptest.Chain, id message.ReplicaID) offline.Log {
	t.Helper()
	dir := t.TempDir()
	log := backuptest.Must(wal.Create(dir, wal.Options{SegmentBytes: 1 << 20}))
	s := backuptest.Must(logstore.Open(log, logstore.Config{Cluster: c.Cluster, Self: id, Interval: backuptest.Interval, Bootstrap: true}))
	require.NoError(t, s.SaveOwner())
	require.NoError(t, s.SetProgram("", d.again))
	var records []core.Record
	for seq := d.first; seq <= d.last; seq++ {
		b := &message.Block{Header: c.Blocks[seq].Header, Payload: &message.Payload{Raw: c.Blocks[seq].Raw}}
		records = append(records, core.Record{Kind: core.RecordBlock, Parent: c.Points[seq-1].Chain, Block: b})
		if every := max(backuptest.Interval, d.last/1024*32); seq%every == 0 && seq <= d.decided {
			records = append(records, core.Record{Kind: core.RecordStable, Message: c.Stable(seq)})
		}
	}
	records = append(records, core.Record{Kind: core.RecordCommit, Message: c.Commit(d.decided)}, core.Record{Kind: core.RecordPrepare, Message: c.Prepare(d.last)})
	backuptest.Must(s.Write([]core.Output{{Persist: records}}, c.Epochs.Members(), true))
	backuptest.Must(s.Write([]core.Output{{Persist: d.later}}, c.Epochs.Members(), true))
	for seq, again := range d.snapshots {
		state := make([]byte, snapshot.ChunkBytes+10)
		_, m := c.Snapshot(seq, state, again)
		w := snapshot.NewWriter(log, snapshot.Manifest{Point: m.Point, Again: again, State: d.state})
		backuptest.Must(w.Write(state))
		require.NoError(t, recovery.Files{Files: log}.WriteCert(c.Certify(backuptest.Must(w.Commit()))))
		if seq < d.first { // otherwise only the log has it, as in release 0.5
			signers := c.At(seq)
			require.NoError(t, recovery.Files{Files: log}.WriteCheckpoint(recovery.CheckpointName(seq), signers.Stable(seq)))
		}
	}
	require.NoError(t, log.Close())
	if d.damage != "" {
		path := filepath.Join(dir, d.damage)
		b := backuptest.Must(os.ReadFile(path))
		b[d.at]++
		require.NoError(t, os.WriteFile(path, b, 0o600))
	}
	return offline.Log{Dir: dir}
}

// The backup has the newest state that the directories prove together (spec K2).
func TestSave(t *testing.T) {
	longtest.Slow(t)
	type snapshots = map[message.Seq]uint64
	const newest = "files/snapshot-0000000000000010"
	c, both := backuptest.New(20_000, 1), snapshots{8: 0, 16: 0}
	prepared := content{first: 1, last: 19, decided: 18}
	torn := content{first: 1, last: 18, decided: 18, damage: wal.SegmentName(1), at: 700}
	for name, test := range map[string]struct {
		logs []content
		want string // the snapshot, the last decided block and the last block
	}{
		"no quorum, no prepared blocks":   {[]content{prepared, prepared}, "0 18 18"},
		"a quorum, prepared blocks":       {[]content{{first: 1, last: 9, decided: 9}, prepared, prepared}, "0 18 19"},
		"one fills the gap of another":    {[]content{{first: 7, last: 22, decided: 22}, {first: 1, last: 6, decided: 5}}, "0 22 22"},
		"a gap":                           {[]content{{first: 8, last: 22, decided: 22}, {first: 1, last: 6, decided: 5}}, "incomplete"},
		"a damaged segment":               {[]content{torn}, "incomplete"},
		"a damaged segment and a copy":    {[]content{torn, {first: 1, last: 12, decided: 12}}, "0 18 18"},
		"the newest snapshot":             {[]content{{first: 9, last: 18, decided: 18, snapshots: both}}, "16 18 18"},
		"a damaged snapshot":              {[]content{{first: 9, last: 18, decided: 18, snapshots: both, damage: newest}}, "8 18 18"},
		"outdated snapshots, a whole log": {[]content{{first: 1, last: 18, decided: 18, snapshots: both, again: 1}}, "0 18 18"},
		"outdated snapshots":              {[]content{{first: 9, last: 18, decided: 18, snapshots: both, again: 1}}, "8 18 18"},
		"several windows":                 {[]content{{first: 1, last: 20_000, decided: 20_000}}, "0 20000 20000"},
		"differently damaged snapshots": {[]content{
			{first: 9, last: 18, decided: 18, snapshots: both, damage: newest},
			{first: 9, last: 17, decided: 17, snapshots: both, damage: newest, at: snapshot.ChunkBytes},
		}, "16 18 18"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := offline.Config{Genesis: &c.Genesis, Progress: func(string, ...any) {}, Warn: t.Logf}
			for id, l := range test.logs {
				cfg.Logs = append(cfg.Logs, l.write(t, c, message.ReplicaID(id)))
			}
			var file bytes.Buffer
			_, err := offline.Save(t.Context(), &file, cfg)
			if test.want == "incomplete" {
				require.ErrorIs(t, err, offline.ErrIncomplete)
				cfg.Partial = true
				require.Less(t, backuptest.Must(offline.Save(t.Context(), &file, cfg)).Last.Seq, message.Seq(8))
				return
			}
			if len(test.logs) < 3 {
				require.ErrorIs(t, err, offline.ErrUnproven)
				cfg.Partial = true
				file.Reset()
				_, err = offline.Save(t.Context(), &file, cfg)
			}
			require.NoError(t, err)
			s := backuptest.Must(backup.Verify(&file, c.Cluster))
			require.Equal(t, test.want, fmt.Sprint(s.Last.Seq-message.Seq(s.Blocks), s.Decided, s.Last.Seq))
		})
	}
}

// Prepared blocks never contradict or hide a decided one, and a warning tells of anything that may have been
// acknowledged and is left out (spec K2).
func TestPreparedBlocks(t *testing.T) {
	c := backuptest.New(24, 1)
	fork := c.Fork(19)
	lagging, prepared := content{first: 1, last: 9, decided: 9}, content{first: 1, last: 19, decided: 17}
	learns := func(d content, kind core.RecordKind, cert message.Message) content {
		d.later = []core.Record{{Kind: kind, Message: cert}}
		return d
	}
	for name, test := range map[string]struct {
		logs    []content
		last    message.Seq
		warning string
	}{
		"a quorum":             {[]content{lagging, lagging, prepared}, 19, "^$"},
		"no quorum":            {[]content{lagging, lagging}, 9, "directories of a quorum.*leave out all suspected members"},
		"left by a later view": {[]content{lagging, lagging, learns(prepared, core.RecordPrepare, fork.Prepare(17))}, 17, "^$"},
		"another block is decided": {
			[]content{lagging, prepared, learns(lagging, core.RecordCommit, fork.Commit(19))}, 18, "block 19 is decided",
		},
		"the newest certificate has no blocks": {
			[]content{lagging, lagging, learns(prepared, core.RecordPrepare, c.Prepare(21))}, 19, "block 21 is prepared",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var warnings strings.Builder
			cfg := offline.Config{Genesis: &c.Genesis, Partial: len(test.logs) < 3, Progress: func(string, ...any) {}}
			cfg.Warn = func(format string, args ...any) { fmt.Fprintf(&warnings, format, args...) }
			for id, l := range test.logs {
				cfg.Logs = append(cfg.Logs, l.write(t, c, message.ReplicaID(id)))
			}
			var file bytes.Buffer
			backuptest.Must(offline.Save(t.Context(), &file, cfg))
			require.Equal(t, c.Points[test.last], backuptest.Must(backup.Verify(&file, c.Cluster)).Last)
			require.Regexp(t, test.warning, warnings.String())
		})
	}
}

// Only intact logs of a quorum show that no acknowledged operation follows the backup (spec K2).
func TestBackupNeedsAnIntactQuorum(t *testing.T) {
	c := backuptest.New(18, 1)
	whole := content{first: 1, last: 18, decided: 18}
	torn := content{first: 1, last: 18, decided: 18, damage: wal.SegmentName(1), at: 700}
	save := func(cfg offline.Config, logs ...content) error {
		cfg.Genesis = &c.Genesis
		cfg.Progress = func(string, ...any) {}
		cfg.Warn = t.Logf
		for id, l := range logs {
			cfg.Logs = append(cfg.Logs, l.write(t, c, message.ReplicaID(id)))
		}
		_, err := offline.Save(t.Context(), io.Discard, cfg)
		return err
	}

	require.ErrorIs(t, save(offline.Config{}, whole, whole), offline.ErrUnproven)
	require.ErrorIs(t, save(offline.Config{}, whole, whole, torn), offline.ErrUnproven)
	require.NoError(t, save(offline.Config{}, whole, whole, torn, whole))
	require.NoError(t, save(offline.Config{Partial: true}, whole))
	require.NoError(t, save(offline.Config{Oldest: true}, whole))
}

// The voters of a new epoch switch before they have the last blocks of the old one, which may have been acknowledged.
// Their directories are a quorum, and must not yield a backup without those blocks (spec K2).
func TestLaggingNewVoters(t *testing.T) {
	old := backuptest.New(16, 1)
	current := old.Replace(12)
	save := func(known *message.Epochs, logs content, first message.ReplicaID) (backup.Summary, error) {
		cfg := offline.Config{Genesis: &old.Genesis, Epochs: known, Progress: func(string, ...any) {}, Warn: t.Logf}
		for id := first; id < first+3; id++ {
			cfg.Logs = append(cfg.Logs, logs.write(t, old, id))
		}
		return offline.Save(t.Context(), io.Discard, cfg)
	}
	switched := []core.Record{{Kind: core.RecordEpochs, Epochs: current.Epochs}}
	_, err := save(nil, content{first: 1, last: 10, decided: 10, later: switched}, 4)
	require.ErrorIs(t, err, offline.ErrIncomplete)
	_, err = save(current.Epochs, content{first: 1, last: 10, decided: 10}, 0)
	require.ErrorIs(t, err, offline.ErrIncomplete, "former voters that have missed the switch")
	s, err := save(nil, content{first: 1, last: 12, decided: 10, later: switched}, 4)
	require.NoError(t, err, "the epoch certificate proves the blocks")
	require.Equal(t, old.Points[12], s.Last)
}

// A snapshot that only retired keys have certified is used only if nothing else leads as far (spec K10).
func TestSnapshotOfAPastEpoch(t *testing.T) {
	longtest.Slow(t)
	old := backuptest.New(16, 1)
	current := old.Replace(12)
	forged := content{first: 12, last: 12, decided: 12, snapshots: map[message.Seq]uint64{12: 0}}.write(t, old, 0)
	for name, test := range map[string]struct {
		log  offline.Log
		want message.Epoch
	}{
		"the genesis":         {content{first: 1, last: 14, decided: 14}.write(t, current, 4), 1},
		"an older snapshot":   {content{first: 9, last: 14, decided: 14, snapshots: map[message.Seq]uint64{8: 0}}.write(t, current, 4), 1},
		"a newer certificate": {content{first: 13, last: 14, decided: 14, snapshots: map[message.Seq]uint64{12: 0}}.write(t, current, 4), 1},
		"nothing else":        {content{first: 13, last: 14, decided: 14}.write(t, current, 4), 0},
	} {
		s, err := offline.Save(t.Context(), io.Discard, offline.Config{
			Genesis: &old.Genesis, Epochs: current.Epochs, Logs: []offline.Log{forged, test.log}, Partial: true, Progress: func(string, ...any) {}, Warn: t.Logf,
		})
		require.NoError(t, err, name)
		require.Equal(t, old.Points[14], s.Last, name)
		require.Equal(t, test.want, backuptest.Must(s.Authority(current.Epochs)).Trusted, name)
	}
}

// A snapshot whose state no checkpoint confirms is saved only if the operator names it (spec C7).
func TestInventedSnapshot(t *testing.T) {
	c := backuptest.New(18, 1)
	correct := content{first: 9, last: 18, decided: 18, snapshots: map[message.Seq]uint64{8: 0}}.write(t, c, 2)
	forged := content{first: 9, last: 18, decided: 18, snapshots: map[message.Seq]uint64{16: 0}, state: message.Digest{1}}.write(t, c, 0)
	var warnings strings.Builder
	cfg := offline.Config{Genesis: &c.Genesis, Logs: []offline.Log{forged, correct}, Partial: true, Progress: func(string, ...any) {}}
	cfg.Warn = func(format string, args ...any) { fmt.Fprintf(&warnings, format+"\n", args...) }

	s := backuptest.Must(offline.Save(t.Context(), io.Discard, cfg))
	require.Equal(t, c.Points[8], s.Snapshot.Point)

	_, root, _ := strings.Cut(warnings.String(), "--trust-snapshot ")
	cfg.Trust = message.Digest(backuptest.Must(hex.DecodeString(root[:64])))
	s = backuptest.Must(offline.Save(t.Context(), io.Discard, cfg))
	require.Equal(t, c.Points[16], s.Snapshot.Point)
	require.True(t, s.Unconfirmed())
}
