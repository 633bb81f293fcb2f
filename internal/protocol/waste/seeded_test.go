//go:build twothirds_bug

package waste

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Waste, map[string]string{"M627": "TestEachPullHasOneFreeAnswer", "M628": "TestCorrectMemberIsNeverPaused"})
}
