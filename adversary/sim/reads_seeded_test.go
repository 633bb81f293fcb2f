//go:build twothirds_bug

package sim_test

import "testing"

// A read point that is wrong or ignored shows as a stale answer in the history (spec Q1).
func TestSeededReads(t *testing.T) {
	requireFound(t, emptyVoters(1), "M295", "Q1")
	requireFound(t, buried(1), "M296", "Q1")
	requireFound(t, buried(1), "M297", "Q1")
}
