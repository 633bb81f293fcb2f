//go:build twothirds_bug

package reads

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Reads, map[string]string{
		"M54": "TestAnswersAreWeighed",

		"M297": "TestReadWaitsForItsPoint",
		"M301": "TestAnswersAreWeighed",
		"M302": "TestForeignAnswersDoNotCount",
		"M303": "TestSeen",
		"M304": "TestSeen",
		"M305": "TestReadWaitsForItsPoint",
		"M307": "TestFrom",
		"M308": "TestAbstainerIsAskedAgain",
		"M309": "TestAbstention",
		"M526": "TestWatchesAreBounded",
	}, "M619", "M620", "M621", "M623", "M624", "M656", "M657", "M658", "M659", "M660", "M661", "M662", "M663", "M664") // adversary/sim finds these
}
