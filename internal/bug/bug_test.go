package bug_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

const root = "../.."

// dirs maps each layer to the package that its edits change.
var dirs = map[bug.Layer]string{
	bug.Core: "pbft/core", bug.Message: "pbft/message", bug.Quorum: "pbft/quorum", bug.Session: "pbft/session",
	bug.Verify: "pbft/verify", bug.Shell: "pbft", bug.Log: "storage/wal", bug.Client: "internal/protocol/caller", bug.Clock: "clock",
	bug.Node: "internal/protocol/node", bug.Exec: "internal/protocol/exec", bug.Transfer: "pbft/transfer",
	bug.Agreed: "agreed", bug.Wall: "clock", bug.TCP: "transport/tcp", bug.Queue: "transport/internal/links", bug.Fence: "fence",
	bug.Solo: "adversary/solo", bug.Admission: "client", bug.Statements: "internal/protocol/statements",
	bug.Reads: "internal/protocol/reads", bug.Watch: "internal/protocol/watch", bug.Boot: "pbft/internal/boot", bug.Backup: "internal/store/backup/online",
	bug.Dispersal: "internal/protocol/dispersal", bug.Waste: "internal/protocol/waste",
}

func TestTable(t *testing.T) {
	var rules []byte
	for _, page := range []string{"spec.md", "timers.md", "policy.md"} {
		text, err := os.ReadFile(filepath.Join(root, "docs/protocol", page))
		require.NoError(t, err)
		rules = append(rules, text...)
	}
	last := 0
	for _, b := range bug.All() {
		require.Regexp(t, `^M(\d\d|[1-6]\d\d)$`, b.ID)
		number, err := strconv.Atoi(b.ID[1:])
		require.NoError(t, err)
		require.Greater(t, number, last, "IDs must increase")
		require.Contains(t, []bug.Class{bug.Easy, bug.Medium, bug.Directed}, b.Class, b.ID)
		require.Regexp(t, `^[a-zA-Z].*[^.]$`, b.What, b.ID)
		for rule := range strings.FieldsSeq(b.Rule) {
			require.Contains(t, string(rules), "**"+rule+"**", b.ID)
		}
		require.NotEmpty(t, b.Rule, b.ID)
		require.Equal(t, b.Waits == "", dirs[b.Layer] != "", b.ID)
		last = number
	}
}

// Each layer has a test that shows that its bugs are found. "make seeded" runs these tests.
func TestEachLayerTestsItsBugs(t *testing.T) {
	for _, dir := range dirs {
		src, err := os.ReadFile(filepath.Join(root, dir, "seeded_test.go"))
		require.NoError(t, err)
		require.Contains(t, string(src), "func TestSeededBugs(", dir)
	}
}

func TestSetWithoutSwitches(t *testing.T) {
	if bug.Built {
		require.Panics(t, func() { bug.Set("M00") })
		return
	}
	bug.Set()
	require.Panics(t, func() { bug.Set("M63") })
}
