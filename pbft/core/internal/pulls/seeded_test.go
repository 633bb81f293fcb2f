//go:build twothirds_bug

package pulls

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Fail(t, map[string]string{
		"M557": "TestSlowAnswersDelayPulls",
		"M608": "TestRestOfAnInheritedRange",
		"M633": "TestWhoseAnswersSuspendTimeouts",
	})
}
