package exec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The application executes each operation once, and the observer gets the results before any client does (spec X1).
// Neither Guard nor Versions is required.
func TestOperationsAreExecutedOnce(t *testing.T) {
	r := opened(t, func(cfg *exec.Config) { cfg.Guard, cfg.App.Versions = nil, nil })
	d := r.decide(operation(alice, 1, "a"), operation(alice, 1, "x"), query(bob, 1), bundle(bob, 2, "b c"))
	var observed [][]byte

	_, err := r.Execute(d, r, func(_ exec.Batch, results [][]byte) error {
		require.Empty(t, r.replies)
		observed = results
		return nil
	})

	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte("a"), []byte("ab"), []byte("abc")}, observed)
	require.Equal(t, d.Point, r.Point())
	require.NotPanics(t, func() {
		for range r.app.batch.Executed {
			break
		}
	})
}

// Only a checkpoint has digests, and only the block after it gets the state before it (spec C1, X7).
func TestDigestsBelongToCheckpoints(t *testing.T) {
	r := start(t)
	require.False(t, r.AtCheckpoint())

	require.Equal(t, core.Executed{Seq: 1}, r.execute())
	_, err := r.Digest()
	require.NoError(t, err)
	checkpoint := r.execute()
	require.Zero(t, r.app.batch.Before)
	require.Equal(t, core.Executed{Seq: 2, State: r.app.Digest(), Clients: r.Table().Digest()}, checkpoint)
	r.app.broken = "Digest"
	_, err = r.Digest()
	require.ErrorIs(t, err, errBroken)
	r.execute()
	require.Equal(t, checkpoint.State, r.app.batch.Before)
}

// A block that fails has no replies and no digests, and is not the last executed block (spec X7).
func TestFailedBlockIsNotReported(t *testing.T) {
	for name, c := range map[string]struct {
		execute  func(exec.Batch) [][]byte
		observed bool
		want     error
	}{
		"panic":            {execute: func(exec.Batch) [][]byte { panic(exec.Aborted{Cause: errBroken}) }, want: errBroken},
		"too many results": {execute: func(exec.Batch) [][]byte { return [][]byte{nil} }, want: exec.ErrApplication},
		"observer":         {execute: func(exec.Batch) [][]byte { return nil }, observed: true, want: errBroken},
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, func(cfg *exec.Config) { cfg.App.Execute = c.execute })
			r.decide()
			checkpoint := r.decide().Point
			r.Load(r.Table(), checkpoint)
			observed := false

			e, err := r.Execute(r.decide(opening(alice, 1)), r, func(exec.Batch, [][]byte) error { observed = true; return errBroken })

			require.ErrorIs(t, err, c.want)
			require.Equal(t, core.Executed{Seq: 2}, e)
			require.Equal(t, checkpoint, r.Point())
			require.Equal(t, c.observed, observed)
			require.Empty(t, r.replies)
		})
	}
}

// Only a client's single operation needs its digest, with which its result is signed. It gets one in an old block too (spec X3).
func TestRequestDigestsAreKeptForSigning(t *testing.T) {
	r := opened(t)
	signable := operation(alice, 1, "a")
	digests := func() (list []message.Digest) {
		for _, o := range r.app.batch.Outcomes {
			list = append(list, o.Reply.Request)
		}
		return list
	}

	r.execute(signable, operation(alice, 1, "duplicate"), bundle(alice, 2, "b"), operation(self, 1, "c"))
	require.Equal(t, []message.Digest{signable.Digest(r.cfg.Cluster), {}, {}, {}}, digests())
	late := operation(alice, 3, "d")
	old := r.decide(late)
	old.Old = true
	require.NoError(t, r.Apply(old, nil, nil))
	require.Equal(t, []message.Digest{late.Digest(r.cfg.Cluster)}, digests())
}

// A replica that executes its log again must reach both digests of a stable checkpoint of its generation (spec C2, C6).
func TestDiverged(t *testing.T) {
	own := core.Executed{Seq: 2, State: message.Digest{1}, Clients: message.Digest{2}}
	stable := func(state, clients message.Digest) *message.CheckpointCert {
		return &message.CheckpointCert{Seq: own.Seq, State: state, Clients: clients}
	}
	var diverged *core.DivergedError

	require.NoError(t, exec.Diverged(own, nil, 0))
	require.NoError(t, exec.Diverged(own, stable(own.State, own.Clients), 0))
	require.ErrorAs(t, exec.Diverged(own, stable(message.Digest{3}, own.Clients), 0), &diverged)
	require.ErrorAs(t, exec.Diverged(own, stable(own.State, message.Digest{3}), 0), &diverged)
	require.NoError(t, exec.Diverged(own, stable(message.Digest{3}, own.Clients), 1))
}
