package plan_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func member(id message.ReplicaID, power uint64) message.Member {
	return message.Member{ID: id, Key: message.PublicKey{byte(id) + 1}, Power: power, Address: string(rune('a' + id))}
}

// founders returns a plan for four founders. The last has power 2.
func founders(t *testing.T) *plan.Plan {
	g := message.Genesis{Name: "plan", Interval: 16}
	for id := range message.ReplicaID(4) {
		g.Members = append(g.Members, member(id, 1+uint64(id/3)))
	}
	history, err := g.Epochs(nil, nil)
	require.NoError(t, err)
	return plan.New(history)
}

// Members enter and leave as observers, in as few steps as possible, and only the addresses that were named are
// recorded (spec G2).
func TestSteps(t *testing.T) {
	for want, edit := range map[string]func(*plan.Plan) error{
		"A1B1C1D2e0":                     func(p *plan.Plan) error { return p.Add(member(p.NextID(), 0)) },
		"A1B1C1D2e0 A1B1C1D2e3":          func(p *plan.Plan) error { return p.Add(member(p.NextID(), 3)) },
		"A1B0C1D2 A1C1D2":                func(p *plan.Plan) error { return p.Remove(1) },
		"A1B1C1D2e0 A1B1C1D0e2 A1B1C1e2": func(p *plan.Plan) error { return p.Replace(3, member(p.NextID(), 0)) },
		"A5B1C1z2":                       func(p *plan.Plan) error { return errors.Join(p.Power(0, 5), p.Move(3, "z")) },
		"A1B1C1D2e0f0 A0B1C1D2e1f0 B1C1D2e1f0": func(p *plan.Plan) error {
			return errors.Join(p.Replace(0, member(p.NextID(), 0)), p.Add(member(p.NextID(), 0)))
		},
	} {
		p := founders(t)
		require.NoError(t, edit(p))
		steps, err := p.Steps()
		require.NoError(t, err)
		var got strings.Builder
		for i, s := range steps {
			require.Equal(t, s.Before.Digest(), s.Change.From)
			require.Equal(t, message.Epoch(i+1), s.After.Epoch())
			for _, m := range s.Change.To {
				fmt.Fprintf(&got, "%s%d", cmp.Or(m.Address, string(rune('A'+m.ID))), m.Power) // in upper case without an address
			}
			got.WriteString(" ")
		}
		require.Equal(t, want+" ", got.String())
	}
}

func TestMistakes(t *testing.T) {
	p := founders(t)
	require.ErrorContains(t, p.Remove(9), "replica 9 is not a member")
	require.ErrorContains(t, p.Replace(0, member(0, 1)), "needs a new key")
	require.NoError(t, p.Power(0, 1))
	_, err := p.Steps()
	require.ErrorIs(t, err, plan.ErrNothing)
	require.NoError(t, errors.Join(p.Remove(0), p.Remove(1), p.Remove(2), p.Power(3, 0)))
	require.ErrorContains(t, p.Add(member(0, 1)), "needs a new key")
	_, err = p.Steps()
	require.ErrorContains(t, err, "no voter would be left")
}

// Two plans that begin with the same step share no id, so neither can continue the other (spec G15).
func TestPlansHaveTheirOwnIDs(t *testing.T) {
	first := func(replaced message.ReplicaID, forced bool) *message.Change {
		p := founders(t)
		require.NoError(t, p.Replace(replaced, member(4, 0)))
		steps, err := p.Steps()
		require.NoError(t, err)
		plan.Bind(steps, forced)
		require.True(t, steps[2].Change.Step.Follows(steps[1].Change.Step))
		require.False(t, steps[2].Change.Step.Follows(steps[0].Change.Step))
		return steps[0].Change
	}
	copied := first(1, false)
	require.Equal(t, first(1, false).To, first(2, false).To)
	require.NotEqual(t, first(1, false).Step, first(2, false).Step)
	require.NotEqual(t, first(1, false).Step, first(1, true).Step)
	require.Equal(t, copied, first(1, false))
}

func TestCancelKeepsTheMembers(t *testing.T) {
	steps, err := founders(t).Cancel()
	require.NoError(t, err)
	require.Equal(t, steps[0].Before.List(), steps[0].Change.To)
	require.Contains(t, steps[0].Effects(), "the members stay the same, and all other plans are cancelled")
}

func TestWeakens(t *testing.T) {
	members := func(powers ...uint64) *message.Members {
		var list []message.Member
		for id, power := range powers {
			list = append(list, member(message.ReplicaID(id), power))
		}
		m, err := message.NewMembers(1, list)
		require.NoError(t, err)
		return m
	}
	for _, c := range []struct {
		start, after *message.Members
		want         string
	}{
		{members(1, 1, 1, 1), members(2, 2, 2, 1), ""},
		{members(1, 1, 1, 1), members(1, 1, 2, 1), "the failure of replica 2 alone would stop the cluster"},
		{members(1, 1, 1, 1), members(2, 2, 2, 0), "the failure of replica 0 alone would stop the cluster"},
		{members(1, 1, 2, 1), members(1, 1, 9, 1), ""},
		{members(1, 1, 2, 1), members(1, 1, 0, 1), "the voters would have power 3, so the cluster would tolerate no fault"},
	} {
		require.Equal(t, c.want, plan.Step{After: c.after}.Weakens(c.start))
	}
}

func TestWeaknesses(t *testing.T) {
	for _, c := range []struct {
		powers []uint64
		want   []string
	}{
		{[]uint64{1, 1, 1, 1}, nil},
		{[]uint64{2, 1, 1, 1, 1, 1}, nil},
		{[]uint64{2, 1, 1, 1}, []string{"the failure of replica 0 alone would stop the cluster"}},
		{[]uint64{1, 1, 1}, []string{"the cluster tolerates no fault"}},
	} {
		var list []message.Member
		for id, power := range c.powers {
			list = append(list, member(message.ReplicaID(id), power))
		}
		members, err := message.NewMembers(0, list)
		require.NoError(t, err)

		require.Equal(t, c.want, plan.Weaknesses(members), c.powers)
	}
}
