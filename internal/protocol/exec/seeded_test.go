//go:build twothirds_bug

package exec_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Exec, map[string]string{
		"M341": "TestForgetWaitsForStateAndTable", "M614": "TestResumeRepeatsTheCheckpoints", "M631": "TestNoSignatureForALaterEpoch",
		"M642": "TestRequestDigestsAreKeptForSigning",
	}, "M584", "M585", "M586", "M626") // adversary/sim finds these
}
