//go:build twothirds_bug

package watch

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Watch, map[string]string{
		"M524": "TestConfirmation",
		"M525": "TestGivingUp",
		"M527": "TestSurvey",
		"M528": "TestAnswersBelongToTheirWatch",
		"M529": "TestFetchesShareOneWatch",
	})
}
