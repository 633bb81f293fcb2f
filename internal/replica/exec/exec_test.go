package exec_test

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/replica/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// store is a durable application without operations that can be frozen.
type store struct {
	applied, forgotten message.Seq
	writes             int
}

func (a *store) Applied() (message.Seq, error)  { return a.applied, nil }
func (*store) Meta(message.Seq) ([]byte, error) { return nil, nil }

func (a *store) Forget(through message.Seq) error {
	a.forgotten = through
	return nil
}

func (a *store) Freeze() (func(io.Writer) error, error) {
	return func(io.Writer) error { a.writes++; return nil }, nil
}

// newExecutor returns an executor for which each block is a checkpoint.
func newExecutor(t *testing.T, app *store) *exec.Executor {
	members, err := message.NewMembers(0, []message.Member{{Key: message.PublicKey{1}, Power: 1}})
	require.NoError(t, err)
	x := exec.New(exec.Config{Members: members, Interval: 1, App: exec.App{
		Value: app, Execute: func(exec.Batch) [][]byte { return nil }, Digest: func() message.Digest { return message.Digest{1} },
	}})
	require.NoError(t, x.AskVersions())
	return x
}

// An application forgets its metas only up to a block whose state and session table are both durable (spec X7).
func TestForgetWaitsForStateAndTable(t *testing.T) {
	app := new(store)
	x := newExecutor(t, app)
	next := func(applied, saved message.Seq) []message.Seq {
		d := core.Decided{Point: message.Point{Seq: x.Point().Seq + 1}, Block: message.Block{Payload: new(message.Payload)}}
		_, err := x.Execute(&d, nil, nil)
		require.NoError(t, err)
		app.applied = applied
		base, tables, err := x.Checkpoint(saved)
		require.NoError(t, err)
		require.Equal(t, app.forgotten, base)
		return tables
	}

	require.Equal(t, []message.Seq{1}, next(1, 0))
	require.Zero(t, app.forgotten, "no table is durable")
	require.Equal(t, []message.Seq{1, 2}, next(2, 1))
	require.Equal(t, []message.Seq{2, 3}, next(2, 2))
	require.Equal(t, []message.Seq{2, 3, 4}, next(2, 3))
	require.EqualValues(t, 2, app.forgotten, "the state after block 3 is not durable")
}

type fullDisk struct{}

var errFull = errors.New("the disk is full")

func (fullDisk) Write([]byte) (int, error) { return 0, errFull }

// The function that Freeze returns is called although the snapshot has failed already, so that it releases its view.
func TestFrozenStateIsReleased(t *testing.T) {
	app := new(store)
	rest, err := newExecutor(t, app).Snapshot(fullDisk{})
	require.NoError(t, err)

	err = rest(fullDisk{})

	require.ErrorIs(t, err, errFull)
	require.Equal(t, 1, app.writes)
}
