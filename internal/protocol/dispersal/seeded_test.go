//go:build twothirds_bug

package dispersal

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Dispersal, map[string]string{
		"M540": "TestOtherEncodingsDoNotMatch",
		"M541": "TestOtherEncodingsDoNotMatch",
		"M542": "TestOnlyAWeakQuorumSpeaksForThePrimary",
		"M543": "TestEachSenderIsBounded",
		"M544": "TestPiecesWaitForTheirViewAndWindow",
		"M545": "TestForwardsWhatItDoesNotNeed",
		"M546": "TestMisplacedPiecesAreIgnored",
		"M547": "TestForwardsAndDecodesOnce",
		"M560": "TestEachSenderIsBounded",
		"M561": "TestEachSenderIsBounded",
		"M562": "TestObserverOnlyDecodes",
	})
}
