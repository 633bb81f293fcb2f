package heavytests

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/heavytests/registry"
)

func drawName(src adversary.Source) []byte { return fmt.Append(nil, "name", src.Draw("name", 16)) }

func setOrDelete(src adversary.Source) []byte {
	if src.Draw("delete", 4) == 0 {
		return drawName(src)
	}
	return fmt.Append(append(drawName(src), '='), src.Draw("value", 100))
}

// checkRegistry runs Check with its default settings.
func checkRegistry(t *testing.T, openDatabase func(dir string) (registry.Database, error), b registry.Bug) {
	t.Helper()
	open := func(dir string) (*registry.Registry, error) {
		db, err := openDatabase(dir)
		if err != nil {
			return nil, err
		}
		return registry.Open(db, b)
	}
	adversary.Check(t, adversary.ForDir(open), adversary.Workload(setOrDelete), adversary.QueryWorkload(drawName))
}

func TestCorrectApplicationPasses(t *testing.T) {
	for name, open := range databases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkRegistry(t, open, "")
		})
	}
}

// bugVariable makes a subtest of TestBugsAreNamed call Check, and so fail.
const bugVariable = "HEAVYTESTS_BUG"

var numberedStep = regexp.MustCompile(`(?m)^ +\d+\. `)

func TestBugsAreNamed(t *testing.T) {
	for b, rule := range map[registry.Bug]string{
		registry.SeparateWrites: "Execute does not store a block in one atomic write",
		registry.SkipsEmpty:     "Execute does not store a block without operations",
		registry.LosesDigest:    "the state does not survive reopening",
		registry.Merges:         "Restore does not replace an existing state",
		registry.RestoreInSteps: "Restore does not survive a crash",
		registry.FreezesLate:    "Freeze does not capture the state at the time of the call",
		registry.ForgetsTooMuch: "Forget deletes too much",
		registry.StaleQuery:     "Query changes the state",
		registry.UnorderedQuery: "Query is not deterministic",
	} {
		t.Run(string(b), func(t *testing.T) {
			if os.Getenv(bugVariable) != "" {
				t.Chdir(t.TempDir()) // Check may save a scenario
				checkRegistry(t, registry.OpenPebble, b)
				return
			}
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestBugsAreNamed$/^"+string(b)+"$", "-test.timeout=5m")
			tmp := t.TempDir()
			cmd.Env = append(os.Environ(), bugVariable+"=1", "TMPDIR="+tmp)
			out, err := cmd.CombinedOutput()
			t.Logf("%s", out)
			require.Error(t, err)
			require.Contains(t, string(out), rule)
			require.LessOrEqual(t, len(numberedStep.FindAll(out, -1)), 4)
			require.Less(t, bytes.Count(out, []byte("\n")), 40)
			left, err := os.ReadDir(tmp)
			require.NoError(t, err)
			require.Empty(t, left)
		})
	}
}
