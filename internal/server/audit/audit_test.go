package audit

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// The sample in testdata/cluster is the log of replica 1 of 4, with 11 blocks and a view change. TestLog in
// cmd/twothirds damages it in many more ways than these tests do, and pins the wording of each finding.

// copySample returns the directory of the replica in a new copy of the sample.
func copySample(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/cluster")))
	return filepath.Join(dir, "replica1")
}

func open(t *testing.T, dir string) *Auditor {
	log, err := setup.FindLog(dir)
	require.NoError(t, err)
	a, err := Open(log, time.Now(), t.Logf)
	require.NoError(t, err)
	return a
}

// damageBlock5 overwrites one byte of the record of block 5.
func damageBlock5(t *testing.T, dir string) {
	f, err := os.OpenFile(filepath.Join(dir, "log", wal.SegmentName(3)), os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("x"), 3000)
	require.NoError(t, errors.Join(err, f.Close()))
}

func TestVerifyIntactLog(t *testing.T) {
	a := open(t, copySample(t))
	require.NoError(t, a.Verify(t.Context()))

	require.Empty(t, a.Findings)
	require.True(t, a.Genesis)
	require.EqualValues(t, 1, a.Owner.Replica)
	require.EqualValues(t, 1, a.State.View)
	require.Equal(t, []message.Seq{1, 11, 11, 8}, []message.Seq{a.First, a.Last, a.Decided, a.Stable})
	require.Contains(t, a.Plan, "executes blocks 1 to 11")
}

// An audit cannot see whether a durable application still has its state.
func TestPlanAlsoDescribesAStartWithoutTheState(t *testing.T) {
	snapshot := recovery.Snapshot{Seq: 4, Confirmed: true}
	for want, disk := range map[string]recovery.Disk{
		"a start begins with the empty state and executes blocks 1 to 11.":      {},
		"a start restores the snapshot of block 4 and executes blocks 5 to 11.": {Snapshots: []recovery.Snapshot{snapshot}},
		"a start begins with the empty state. It must then download a snapshot": {Gaps: []recovery.Range{{First: 1, Last: 6}}},
	} {
		disk.Stable, disk.Decided, disk.Interval = 8, 11, 4
		disk.App = recovery.App{Restores: true, Applied: 8, Tables: []message.Seq{8}}
		s := startup{disk: disk, plan: recovery.Decide(disk), gaps: disk.Gaps}

		plan := s.describe(true)

		require.Contains(t, plan, "A start resumes")
		require.Contains(t, plan, "Without that state, as after a reset, "+want)
	}
}

// Read finds a damaged record. Verify also finds the gap that it leaves, and plans to refetch the block (spec R7).
func TestDamagedBlock(t *testing.T) {
	dir := copySample(t)
	damageBlock5(t, dir)

	read, verified := open(t, dir), open(t, dir)
	require.NoError(t, read.Read(t.Context()))
	require.NoError(t, verified.Verify(t.Context()))

	require.Equal(t, 1, read.Faults)
	require.Equal(t, 2, verified.Faults)
	require.Equal(t, Faulty, verified.Worst)
	require.Contains(t, verified.Plan, "refetches block 5")
}

func TestRecordsReportDamageWithinRange(t *testing.T) {
	dir := copySample(t)
	damageBlock5(t, dir)

	var blocks []uint64
	damaged := 0
	require.NoError(t, open(t, dir).Records(t.Context(), 4, 6, func(r *Record) error {
		switch r.Kind {
		case "block":
			blocks = append(blocks, r.Block)
		case Damage:
			damaged++
		}
		return nil
	}))

	require.Equal(t, []uint64{4, 6}, blocks)
	require.Equal(t, 1, damaged)
}

func TestCanceledAudit(t *testing.T) {
	dir := copySample(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, open(t, dir).Verify(ctx), context.Canceled)
	require.ErrorIs(t, open(t, dir).Records(ctx, 0, math.MaxUint64, func(*Record) error { return nil }), context.Canceled)
}

// An ordered query is shown apart from operations, because it changes nothing (spec Q3).
func TestDumpShowsQueries(t *testing.T) {
	bundle := message.AppendBundle(nil, [][]byte{[]byte("get a"), {0xff}})
	list := describeRequests(&message.Payload{Requests: []message.Request{
		{Type: message.RequestQuery, Session: message.SessionID{Seq: 3}, Number: 7, Op: bundle},
	}})

	require.Equal(t, "3.0", list[0].Session)
	require.Empty(t, list[0].Operations)
	require.Equal(t, []Operation{{Text: "get a", Data: []byte("get a")}, {Hex: "ff", Data: []byte{0xff}}}, list[0].Queries)
}

// A replica keeps the snapshots of an earlier generation for a while, and the fixed application may certify another
// state for one of their blocks meanwhile. That is no fault of the disk (spec C6).
func TestContradictedSnapshot(t *testing.T) {
	for _, tc := range []struct {
		snapshot recovery.Snapshot
		want     Severity
	}{
		{recovery.Snapshot{Seq: 8, Condition: recovery.Wrong, Again: 1}, Remark},
		{recovery.Snapshot{Seq: 8, Condition: recovery.Wrong, Again: 2}, Faulty},
		{recovery.Snapshot{Seq: 8, Condition: recovery.Damaged, Again: 1}, Faulty},
	} {
		a := open(t, copySample(t))
		require.NoError(t, a.Read(t.Context()))
		a.log.Again = 2
		a.checkSnapshot(&recovery.File{Snapshot: tc.snapshot, Problem: errors.New("the problem")})
		require.Len(t, a.Findings, 1)
		require.Equal(t, tc.want, a.Worst, "%+v: %s", tc.snapshot, a.Findings)
	}
}
