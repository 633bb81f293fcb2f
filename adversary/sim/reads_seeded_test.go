//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// A read point that is wrong or ignored shows as a stale answer in the history (spec Q1).
func TestSeededReads(t *testing.T) {
	requireFound(t, emptyVoters(1), "M295", "Q1")
	requireFound(t, buried(1), "M296", "Q1")
	requireFound(t, buried(1), "M297", "Q1")
}

func TestSeededAnswers(t *testing.T) {
	requireFound(t, confirmed("wrong-bodies"), "M619", "Q1", "Q5", "Q7")
	requireFound(t, confirmed("only-hashes"), "M620", "I13")
	requireFound(t, confirmed("no-answers"), "M621", "I13")
	requireFound(t, confirmed("forged-answers"), "M623", "Q7")
	requireFound(t, confirmed("signed-lies"), "M624", "W9")
	requireFound(t, confirmed("signed-lies"), "M626", "W9")

	requireFound(t, misledVoter(), "M631", "G16")
	requireFound(t, misledVoter(), "M632", "G16")

	// No correct client asks for this, so only the faulty one can find it.
	lagging := buried(1)
	lagging.CertifiedReads = true
	requireFound(t, lagging, "M625", "Q7")
}

func TestSeededMemberReads(t *testing.T) {
	for _, id := range []string{"M656", "M657", "M658", "M659", "M660"} {
		requireFound(t, readingMembers("false-points"), id, "Q9")
	}
	requireFound(t, leavingCallers(), "M661", "Q9")
}

func TestSeededViews(t *testing.T) {
	requireFound(t, heldViews(1), "M662", "Q8")
	requireFound(t, heldViews(4), "M663", "Q8")
	requireFound(t, heldViews(1), "M664", "Q8")
}

// leavingCallers returns a scenario in which a round may end while its request is in flight, because its callers give up.
func leavingCallers() sim.Scenario {
	sc := olderMembers()
	sc.Links = sim.Links{DelayMin: clock.Millisecond, DelayMax: 20 * clock.Millisecond}
	return sc
}
