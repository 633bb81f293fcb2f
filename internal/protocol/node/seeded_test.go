//go:build twothirds_bug

package node_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Node, map[string]string{
		"M340": "TestOwnVotesCountInTheSameTurn", "M462": "TestMemberThatIsBehindDoesNotConfirm", "M466": "TestMemberThatIsBehindDoesNotConfirm",
		"M502": "TestOrderedOpeningGetsAReservation",
	}, "M604") // adversary/sim finds it
}
