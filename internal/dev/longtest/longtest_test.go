package longtest

import (
	"flag"
	"testing"
)

// skipper records a call of Skip.
type skipper struct {
	testing.TB

	skipped bool
}

func (s *skipper) Skip(...any) { s.skipped = true }

// A mistake here would silently remove tests from CI.
func TestWhichTestsRun(t *testing.T) {
	run := flag.Lookup("test.run").Value
	before := run.String()
	t.Cleanup(func() { _ = run.Set(before) })

	for _, c := range []struct {
		long, run          string
		slowRuns, onlyRuns bool
	}{
		{"", "", false, false},
		{"", ".", true, false},
		{"1", "", true, true},
	} {
		t.Setenv("TWOTHIRDS_LONG", c.long)
		_ = run.Set(c.run)
		slow, only := skipper{TB: t}, skipper{TB: t}

		Slow(&slow)
		Only(&only)

		if slow.skipped == c.slowRuns || only.skipped == c.onlyRuns {
			t.Errorf("%+v: Slow skipped: %t, Only skipped: %t", c, slow.skipped, only.skipped)
		}
	}
}
