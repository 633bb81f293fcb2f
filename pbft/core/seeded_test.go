//go:build twothirds_bug

package core_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

// tests names a test that fails for each bug that makes no trace fail by itself.
var tests = map[string]string{
	"M47":  "TestAnInstalledStateEndsPrepares",
	"M137": "TestAReplicaThatFellBackRemembersItsVotes",
	"M159": "TestViewChangeWaitsForLostBlocks",
	"M160": "TestCommitWaitsForLostBlocks",
	"M174": "TestLapsedLevelIsNotProposed",
	"M288": "TestPrematureBlockGetsNoVote",
	"M289": "TestRequestWaitsForItsLevel",
	"M480": "TestPrematureChangeGetsNoVote",
	"M175": "TestRefusedOpeningsDeposeNobody",
	"M403": "TestViewThatOmitsARequestIsNoProgress",
	"M406": "TestBusyPrimaryFillsTheWindow",
	"M410": "TestRequestSpreadsAcrossShortViews",

	"M05": "TestCommitFollowsTheCertificate",
	"M06": "TestCommitsOfTheViewBeforeStillDecide",
	"M07": "TestVotesGiveWayInPlace",
	"M10": "TestCertificateMustCoverTheAnswer",
	"M12": "TestProposalOfABackupIsDropped",
	"M27": "TestOldestRequestBecomesOverdue",
	"M29": "TestBackoffFallsSlowly",
	"M32": "TestRestartedBackupIsMute",
	"M36": "TestRestartFindsWhereItWas",
	"M42": "TestStatusMovesNoCheckpoint",
	"M43": "TestBodyMayComeFromAnyone",
	"M51": "TestUnsignedHeadersGiveWay",
	"M59": "TestTurnsGoInOrder",
	"M61": "TestUnitIgnoresThePrimary",
	"M67": "TestCommitsStayOnOneChain",
	"M68": "TestNewViewTimerStartsAtQuorum",
	"M76": "TestDuplicateOfAnExecutedRequestIsVotedFor",
	"M81": "TestCommitNeedsBodies",
	"M87": "TestEarlyResignationCounts",
	"M88": "TestRequestsAreForwardedAgain",
	"M89": "TestRestartBeginsWithoutBackoff",
	"M90": "TestBackoffFallsSlowly",
	"M91": "TestPrimaryStopsAtTheHighMark",
	"M92": "TestEvidenceIsKeptOnce",
	"M93": "TestOneNewViewForManyQuestions",
	"M94": "TestCommitCertificateOvertakesNewView",
	"M95": "TestAnswersPerTurn",
	"M97": "TestPausesPutOffTwice",
	"M99": "TestTimeoutCountsFromTheEndOfAHoldUp/lag",

	"M104": "TestNewViewNeedsItsBlocks",
	"M105": "TestAnothersNumberMeetsNothing",
	"M106": "TestOtherPullsHoldUpNone",
	"M107": "TestReasonsToLeaveAreDurable",
	"M108": "TestRequestsOutsideAnyView",
	"M109": "TestOvertakenPrimarySignsNothing",
	"M110": "TestBlocksForANewViewComeInParts",
	"M111": "TestHeadersForANewView",
	"M112": "TestMuteReplicasMissTheirPrimary",
	"M113": "TestCommitsGoOnAboveACheckpoint",
	"M114": "TestClientsOfSlowApplicationsDeposeNobody",
	"M115": "TestTimeoutCountsFromTheEndOfAHoldUp/window",

	"M117": "TestMendersInAnyOrder",
	"M118": "TestOneIsMended",
	"M119": "TestMendersInAnyOrder",
	"M120": "TestMendersInAnyOrder",
	"M121": "TestMendersInAnyOrder",

	"M194": "TestBytesInFlightFollowTheRate",
	"M563": "TestInvalidPiecesEndWithTheirView",
	"M200": "TestInventedKeysHaveOneShare",
	"M201": "TestTurnsOverSources",
	"M202": "TestFullPoolMakesRoom",
	"M203": "TestForwardedFirstIsNotStuck",
	"M204": "TestEarlyListIsShared",
	"M206": "TestWhatIsNeverEvicted",
	"M210": "TestBlockSpaceIsSharedOnNarrowLinks/ordinary",
	"M211": "TestBlockSpaceIsSharedOnNarrowLinks/overdue",

	"M75":  "TestReleaseRestsOnWhatIsDurable",
	"M116": "TestReleaseRestsOnWhatIsDurable",

	"M49":  "TestMessagesOfAnEarlierEpochDoNotCount",
	"M224": "TestMuteObserverDeposesNobody",
	"M230": "TestNoBlockAboveTheEnd",
	"M231": "TestWindowAllowsForAnUnexecutedChange",
	"M232": "TestFillerBlocksAreObligations",
	"M234": "TestEpochEndsAtTheSecondCheckpoint",
	"M235": "TestViewBeginsAtTheRoot",
	"M236": "TestNothingLeavesBeforeTheEpochIsDurable",
	"M237": "TestNoBlockAboveTheEnd",
	"M238": "TestRestartIgnoresEarlierEpochs",
	"M239": "TestEarlierCommitCertHasNoView",
	"M240": "TestPendingChangeIsDroppedAtTheSwitch",
	"M243": "TestSleeperCatchesUp",
	"M245": "TestOwnVotesOfEarlierEpochsHaltNobody",
	"M246": "TestNewLogStaysNewAcrossASwitch",
	"M247": "TestNewLogStaysNewAcrossASwitch",
	"M274": "TestNewcomerLogsAndAnnouncesTheEpoch",

	"M295": "TestReadPointIncludesTheBase",
	"M296": "TestReadPointIncludesTheBase",
	"M298": "TestEndOfEpochEndsReads",
	"M299": "TestEndOfEpochEndsReads",
	"M300": "TestOnlyVotersAnswerReads",
	"M306": "TestEndOfEpochOutlastsALostSnapshot",
	"M330": "TestHandoverCarriesBlocksOver",
	"M331": "TestLaggingReplicaDeclinesItsTurn",
	"M332": "TestAnsweringMemberIsNotSkipped",
	"M333": "TestSilenceOfAllSkipsNobody",

	"M590": "TestOverstayingPrimaryIsReplaced",
	"M591": "TestLoadRotatesThePrimary",
	"M592": "TestOverstayingPrimaryIsReplaced",
	"M593": "TestTermRunsWhileAVoterIsMute",
	"M594": "TestLoadRotatesThePrimary",
	"M595": "TestIdleClusterKeepsItsPrimary",
	"M596": "TestPrimaryFinishesItsBlocks",
	"M597": "TestLengthOfATerm",
	"M598": "TestHiddenLoadStopsNoTerm",
	"M599": "TestStarvedSuccessorDoesNotDecline",
	"M600": "TestOnlyAWeakQuorumOfPrimariesRaisesTheBackoff",
	"M601": "TestConvictedMemberLosesItsTurns",
	"M602": "TestSomebodyLeadsIfAllAreAvoided",
	"M603": "TestAvoidingWaitsForAQuorum",
	"M605": "TestCertificateDecidesOnlyTheBlocksThatLeadToIt",
	"M609": "TestLoggedBlockAboveTheWindowIsNotAccepted",
	"M588": "TestOverdueRequestsAddLittleBacklog",
	"M617": "TestCongestionDelaysNoLaterPull",
	"M618": "TestNoWaitForALatecomerBesideAMuteVoter",
	"M629": "TestBackupKeepsItsBacklogUntilItIsExecuted",
}

