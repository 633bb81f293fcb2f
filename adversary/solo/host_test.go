package solo

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A program that sets time.Local has the same zone on every host.
func TestFixedZoneIsNotVaried(t *testing.T) {
	old := setZone(otherZones[0])
	require.Same(t, otherZones[0], setZone(old))

	host := hostZone
	defer func() { hostZone = host }()
	hostZone = time.FixedZone("before the program's init", 0)
	setZone(otherZones[0])

	require.Same(t, old, time.Local)
}
