package exec_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// postponing returns a replica whose application returns each operation as its result, and postpones those named "later".
func postponing(t *testing.T) *replica {
	return opened(t, func(cfg *exec.Config) {
		a := cfg.App.Value.(*ledger)
		cfg.App.Execute = func(b exec.Batch) [][]byte {
			var results [][]byte
			var postponed []bool
			for op := range b.Offered {
				results = append(results, op)
				postponed = append(postponed, string(op) == "later")
			}
			a.applied, a.metas[b.Point.Seq] = b.Point.Seq, exec.Meta(b.Point, b.Before, results, postponed)
			kept := b.Postpone(results, postponed)
			a.batch = b
			a.batch.Outcomes = slices.Clone(b.Outcomes)
			return kept
		}
	})
}

// partlyPostponed is a block with a bundle that is postponed in part, an operation that is executed and then repeated,
// and a postponed one.
func partlyPostponed() []message.Request {
	return []message.Request{bundle(alice, 1, "a later later"), operation(self, 1, "b"), operation(self, 1, "b"), operation(bob, 1, "later")}
}

// Postponed operations count as offered but not as executed, and their clients get no result for them (spec X15).
func TestPostponedOperationsAreNotExecuted(t *testing.T) {
	r := postponing(t)

	r.execute(partlyPostponed()...)

	var executed []message.Request
	for q := range r.app.batch.Executed {
		executed = append(executed, *q)
	}
	require.Equal(t, []message.Request{bundle(alice, 1, "a"), operation(self, 1, "b")}, executed)
	require.Equal(t, []int{1, 2, 4}, r.app.batch.Postponed())
	var codes []message.ReplyCode
	for _, reply := range r.replies {
		codes = append(codes, reply.Code)
	}
	ok, postponed := message.ReplyOK, message.ReplyPostponed
	require.Equal(t, []message.ReplyCode{ok, postponed, ok, ok, postponed}, codes)
	require.NotPanics(t, func() {
		for range r.app.batch.Offered {
			break
		}
	})
}

// A restarted replica postpones the same operations, or it would give their clients results that never were (spec X7).
func TestResumeRepeatsPostponements(t *testing.T) {
	r := postponing(t)
	r.execute(partlyPostponed()...)
	want := r.Table().Digest()

	_, err := r.resume()

	require.NoError(t, err)
	require.Equal(t, want, r.Table().Digest())
}

// Postpone changes nothing if no operation is postponed, or if the session table is about to refuse the results.
func TestPostponeLeavesOtherResults(t *testing.T) {
	b := exec.Batch{Requests: []message.Request{bundle(alice, 1, "a b")}, Outcomes: []session.Outcome{{Verdict: session.Execute}}}

	require.Len(t, b.Postpone(make([][]byte, 2), nil), 2)
	require.Len(t, b.Postpone(make([][]byte, 3), []bool{false, true, true}), 3)
	require.Empty(t, b.Postponed())
}
