package exec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// resume restarts the replica, and takes its session table to where the application stands.
func (r *replica) resume() ([]core.Executed, error) {
	r.restart()
	return r.Resume(func(visit func(*core.Decided) error) error {
		for _, d := range r.log[:r.app.applied] {
			if err := visit(d); err != nil {
				return err
			}
		}
		return nil
	}, nil)
}

// Wherever a replica stops, it resumes with the same session table and checkpoints, and executes nothing (spec X7).
func TestResumeRepeatsTheCheckpoints(t *testing.T) {
	r := opened(t)
	var checkpoints []core.Executed
	for number := range uint64(4) {
		e := r.execute(operation(alice, number+1, "a"), bundle(bob, number+1, "b c"))
		if r.AtCheckpoint() {
			checkpoints = append(checkpoints, e)
		}
		point, table, state := r.Point(), r.Table().Digest(), r.app.Digest()

		passed, err := r.resume()

		require.NoError(t, err)
		require.Equal(t, checkpoints, passed)
		require.Equal(t, point, r.Point())
		require.Equal(t, table, r.Table().Digest())
		require.Equal(t, state, r.app.Digest())
	}
}

// A replica does not resume beyond a block whose meta is lost or wrong, and its error says which it is (spec X7).
func TestResumeRefusesBadMeta(t *testing.T) {
	r := opened(t)
	r.execute()
	r.execute(bundle(alice, 1, "a b"))
	point, good := r.Point(), r.app.metas[3]
	refuses := func(meta []byte, want error) {
		t.Helper()
		r.app.metas[3] = meta
		_, err := r.resume()
		require.ErrorIs(t, err, want)
		require.EqualValues(t, 2, r.Point().Seq)
	}

	refuses(nil, exec.ErrNoMeta)
	refuses(exec.Meta(message.Point{Seq: 3}, message.Digest{}, [][]byte{nil, nil}, nil), exec.ErrAhead)
	refuses(exec.Meta(point, message.Digest{}, nil, nil), session.ErrResults)
	for n := 1; n < len(good); n++ {
		refuses(good[:n:n], exec.ErrApplication)
	}
	r.app.metas[3], r.app.broken = good, "Meta"
	require.ErrorIs(t, r.CheckApplied(point), errBroken)
	require.ErrorIs(t, r.CheckApplied(point), exec.ErrDiscardState)
}

// After Restore, a durable application must say that it stands at the snapshot's block (spec X7).
func TestCheckRestored(t *testing.T) {
	r := opened(t)

	require.NoError(t, r.CheckRestored())
	r.app.applied = 0
	require.ErrorIs(t, r.CheckRestored(), exec.ErrApplication)
	r.app.broken = "Applied"
	require.ErrorIs(t, r.CheckRestored(), errBroken)
}

// checkpoint executes blocks up to the next checkpoint, and returns the session tables that count if one must be saved.
func (r *replica) checkpoint(applied, saved message.Seq) []message.Seq {
	r.t.Helper()
	r.execute()
	r.execute()
	r.app.applied = applied
	base, tables, err := r.Checkpoint(saved)
	require.NoError(r.t, err)
	require.Equal(r.t, r.app.forgotten, base)
	return tables
}

// An application forgets its metas only up to a block whose state and session table are both durable (spec X7).
func TestForgetWaitsForStateAndTable(t *testing.T) {
	r := start(t)

	r.app.broken = "Forget"
	require.Equal(t, []message.Seq{2}, r.checkpoint(2, 0), "no table is durable, so Forget is not called")
	r.app.broken = ""
	require.Equal(t, []message.Seq{2, 4}, r.checkpoint(4, 2))
	require.Equal(t, []message.Seq{4, 6}, r.checkpoint(4, 4))
	require.Equal(t, []message.Seq{4, 6, 8}, r.checkpoint(4, 6))
	require.EqualValues(t, 4, r.app.forgotten, "the state after block 6 is not durable")
}

// No session table is saved twice, and none while the application lags 64 tables behind.
func TestSavedTablesAreBounded(t *testing.T) {
	r := start(t)
	r.SetTables([]message.Seq{2})

	require.Nil(t, r.checkpoint(0, 0))
	for n := 2; n <= 64; n++ {
		require.Len(t, r.checkpoint(0, 0), n)
	}
	require.Nil(t, r.checkpoint(0, 0))
	require.Equal(t, []message.Seq{128, 132}, r.checkpoint(132, 128))
}

func TestCheckpointReportsErrors(t *testing.T) {
	for _, method := range []string{"Applied", "Forget"} {
		r := start(t)
		r.checkpoint(2, 0)
		r.app.broken = method

		_, _, err := r.Checkpoint(2)

		require.ErrorIs(t, err, errBroken, method)
		require.ErrorIs(t, err, exec.ErrApplication, method)
	}
}

// A kill may come between the application's write and the record, so resumed blocks are recorded too.
func TestResumedBlocksAreRecorded(t *testing.T) {
	var recorded []any
	r := opened(t, func(c *exec.Config) {
		c.Record = func(b exec.Batch, results [][]byte) error {
			recorded = append(recorded, exec.Meta(b.Point, b.Before, results, nil))
			return nil
		}
	})
	r.execute()
	r.execute(operation(alice, 1, "a"), operation(alice, 1, "a"), bundle(bob, 1, "b c"))

	_, err := r.resume()

	require.NoError(t, err)
	require.Len(t, recorded, 6)
	require.Equal(t, recorded[:3], recorded[3:])
}

// A replica that has resumed can still sign the results of the blocks after its session table (spec X3, X7).
func TestResumedResultsCanBeSigned(t *testing.T) {
	r := opened(t)
	q := operation(alice, 1, "a")
	r.execute(q)

	_, err := r.resume()

	require.NoError(t, err)
	_, refusal := r.Table().Certify(q.Client, &message.Certify{Session: q.Session, Number: q.Number, Request: q.Digest(r.cfg.Cluster)})
	require.Zero(t, refusal)
}

// At any interval, at most one block in 128 gets a session table, whose size clients decide (spec X7).
func TestTablesAreSpacedAtEveryInterval(t *testing.T) {
	for interval, want := range map[message.Seq]int{1: 2, 2: 2, 3: 2, 7: 2, 64: 2, 100: 2, 128: 2, 150: 2, 300: 1} {
		r := start(t, func(cfg *exec.Config) { cfg.Interval = interval })
		due := 0

		for range 300 {
			r.execute()
			if r.TableDue() {
				due++
			}
		}

		require.Equal(t, want, due, "interval %d", interval)
	}
}
