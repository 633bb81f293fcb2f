//go:build twothirds_bug

package transfer_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Transfer, map[string]string{
		"M44": "TestAManifestIsComparedWithItsCertificate",

		"M139": "TestSourceOfForgedChunkIsDropped",
		"M141": "TestASnapshotCountsTwoIntervalsLater",
		"M142": "TestLogRetention",
		"M143": "TestSlowBlocksDoNotPreventDownload",
		"M144": "TestMachinesCertifyCompactAndTransfer",
		"M145": "TestCompactionWaitsForDurableCertificate",
		"M146": "TestSnapshotIsWrittenOnce",
		"M147": "TestLaggingMembersAllNeedASnapshot",
		"M148": "TestNewerSnapshotsOfFaultyMemberOnly",
		"M161": "TestSnapshotOfAnEarlierGenerationIsNotFetched",

		"M244": "TestSnapshotVotesBeginAgainInAnEpoch",

		"M420": "TestOneSourceCannotHoldADownload",
		"M421": "TestRequestsAreRateLimited",
		"M422": "TestDownloadNeedsTheNewestEpoch",
		"M423": "TestDownloadWaitsForTheNewEpoch",
		"M424": "TestVotersSignOnlyWhatTheyHaveVerified",
		"M425": "TestLongLogsShrinkInAnIdleCluster",
		"M426": "TestOneSourceCannotHoldADownload",

		"M520": "TestFailedTrialCountsAgainstItsSource",
		"M521": "TestFailedTrialCountsAgainstItsSource",
		"M522": "TestProvisionalSnapshotEndsNoTrial",

		"M607": "TestOnlyAConfirmedSnapshotDisplacesAnother",
		"M612": "TestRequestsThatWereLostAreRepeated",
		"M613": "TestCertificateLeavesOutOtherRoots",
		"M616": "TestObsoleteSnapshotEndsItsTurn",
		"M630": "TestSnapshotInPlaceOfBlock1",
	})
}
