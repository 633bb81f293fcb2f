//go:build twothirds_bug

package session_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Session, map[string]string{
		"M72": "TestEvictedSessionNeverExecutesAgain",
		"M80": "TestIDIsThePlaceOfTheOpening",
		"M96": "TestEvictsTheLeastRecentlyUsed",

		"M102": "TestBundleIsOneRequest",
		"M124": "TestVersionRisesWithoutTheOthers",
		"M125": "TestVersionNeverFalls",
		"M126": "TestVersionRisesWhenAllMembersSupportIt",
		"M127": "TestVersionsAcrossSnapshots",
		"M128": "TestPlayable",
		"M133": "TestCertify",
		"M168": "TestMembersKeepTheirSessions",
		"M169": "TestOffersOfLevelZeroDoNotComeBack",
		"M170": "TestOnlyIdleSessionsAreEvicted",
		"M171": "TestTicksEndPeriods",
		"M172": "TestCheckpointsCoverResults",
		"M173": "TestCheckpointsCoverResults",

		"M48":  "TestMembersChangeAfterTheLastBlock",
		"M227": "TestOneChangeInAnEpoch",
		"M228": "TestChangeNeedsLevelOne",
		"M229": "TestCheckpointsCoverTheMembers",
		"M248": "TestOffersOfNewMembersAreCleared",
		"M249": "TestOnlyVotersDecideVersions",
		"M461": "TestStepContinuesItsOwnPlan",
		"M465": "TestLevelTwoKeepsOffersAndPeriods",
		"M501": "TestEachMemberHasItsShare",
		"M610": "TestRepliesAgainstMap",
		"M611": "TestLevelsAcrossSnapshots",
	}, "M46", "M62", "M582", "M583")
}
