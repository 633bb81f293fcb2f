//go:build twothirds_bug

package replicasim

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

// No layer of seeded bugs belongs to this package.
func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, "", map[string]string{
		"M616": "TestSchedules/stall-old-snapshots.jsonl",
		"M617": "TestSchedules/stall-loss-after-congestion.jsonl",
		"M618": "TestSchedules/stall-crash-during-a-download.jsonl",
		"M630": "TestSchedules/fix-after-two-replacements.jsonl",
	})
}
