package pbft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

type executeFunc func(*pbft.Block) [][]byte

func (f executeFunc) Execute(b *pbft.Block) [][]byte { return f(b) }
func (executeFunc) Digest() pbft.Digest              { return pbft.Digest{} }

// An application that wraps another one never has an operation postponed that it may have executed (spec X14).
func TestBudgetAppliesOnlyToTheReplicasBlock(t *testing.T) {
	costly := func(b *pbft.Block) [][]byte {
		return b.Each(func(_ pbft.Op, budget *pbft.Budget) []byte {
			budget.Charge(exec.SharedBytes, 0)
			return []byte("executed")
		})
	}
	for name, c := range map[string]struct {
		execute  executeFunc
		executed int
	}{
		"the block itself": {costly, 1},
		"a copy":           {func(b *pbft.Block) [][]byte { return costly(new(*b)) }, 3},
		"other operations": {func(b *pbft.Block) [][]byte {
			b.Ops = b.Ops[:2]
			return append(costly(b), []byte("executed"))
		}, 3},
		"a second call": {func(b *pbft.Block) [][]byte {
			b.Each(func(pbft.Op, *pbft.Budget) []byte { return nil })
			return costly(b)
		}, 3},
	} {
		batch := exec.Batch{
			Level:    message.BudgetLevel,
			Requests: []message.Request{{Type: message.RequestBundle, Op: message.AppendBundle(nil, make([][]byte, 3))}},
			Outcomes: []session.Outcome{{Verdict: session.Execute}},
		}

		results := exec.Bind(c.execute).Execute(batch)

		require.Equal(t, c.executed, batch.Operations(), name)
		require.Len(t, results, c.executed, name)
		require.NotContains(t, results, []byte(nil), name)
	}
}
