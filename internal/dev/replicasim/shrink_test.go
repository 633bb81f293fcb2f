package replicasim

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// shrink returns a smaller schedule that still fails. A candidate is tried up to repeats times, because the order of
// goroutines differs from run to run. No run begins after ctx has ended.
func shrink(ctx context.Context, s schedule, fails func(schedule) bool) schedule {
	try := func(candidate schedule) bool {
		for i := 0; i < repeats && ctx.Err() == nil; i++ {
			if fails(candidate) {
				s = candidate
				return true
			}
		}
		return false
	}
	for size := max(len(s.actions)/2, 1); size > 0; size /= 2 {
		for end := len(s.actions); end > 0; end -= size {
			try(schedule{s.config, slices.Concat(s.actions[:max(end-size, 0)], s.actions[end:])})
		}
	}
	for _, simplify := range []func(*config){
		func(c *config) { c.Byzantine, c.Behaviour = nil, "" },
		func(c *config) { c.Wrong = nil },
		func(c *config) { c.Homes = false },
		func(c *config) { c.Watch = 0 },
		func(c *config) { c.Lossy = false },
	} {
		candidate := s
		simplify(&candidate.config)
		if candidate.String() != s.String() {
			try(candidate)
		}
	}
	for i := range s.actions {
		for j := len(s.actions[i].On) - 1; j >= 0 && len(s.actions[i].On) > 1; j-- {
			candidate := schedule{s.config, slices.Clone(s.actions)}
			candidate.actions[i].On = slices.Delete(slices.Clone(s.actions[i].On), j, j+1)
			try(candidate)
		}
	}
	return s
}

// The failure needs two of the actions, and shows only in the last of the repeated runs.
func TestShrinkRepeatsCandidates(t *testing.T) {
	s := generate(1, false)
	s.config.Wrong = []int{1}
	s.actions = slices.Concat([]action{{Do: "first", On: []int{0, 2, 3}}}, s.actions, []action{{Do: "second"}}, s.actions)
	runs := 0
	small := shrink(t.Context(), s, func(s schedule) bool {
		runs++
		return runs%repeats == 0 &&
			slices.ContainsFunc(s.actions, func(a action) bool { return a.Do == "first" && slices.Contains(a.On, 2) }) &&
			slices.ContainsFunc(s.actions, func(a action) bool { return a.Do == "second" })
	})
	require.Equal(t, []action{{Do: "first", On: []int{2}}, {Do: "second"}}, small.actions)
	require.Empty(t, small.config.Wrong)
}
