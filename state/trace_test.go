package state_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/history"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

// An envelope that is postponed keeps its nonce free, and only its execution is part of the history (spec K11, X20).
func TestPostponedEnvelopesInTheSimulator(t *testing.T) {
	longtest.Slow(t)
	rules := signedRules
	rules.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.Set(tx.User(), op.Data)
		return make([]byte, 20<<10), nil
	}
	var mu sync.Mutex
	calls := 0
	open := func(dir string) (*state.Store, error) {
		s, err := rules.Open(dir)
		if err != nil {
			return nil, err
		}
		traced, _ := extension.As[history.Store](s)
		traced.OnCall(func(c *history.Call) {
			if c.Kind == history.Operation && (c.Result[0] != result.Succeeded || len(c.Writes) != 1) {
				panic("the history has an attempt: " + string(c.Result[:min(len(c.Result), 60)]))
			}
			mu.Lock()
			defer mu.Unlock()
			calls++
		})
		return s, nil
	}
	draw := func(src adversary.Source) []byte {
		return envelope(t, string(rune('a'+src.Draw("user", 1<<14))), "shop", src.Draw("nonce", 1<<60), "x"+string(rune(src.Draw("payload", 1<<14))))
	}
	sc := postponingScenario()
	sc.ReplyBytes = 128 << 10

	r := adversary.Run(t, sc, adversary.ForDir(open), adversary.Workload(draw))

	require.Positive(t, r.Marks["request postponed"])
	require.Positive(t, calls)
}
