//go:build unix

package main

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/storage"
)

// A new flag that takes text must be listed either in pathFlags or here.
func TestPathFlagsAreComplete(t *testing.T) {
	others := strings.Fields("address allow-host allow-origin bugs challenge checksum ci class clients-at congestion encoding fault faults faulty home host hosts id kill liar link listen log " +
		"log-format log-level nonce only operation public-key query readmit remove replace seed seeds shard sign-for signer ssh strategies trust-snapshot via with without")
	name := regexp.MustCompile(`(?m)^ {2,6}(?:-\w, )?--([\w-]+)`)
	var found []string
	for todo := rootCommand().Commands(); len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		for _, m := range name.FindAllStringSubmatch(todo[0].LocalFlags().FlagUsages(), -1) {
			if strings.HasPrefix(todo[0].Flag(m[1]).Value.Type(), "string") && !slices.Contains(others, m[1]) {
				found = append(found, m[1])
			}
		}
	}
	slices.Sort(found)
	require.Equal(t, pathFlags, slices.Compact(found))
}

// refusal returns the error with which a command line is refused before its command runs.
func refusal(t *testing.T, line string) error {
	root, args := rootCommand(), strings.Split(line, " ")
	cmd, _, err := root.Find(args)
	require.NoError(t, err)
	cmd.RunE = func(*cobra.Command, []string) error { return nil }
	root.SetArgs(args)
	return root.Execute()
}

func TestUnusablePathsAreRefused(t *testing.T) {
	for _, line := range []string{
		"key @", "key --out @", "testnet --out @", "node --config @", "log init @", "log dump @", "replay @", "report a @",
		"backup save b @", "backup restore @", "backup verify b --epochs @", "evidence export @", "simulate merge @",
		"member remove 1 --out @", "member apply @", "member sign p --key a --key @", "member list --genesis @",
		"bench --regions world,@",
	} {
		require.ErrorContains(t, refusal(t, strings.Replace(line, "@", "-", 1)), "standard stream", line)
		require.ErrorContains(t, refusal(t, strings.Replace(line, "@", "a\nb", 1)), "line break", line)
	}
	require.ErrorContains(t, refusal(t, "backup save b\r"), "line break")
	require.ErrorContains(t, refusal(t, "explain 1 --html - --jsonl /dev/stdout"), "only one result")
	require.ErrorContains(t, refusal(t, "simulate --json --junit -"), "only one result")
	require.NoError(t, refusal(t, "key --out ./-"))
}

func TestBackupThroughPipes(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(written(t))
	spool := t.TempDir()
	data, report := piped(t, 0, "", "backup save - replica0 --partial --temp-dir "+spool)
	require.NoError(t, os.Remove(spool), "no copy may be left")
	cluster, err := setup.ReadCluster("genesis.toml")
	require.NoError(t, err)
	require.Regexp(t, "id "+cluster.Epochs.Cluster().String()+"[0-9a-f]{48},", report)
	_, checksum, _ := strings.Cut(strings.TrimSpace(report), "checksum  ")
	require.Len(t, checksum, 64)

	out, _ := piped(t, 0, data, "backup verify -")
	require.Contains(t, out, checksum)
	piped(t, cli.ExitFailed, data[:len(data)-1], "backup verify -")
	piped(t, cli.ExitUsage, "", "backup safe - replica0")
	out, report = piped(t, cli.ExitFailed, "", "backup save - replica0 --temp-dir absent")
	require.Empty(t, out)
	require.Contains(t, report, "--temp-dir")

	// Both kinds of restore record the checksum, also in a genesis that was saved as UTF-16.
	require.NoError(t, os.WriteFile("b", []byte(data), 0o600))
	other := written(t)
	text, err := os.ReadFile(other + "/genesis.toml")
	require.NoError(t, err)
	wide := "\xff\xfe" + strings.Join(strings.Split(string(text), ""), "\x00") + "\x00"
	require.NoError(t, os.WriteFile(other+"/genesis.toml", []byte(wide), 0o600))
	for dir, flag := range map[string]string{"next": "--out next", other: "--config " + other + "/replica0/node.toml"} {
		says(t, 0, "backup restore b --genesis genesis.toml "+flag, checksum)
		text, err := os.ReadFile(dir + "/genesis.toml")
		require.NoError(t, err)
		require.Contains(t, string(text), checksum)
		g, _, err := setup.ReadGenesis(dir + "/genesis.toml")
		require.NoError(t, err)
		require.Equal(t, cluster.Epochs.Cluster(), g.Origin.Cluster)
	}
}

// The backup is complete by the time that it is found to rest on a past epoch.
func TestRefusedBackupNeverReachesThePipe(t *testing.T) {
	p := newPastMembers(t)
	cluster, err := setup.ReadCluster("net/genesis.toml")
	require.NoError(t, err)
	require.NoError(t, cluster.Learn(p.door.Epochs().Certs()))
	_, err = cluster.Save()
	require.NoError(t, err)
	out, report := piped(t, cli.ExitFailed, "", "backup save - net/replica0 --partial")
	require.Contains(t, report, "rests on the keys of epoch 0")
	require.Empty(t, out)
}

func TestPipesGetOnlyData(t *testing.T) {
	p := newPastMembers(t)
	proofs, _ := piped(t, 0, "", "evidence export --out - "+p.log(1, storage.Record{Slot: 40, Data: p.fork(3, 0, 1, 2)}))
	out, _ := piped(t, 0, proofs, "evidence - --genesis net/genesis.toml")
	require.Contains(t, out, p.door.Cluster().Hex())

	out, _ = piped(t, 0, "", "explain 1 --decisions 2 --jsonl /dev/stdout")
	require.NotEmpty(t, out)
	for line := range strings.Lines(out) {
		require.True(t, json.Valid([]byte(line)), line)
	}
	out, _ = piped(t, 0, "", "simulate --seeds 1 --decisions 2 --junit -")
	require.Regexp(t, `(?s)^<.*>\s*$`, out)
}
