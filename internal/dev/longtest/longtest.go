// Package longtest keeps long campaigns and slow tests out of a plain "go test". They run if the environment variable
// TWOTHIRDS_LONG is 1, as it is in "make test-long" and in ".ci/run full". An environment variable is used because
// "go test ./..." fails for a flag that some package does not define.
package longtest

import (
	"flag"
	"os"
	"testing"
)

// Enabled reports whether long campaigns run.
func Enabled() bool { return os.Getenv("TWOTHIRDS_LONG") == "1" }

// Only skips the test unless long campaigns run, so the gate omits it. It is for tests that take over ten seconds,
// compile programs, or need a server, a browser or Node.js, and for the cases that a sample leaves out.
func Only(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("a long campaign: set TWOTHIRDS_LONG=1 to run it")
	}
}

// Slow skips the test unless long campaigns run or the flag -run selects it. Unlike [Only], it therefore leaves the
// test to the gate and "make mutate", which pass that flag.
func Slow(t testing.TB) {
	t.Helper()
	if !slowEnabled() {
		t.Skip("a slow test: select it with -run, or set TWOTHIRDS_LONG=1")
	}
}

// RunWithSlow runs the tests from TestMain, and treats those that match a pattern as if they called [Slow]. It is for
// examples, and for tests whose source the manual shows.
func RunWithSlow(m *testing.M, pattern string) {
	flag.Parse()
	skip := flag.Lookup("test.skip").Value
	if !slowEnabled() && skip.String() == "" {
		_ = skip.Set(pattern) // a string flag accepts any value
	}
	m.Run()
}

func slowEnabled() bool { return Enabled() || flag.Lookup("test.run").Value.String() != "" }

// Pick returns long if long campaigns run, and quick otherwise.
func Pick[T any](quick, long T) T {
	if Enabled() {
		return long
	}
	return quick
}