// TestSeededBugs runs each trace with the seeded bugs that its header names, and requires the violation that the header
// predicts. For every bug without a trace, the test in tests must fail.
func TestSeededBugs(t *testing.T) {
	var traced []string
	files, err := filepath.Glob("testdata/traces/*.txt")
	require.NoError(t, err)
	for _, path := range files {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			bugs, outcome, ok := strings.Cut(strings.TrimPrefix(line, "# bug "), ": ")
			if !ok || !strings.HasPrefix(line, "# bug ") {
				continue
			}
			traced = append(traced, bugs)
			t.Run(filepath.Base(path)+"/"+bugs, func(t *testing.T) {
				bug.Set(strings.Split(bugs, "+")...)
				defer bug.Set()
				s := runTrace(t, path, false)
				t.Log(s.violations)
				require.Contains(t, kinds(s.violations), strings.TrimSpace(outcome))
			})
		}
	}
	t.Run("early change replays", testEarlyChangeReplays)
	simulated := []string{"M587", "M632"}                                                       // adversary/sim finds them
	inParts := []string{"M195", "M500", "M554", "M555", "M557", "M558", "M608", "M633", "M643"} // the packages in internal find them
	bugtest.Find(t, bug.Core, tests, slices.Concat(traced, simulated, inParts)...)
}

// kinds returns the first words of violations.
func kinds(list []string) (out []string) {
	for _, v := range list {
		kind, _, _ := strings.Cut(v, ":")
		out = append(out, kind)
	}
	return out
}

// With M480 a replica votes as release 0.3 does, and stores a change of members at level 0. After an upgrade it replays
// that block, in which the change has no effect, and a member that has missed the block pulls it (spec F5, G3).
func testEarlyChangeReplays(t *testing.T) {
	bug.Set("M480")
	defer bug.Set()
	s := play(t, "new n=4", "epochs", "submit 0 a", "run in=100ms", "crash 3")
	s.proposeChange()
	s.play(t, "run in=100ms", "expect 0,1,2 executed=2!")
	bug.Set()

	s.play(t, "crash 0", "crash 1", "crash 2", "restart 0", "restart 1", "restart 2", "restart 3", "submit 0,1,2,3 b", "run in=10s")

	s.play(t, "expect all executed=3! epoch=0!")
}
