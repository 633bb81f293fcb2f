//go:build twothirds_bug

package message_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Message, map[string]string{
		"M01": "TestCertPower",
		"M02": "TestCertPower",
		"M08": "TestSignatureOfOneKindOnly",
		"M09": "TestCheckpointCert",
		"M17": "TestCertPower",
		"M18": "TestOrders",
		"M19": "TestCorruptNewView",
		"M20": "TestJustifyNewView",
		"M21": "TestJustifyNewView",
		"M55": "TestVectors", // lengths differ as well, so signatures of one kind are still invalid for another
		"M56": "TestSignatureOfOneKindOnly",
		"M57": "TestCorrectReplicaIsNeverConvicted",
		"M60": "TestCorruptCerts",
		"M64": "TestCertBase",
		"M98": "TestMembers",

		"M100": "TestMalformedBundle",
		"M101": "TestParts",
		"M103": "TestBundle",
		"M135": "TestResultNeedsWeakQuorum",
		"M140": "TestSnapshotCertNeedsWeakQuorum",
		"M162": "TestLevelRequestNeedsConfirmations",
		"M163": "TestBlockThatBeginsALevel",
		"M164": "TestBlockThatBeginsALevel",

		"M220": "TestChangeNeedsAQuorumOfItsEpoch",
		"M221": "TestChangeNeedsAQuorumOfItsEpoch",
		"M222": "TestMembersEnterAndLeaveAsObservers",
		"M223": "TestObserverHasNoVote",
		"M226": "TestBlockWithAChange",
		"M233": "TestEpochCert",
		"M242": "TestHistoryIsCheckedInItsEpoch",
		"M287": "TestSignatureHasOneForm",
		"M460": "TestStepNeedsConfirmations",
		"M463": "TestBlockWithAStep",
		"M464": "TestStepNeedsConfirmations",
		"M320": "TestOrigin",
		"M606": "TestForgedRequestAtEachPosition",
		"M640": "TestCorruptNewView",
		"M641": "TestLevelRequestNeedsConfirmations",
	}, "M625") // adversary/sim finds it
}
