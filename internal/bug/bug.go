// Package bug lists the seeded bugs: deliberate faults that show whether tests and simulations can find real ones. The
// engine's source contains none of them. They are stored as diffs in the directory edits, and the overlay command
// builds programs and tests with all of them compiled in:
//
//	TWOTHIRDS_BUG=M63 go run ./internal/bug/overlay test -count=1 ./pbft/core
//
// TWOTHIRDS_BUG=M63 enables one bug, and TWOTHIRDS_BUG=M68+M69 enables several. Pass -count=1 to go test, because its
// cache does not notice this variable.
package bug

import (
	"os"
	"strings"
	"sync/atomic"
)

func init() {
	if Built {
		Set(strings.FieldsFunc(os.Getenv("TWOTHIRDS_BUG"), func(r rune) bool { return r == '+' || r == ',' })...)
	}
}

// Switch enables one bug. The overlay turns each bug.M63 of an edit into bug.M63.On().
type Switch struct {
	on   bool
	read atomic.Bool
}

// On reports whether the bug is enabled, and records that its code was reached.
func (s *Switch) On() bool {
	if !s.read.Load() { // a load is much cheaper than a store
		s.read.Store(true)
	}
	return s.on
}

// Reached returns the bugs whose switches were read since the last call of Set. No other bug could have had an effect.
func Reached() (names []string) {
	for _, b := range all {
		if s := switches[b.ID]; s != nil && s.read.Load() {
			names = append(names, b.ID)
		}
	}
	return names
}

// Set enables the named bugs and disables all others. It panics if a name is unknown, as every name is in a build
// without the seeded bugs. It must not be called while the engine is running.
func Set(names ...string) {
	for _, s := range switches {
		s.on = false
		s.read.Store(false)
	}
	for _, name := range names {
		s := switches[name]
		if s == nil {
			panic("bug: this build has no seeded bug " + name + "; check the name, and build with internal/bug/overlay")
		}
		s.on = true
	}
}
