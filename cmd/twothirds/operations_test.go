//go:build unix

package main

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// While the cluster of docs/deployment.md, docs/upgrading.md and docs/operations.md runs, it must execute a write after
// each block of commands, and lose none.
func TestOperationsGuide(t *testing.T) {
	guideTest(t)
	tool(t, "curl")
	tool(t, "jq")
	var n counter

	followGuide(t, guides(t, "deployment.md", "upgrading.md", "operations.md"), func(ctx context.Context, dir, commands string) {
		c, _ := dialWithNewKey(t, dir)
		require.NoError(t, n.add(ctx, c), "after\n%s", commands)
	})

	require.Positive(t, n)
}

// refoundEachReplica follows the section for separate hosts, whose second command is printed by the first.
const refoundEachReplica = `cd net/replica0
command=$(twothirds backup refound ../../offline.backup --config node.toml | grep -o 'twothirds backup refound .*--nonce.*')
for i in 1 2 3; do cd ../replica$i; cp ../../offline.backup .; eval "$command" > /dev/null; done
cd ../..
start net`

// A cluster that docs/backup.md restores has exactly the writes that were acknowledged before its backup.
func TestBackupGuide(t *testing.T) {
	guideTest(t)
	var old, saved counter
	restores := 0
	text := guides(t, "backup.md") + longtest.Pick("", shBlock(refoundEachReplica)+shBlock("stop net"))

	followGuide(t, text, func(ctx context.Context, dir, commands string) {
		cluster, n := "net", &old
		switch {
		case strings.Contains(commands, "backup restore offline.backup"):
			saved = old
			cluster, n = "restored", &saved
			restores++
		case strings.Contains(commands, "backup refound"):
			restores++
		}
		c, _ := dialWithNewKey(t, filepath.Join(dir, cluster))
		require.NoError(t, n.add(ctx, c), "after\n%s", commands)
	})

	require.Equal(t, longtest.Pick(1, 2), restores)
}

// After each reset that docs/recovery.md names, a replica rebuilds its state and keeps its vote.
func TestRecoveryGuide(t *testing.T) {
	guideTest(t)
	longtest.Only(t)
	tool(t, "curl")
	tool(t, "jq")
	resets := regexp.MustCompile(`myapp state reset node.toml( --[\w-]+)*`).FindAllString(guides(t, "recovery.md"), -1)
	slices.Sort(resets)
	require.NotEmpty(t, resets)
	text := guides(t, "deployment.md")
	for _, reset := range slices.Compact(resets) {
		text += shBlock(`stop 3
			(cd r3; myapp state verify node.toml; ` + reset + `) > /dev/null
			twothirds log verify r3 | grep -q 'as after a reset, a start begins with the empty state'
			start 3
			await 3 ".executed >= $(status 0 | jq .executed)"
			await 0 '.margin == 1'
			stop 2`) // the next writes need the vote of replica 3
		text += shBlock("start 2; await 0 '.margin == 1'")
	}
	var n counter

	followGuide(t, text+shBlock("for i in 0 1 2 3; do stop $i; done"), func(ctx context.Context, dir, commands string) {
		c, _ := dialWithNewKey(t, dir)
		for range 140 { // beyond the next checkpoint, which compares the states
			require.NoError(t, n.add(ctx, c), "after\n%s", commands)
		}
	})
}
