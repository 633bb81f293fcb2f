//go:build twothirds_bug

package kernel_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/bug/bugtest"
)

func TestSeededBugs(t *testing.T) {
	bugtest.Fail(t, map[string]string{"M643": "TestWhichStatusMakesABlockOld"})
}
