package misuse_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/misuse"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

var (
	runs    = flag.Int("runs", 0, "run Check this many times on each bug, with different operations each time")
	rewrite = flag.Bool("rewrite", false, "regenerate the table in docs/testing.md")
)

// summaries has the beginning of the report for each bug that can be found.
var summaries = map[string]string{
	"keeps an operation without copying it":                 "Execute keeps an operation's bytes without copying them",
	"keeps a part of an operation":                          "Execute keeps an operation's bytes without copying them",
	"makes a map key from an operation with unsafe.String":  "Execute keeps an operation's bytes without copying them",
	"keeps an operation's bytes inside a larger value":      "Execute keeps an operation's bytes without copying them",
	"returns two results in one buffer":                     "Execute overwrites a result that it has returned",
	"returns a part of its state and later overwrites it":   "Execute overwrites a result that it has returned",
	"reuses the buffer that holds earlier results":          "Execute overwrites a result that it has returned",
	"returns a map's entries in iteration order":            "Execute is not deterministic",
	"stops at the first matching entry of a map":            "Execute is not deterministic",
	"adds floating-point numbers in map iteration order":    "Execute is not deterministic",
	"uses the local time zone":                              "Execute depends on the host's time zone",
	"draws a random number":                                 "Execute is not deterministic",
	"seeds a hash with maphash.MakeSeed":                    "Execute is not deterministic",
	"includes a memory address in its digest":               "Execute or Digest is not deterministic",
	"uses the result of whichever goroutine finishes first": "Execute is not deterministic",
	"executes a block's operations concurrently":            "Execute is not deterministic",
	"returns before a goroutine has updated its state":      "Execute is not deterministic",
	"expires a reservation by the local clock":              "Execute depends on the clock",
	"removes entries with a timer":                          "Execute depends on the clock",
	"stores the current date":                               "Execute or Digest depends on the clock",
	"counts in a package variable":                          "Execute is not deterministic",
	"keeps a part of its state in a shared file":            "Execute is not deterministic",
	"omits a field from the snapshot":                       "Restore does not reproduce the state",
	"omits a field from the snapshot and the digest":        "Restore does not reproduce the state",
	"returns results that depend on a cache":                "Restore does not reproduce the state",
	"omits a field from the digest":                         "Digest omits a part of the state",
	"writes a snapshot in map iteration order":              "Snapshot is not deterministic",
	"merges a snapshot into its initial state":              "Restore does not reproduce the state",
	"changes its state in Snapshot":                         "Snapshot changes the state",
	"does not copy its state in Freeze":                     "Freeze does not capture the state at the time of the call",
	"changes its state in Digest":                           "Digest changes the state",
	"panics on an operation that is too short":              "Execute panics",
	"assumes that an operation has a separator":             "Execute panics",
	"changes its state in Admit":                            "Admit changes the state",
	"returns fewer results than there are operations":       "Execute returns 0 results for 1 operation",
	"creates a missing entry in Query":                      "Query changes the state",
	"changes its state in an unordered Query":               "Query changes the state",
	"evicts the entry that was queried least recently":      "Query changes the state",
	"caches answers and misses an invalidation":             "Query changes the state",
	"includes the number of queries in an answer":           "Query changes the state",
	"answers a query in map iteration order":                "Query is not deterministic",
	"puts a random identifier into the error of a query":    "Query is not deterministic",
	"reads the local clock in Query":                        "Query depends on the clock",
	"answers from an index that Restore does not rebuild":   "Restore does not reproduce the state",
	"keeps a query without copying it":                      "Query keeps a query's bytes without copying them",
	"panics on a query that is too short":                   "Query panics",
}

// operations draws blocks of operations, each followed by two queries.
func operations(seed uint64) (blocks [][]solo.Op) {
	src := sim.Seed(seed)
	for range 50 {
		var b []solo.Op
		for range 1 + src.Draw("operations", 3) {
			b = append(b, solo.Op{Client: int(src.Draw("client", 2)), Data: misuse.Operation(src.Draw)})
		}
		blocks = append(blocks, b)
	}
	for i := range 2 * len(blocks) {
		blocks[i/2] = append(blocks[i/2], solo.Op{Data: misuse.Query(src.Draw), Query: true})
	}
	return blocks
}

