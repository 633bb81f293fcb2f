package kvstore

import (
	"context"
	"testing"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// lossy is an engine that acknowledges each transaction, although only node 0 executes it.
type lossy struct {
	Engine
	first abci.Application
}

func (l lossy) Dial(context.Context, int) (benchmarks.Caller, error) { return l, nil }
func (lossy) Check(context.Context, uint64, uint64) error            { return nil }
func (lossy) Kill(int) error                                         { return nil }

func (l lossy) Do(ctx context.Context, tx []byte) error {
	_, err := l.first.FinalizeBlock(ctx, &abci.RequestFinalizeBlock{Txs: [][]byte{tx}})
	if err == nil {
		_, err = l.first.Commit(ctx, nil)
	}
	return err
}

func TestCheckFindsLostTransaction(t *testing.T) {
	var committed [][]byte
	s, err := Start(20, func(newApp NewApp) (Engine, error) {
		newApp(1, nil)
		return lossy{first: newApp(0, func(txs ...[]byte) { committed = txs })}, nil
	})
	require.NoError(t, err)
	c, err := s.Dial(t.Context(), 0)
	require.NoError(t, err)
	require.NoError(t, c.Do(t.Context(), nil))
	require.Equal(t, [][]byte{[]byte("0000000000000001=000")}, committed)
	require.ErrorContains(t, s.Check(t.Context(), 1, 1), `node 1 has "" under the acknowledged key 0000000000000001`)
	require.NoError(t, s.Kill(1))
	require.NoError(t, s.Check(t.Context(), 1, 1))
}
