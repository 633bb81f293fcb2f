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

		"M139": "TestWhoSentAWrongChunkIsNoSourceAnyMore",
		"M141": "TestASnapshotCountsTwoIntervalsLater",
		"M142": "TestWhatTheLogKeeps",
		"M143": "TestOneBlockARoundKeepsNoStateAway",
		"M144": "TestMachinesCertifyCutAndTransfer",
		"M145": "TestNothingIsCutBeforeItsCertificateIsStored",
		"M146": "TestAStateIsWrittenOnce",
		"M147": "TestThoseBehindNeedAStateTogether",
		"M148": "TestNewerStatesThatOnlyALiarHas",
		"M161": "TestSnapshotOfAnEarlierGenerationIsNotFetched",
	})
}
