package sim_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Plans finish although the adversary has their steps, also with compaction and fixed applications (spec G14, G15).
func TestLeakedPlans(t *testing.T) {
	longtest.Only(t)
	search(t, including("leak-plan"), "step of a plan applied")
}
