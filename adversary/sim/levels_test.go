package sim_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The level rises while floods fill the session table and replay members' requests, also in
// combination with application versions, compaction and application fixes (spec F1, F2, F3, F4, X10, X11).
func TestLevelsUnderAttack(t *testing.T) {
	longtest.Only(t)
	marks := []string{"next feature level"}
	marks = append(marks, "opening refused by a full session table", "idle session evicted")
	search(t, including("levels"), marks...)
}
