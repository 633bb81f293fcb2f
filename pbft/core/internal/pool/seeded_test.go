//go:build twothirds_bug

package pool

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Fail(t, map[string]string{
		"M195": "TestForwardingGetsAShare",
		"M554": "TestForwardingGetsAShare",
		"M555": "TestBroadcastsArePaced",
		"M500": "TestSmallSharesKeepNoOperationOut",
	})
}
