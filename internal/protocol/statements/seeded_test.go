//go:build twothirds_bug

package statements_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Find(t, bug.Statements, map[string]string{
		"M165": "TestSupportIsNoConfirmation",
		"M166": "TestMemberThatWentBackHoldsTheLevel",
		"M167": "TestTicks",
		"M409": "TestShortConfirmationShortensNoRequest",
		"M404": "TestLevelBeginsUnderFastBlocks",
	})
}
