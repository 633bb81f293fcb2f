//go:build twothirds_bug

package online_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Backup, map[string]string{
		"M440": "TestFailuresCountAgainstSources",
		"M441": "TestRetiredKeysForgeNothing",
		"M442": "TestRetiredKeysForgeNothing",
	})
}
