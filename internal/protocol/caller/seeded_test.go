//go:build twothirds_bug

package caller_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Client, map[string]string{
		"M73": "TestRepliesThatDifferAnywhereDoNotMatch",

		"M134": "TestKeptNumberIsAwaited",
		"M158": "TestFastFormerPrimaryIsLeft",
		"M199": "TestReplacedPrimaryIsLeft",
		"M260": "TestChangeDiscardsReplies",
		"M261": "TestViewsBeginAgain",
		"M262": "TestRetryAsksForTheEpoch",
		"M290": "TestFaultyReplierIsReplaced",
		"M291": "TestDifferingRepliesAskTheRest",
		"M292": "TestCreepingReplierIsReplaced",
		"M293": "TestRepliersAreChosenAnewAfterAChange",
		"M294": "TestDifferingRepliesAskTheRest",
		"M530": "TestOnlyTheHomeIsTrusted",
		"M531": "TestTrustFollowsTheKey",
		"M615": "TestExpiredSession",
		"M644": "TestResultOutlastsForgetting",
	}, "M580", "M581") // adversary/sim finds these
}
