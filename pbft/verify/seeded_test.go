//go:build twothirds_bug

package verify_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Verify, map[string]string{
		"M52": "TestFilter",

		"M207": "TestNewClientsWait",

		"M241": "TestPoolBeginsAnEpoch",

		"M285": "TestBadSignatureCostsItsSender",
		"M286": "TestNewKeysWasteOneBatch",
	})
}