// Each bug is found unless it is a known miss, and the report names the method at fault first.
func TestFaultsAreFound(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("runs each application until its bug shows")
	}
	for i, f := range misuse.All() {
		t.Run(strings.ReplaceAll(f.Name, " ", "-"), func(t *testing.T) {
			if f.Miss != "" || i%3 != 0 {
				longtest.Only(t)
			}
			found := solo.Find(t, f.New, operations(uint64(i+1)), time.Minute)
			require.Equal(t, f.Miss == "", found != nil, "found: %v", found)
			if found != nil {
				t.Logf("%s\n%s", found.What, found.Text)
				require.Contains(t, summaries, f.Name)
				require.Regexp(t, "^"+summaries[f.Name], found.What)
				require.Regexp(t, `^where to look\n +`+strings.Fields(found.What)[0]+` +\w+\.go:\d+\n`, found.Text)
			}
		})
	}
	require.Nil(t, solo.Find(t, misuse.Correct, operations(0), time.Minute))
}

func TestMissesAreDocumented(t *testing.T) {
	const page, begin, end = "../../docs/testing.md", "<!-- misuse:begin -->\n", "<!-- misuse:end -->"
	b, err := os.ReadFile(page)
	require.NoError(t, err)
	head, rest, ok := strings.Cut(string(b), begin)
	require.True(t, ok)
	have, tail, ok := strings.Cut(rest, end)
	require.True(t, ok)
	want := fmt.Sprintf("`Check` finds %d of these %d bugs and misses the following:\n\n", len(summaries), len(misuse.All()))
	want += "| The application | Why it passes |\n|---|---|\n"
	for _, f := range misuse.All() {
		if f.Miss != "" {
			want += fmt.Sprintf("| %s | %s |\n", f.Name, f.Miss)
		}
	}
	if *rewrite {
		require.NoError(t, os.WriteFile(page, []byte(head+begin+want+end+tail), 0o644))
		return
	}
	require.Equal(t, want, have, "run go test ./adversary/misuse -run Documented -rewrite")
}

// TestInnerCheck fails on purpose: TestTable runs it.
func TestInnerCheck(t *testing.T) {
	name, run := os.Getenv("MISUSE"), 0
	if name == "" {
		t.Skip("fails on purpose: TestTable runs it")
	}
	_, err := fmt.Sscan(os.Getenv("MISUSE_RUN"), &run)
	require.NoError(t, err)
	i := slices.IndexFunc(misuse.All(), func(f misuse.Fault) bool { return f.Name == name })
	begin := misuse.All()[i].New
	opts := []adversary.Option{adversary.ForApp(begin), workload(run)}
	if _, ok := begin().(pbft.Querier); ok {
		opts = append(opts, adversary.QueryWorkload(func(src adversary.Source) []byte { return misuse.Query(src.Draw) }))
	}
	adversary.Check(t, opts...)
}

// workload draws different operations for each run from the same source.
func workload(run int) adversary.Option {
	return adversary.Workload(func(src adversary.Source) []byte {
		for range run {
			src.Draw("run", 2)
		}
		return misuse.Operation(src.Draw)
	})
}

// TestTable runs Check as a user would, on each bug that can be found, and logs how long it takes to fail.
func TestTable(t *testing.T) {
	if *runs == 0 {
		t.Skip("needs a number of runs, such as -runs 20")
	}
	exe, err := os.Executable()
	require.NoError(t, err)
	for _, f := range misuse.All() {
		if f.Miss != "" {
			continue
		}
		t.Run(strings.ReplaceAll(f.Name, " ", "-"), func(t *testing.T) {
			var longest time.Duration
			for run := range *runs {
				cmd := exec.CommandContext(t.Context(), exe, "-test.run", "^TestInnerCheck$", "-test.timeout", "1m")
				cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "MISUSE="+f.Name, fmt.Sprint("MISUSE_RUN=", run))
				start := time.Now()
				out, err := cmd.CombinedOutput()
				longest = max(longest, time.Since(start))
				require.Error(t, err, "run %d", run)
				require.Contains(t, string(out), summaries[f.Name], "run %d", run)
			}
			t.Logf("found in all %d runs, within %v", *runs, longest.Round(time.Millisecond))
		})
	}
}
