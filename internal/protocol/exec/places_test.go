package exec_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// offeredPlaces returns the places of a batch in which one request is repeated, and the identities of its operations in
// the batch's order.
func offeredPlaces(t *testing.T) (*exec.Places, []exec.Identity) {
	r := opened(t)
	r.execute(bundle(alice, 1, "a b c"), operation(bob, 1, "d"), bundle(alice, 1, "a b c"), bundle(alice, 2, "e f"))
	var ops []exec.Identity
	for q := range r.app.batch.Executed {
		for index := range q.Count() {
			ops = append(ops, exec.Identity{Client: q.Client, Session: q.Session, Number: q.Number, Index: index})
		}
	}
	return exec.NewPlaces(r.app.batch), ops
}

// mayPostpone is the model of Postponable for the first of the remaining operations. A client submits again the rest of a
// request from its first postponed operation on, so all of that rest must be skipped, and none of it may be executed.
func mayPostpone(all, remaining, executed []exec.Identity) bool {
	skipped := slices.DeleteFunc(slices.Clone(remaining), func(op exec.Identity) bool { return op.Client != remaining[0].Client })
	for _, op := range skipped {
		follows := func(next exec.Identity) bool {
			return next.Session == op.Session && next.Number == op.Number && next.Index == op.Index+1
		}
		if slices.Contains(executed, op) || slices.ContainsFunc(all, follows) && !slices.ContainsFunc(skipped, follows) {
			return false
		}
	}
	return true
}

// However an application rearranges a block, no operation is both executed and submitted again (spec X14).
func TestPostponableAgreesWithAModel(t *testing.T) {
	places, offered := offeredPlaces(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		ops := slices.Clone(offered)
		ops[random.IntN(len(ops))].Client = []message.PublicKey{alice, bob}[random.IntN(2)]
		executed := slices.Clone(ops[random.IntN(len(ops)):][:random.IntN(2)])
		random.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })

		may := places.Postponable(ops, executed)

		for i := range ops {
			require.Equal(t, mayPostpone(ops, ops[i:], executed), may[i], "operation %d of %v after %v", i, ops, executed)
		}
	}
}

// Nothing is postponed if the application has executed an operation that could be any, or has repeated one (spec X14).
func TestUnclearOperationsAreNotPostponable(t *testing.T) {
	places, ops := offeredPlaces(t)
	none := make([]bool, len(ops))
	repeated := slices.Clone(ops)
	repeated[0] = ops[3]

	require.NotContains(t, places.Postponable(ops, nil), false)
	require.Equal(t, none, places.Postponable(ops, []exec.Identity{{}}))
	require.Equal(t, none, places.Postponable(repeated, nil))
}

// An operation is found by its identity, and one that the batch does not have stays where it is.
func TestPlacesOfOperations(t *testing.T) {
	places, ops := offeredPlaces(t)
	before, after := ops[3], ops[3]
	before.Index--
	after.Index++

	for position, op := range ops {
		require.True(t, places.Has(op))
		require.Equal(t, position, places.Position(9, op))
	}
	for _, unknown := range []exec.Identity{{}, before, after} {
		require.False(t, places.Has(unknown))
		require.Equal(t, 9, places.Position(9, unknown))
	}
}
