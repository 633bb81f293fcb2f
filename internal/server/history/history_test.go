package history_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/offline"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

type note struct{ Name, Text string }

var notes = table.New("notes", func(n note) string { return n.Name })

// rules execute "NAME=TEXT". The note "brief" expires at once. The suffixes stand for other rules.
func rules(textSuffix, resultSuffix string) state.Config {
	return state.Config{
		Migrate: func(tx *state.Tx) error {
			tx.RequireSignatures("notes")
			tx.RequireFreshNow()
			tx.Set("plain\xff", []byte("1"))
			return nil
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			name, text, ok := strings.Cut(string(op.Data), "=")
			tx.Emit([]byte(name))
			if !ok {
				return nil, errors.New("no note: " + name)
			}
			if name == "brief" {
				tx.SetDeadline(name, time.Time{})
			}
			return []byte("stored" + resultSuffix), notes.Put(tx, note{name, text + textSuffix})
		},
		Expire: func(tx *state.Tx, name string) error {
			notes.Delete(tx, name)
			return nil
		},
	}
}

var right = rules("", "")

// runState runs the subcommand state of a program, checks its exit status, and returns its two outputs.
func runState(t *testing.T, program state.Config, status int, args ...string) (out, report string) {
	t.Helper()
	var stdout, stderr strings.Builder
	root := (&cli.Program{Open: state.Opener(program)}).Command("app", new(flag.FlagSet))
	root.SetOut(&stdout)
	root.SetErr(&stderr)
	require.Equal(t, status, cli.Run(t.Context(), root, append([]string{"state"}, args...)), stderr.String())
	return stdout.String(), stderr.String()
}

// serve runs a cluster in the directory net until work returns.
func serve(t *testing.T, replicas int, work func(do func(user, payload string) *cert.Proof)) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	quiet := slog.New(slog.DiscardHandler)
	for i := range replicas {
		s, err := right.Open(fmt.Sprintf("net/replica%d/log.app", i))
		require.NoError(t, err)
		running.Go(func() {
			defer s.Close()
			open := func() (pbft.Config, error) {
				return pbft.Config{Application: s, Logger: quiet, SnapshotEvery: 64, KeepBytes: 1 << 10}, nil
			}
			err := twothirds.Run(ctx, fmt.Sprintf("net/replica%d/node.toml", i), open, nil)
			if ctx.Err() == nil {
				assert.NoError(t, err)
			}
		})
	}
	c, err := twothirds.Dial("net/genesis.toml", client.Config{Logger: quiet, Key: statetest.Key("gateway")})
	require.NoError(t, err)
	defer c.Close()
	nonce := uint64(0)
	work(func(user, payload string) *cert.Proof {
		nonce++
		op, err := signed.Sign(statetest.Key(user), "notes", nonce, []byte(payload))
		require.NoError(t, err)
		proof, err := c.DoCertified(ctx, op)
		require.NoError(t, err)
		return proof
	})
}

func save(t *testing.T, name string, oldest bool) {
	cluster, err := setup.ReadCluster("net/genesis.toml")
	require.NoError(t, err)
	var file bytes.Buffer
	_, err = offline.Save(t.Context(), &file, offline.Config{
		Genesis: &cluster.Genesis, Logs: []offline.Log{{Dir: "net/replica0/log"}}, Oldest: oldest, Partial: true, Progress: func(string, ...any) {}, Warn: t.Logf,
	})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(name, file.Bytes(), 0o600))
}

func files(t *testing.T, dir string) map[string][]byte {
	all := make(map[string][]byte)
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			all[path], err = os.ReadFile(path)
		}
		return err
	}))
	return all
}

const hostile = "\x1b[2J\u202e\nblock 1"

// record changes into a directory with a stopped cluster of one replica, its backup, and a receipt.
func record(t *testing.T) (second *cert.Proof) {
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	require.NoError(t, setuptest.WriteAtLevel("net", 1, message.BudgetLevel)) // edition 0 keeps the results out of the state
	serve(t, 1, func(do func(user, payload string) *cert.Proof) {
		do("alice", "tea=green")
		second = do("bob", "tea=black")
		do("bob", hostile)
		do("alice", "brief="+hostile)
		for i := range 100 { // until a snapshot is certified
			do("carol", fmt.Sprint("count=", i))
		}
		require.Eventually(t, func() bool {
			certificates, _ := filepath.Glob("net/replica0/log/files/certificate-*")
			return certificates != nil
		}, 20*time.Second, 10*time.Millisecond, "the first snapshot is not certified")
	})
	save(t, "whole.backup", true)
	save(t, "newest.backup", false)
	require.NoError(t, os.WriteFile("receipt", second.Bytes(), 0o600))
	return second
}

var varying = regexp.MustCompile(`block \d+, \S+Z`)

func readable(text string) string {
	for _, name := range []string{"alice", "bob", "gateway"} {
		text = strings.ReplaceAll(text, crypto.FormatPublic(statetest.Key(name).Public()), name)
	}
	return varying.ReplaceAllString(text, "block N, TIME")
}

var fromBackup = []string{"history", "whole.backup", "--genesis", "net/genesis.toml"}

// The history of a real replica is printed and checked (spec K11).
func TestHistory(t *testing.T) {
	longtest.Slow(t)
	second := record(t)
	for name, test := range map[string]func(*testing.T, *cert.Proof){
		"selections": testSelections, "JSON": testJSON, "states": testStates, "damage": testDamage, "other rules": testOtherRules,
		"from a snapshot": testFromSnapshot, "own genesis": testOwnGenesis, "warnings": testWarnings,
	} {
		t.Run(name, func(t *testing.T) { test(t, second) })
	}
	left, err := os.ReadDir(os.TempDir())
	require.NoError(t, err)
	require.Empty(t, left)
}

func testOwnGenesis(t *testing.T, _ *cert.Proof) {
	_, implied := runState(t, right, 0, "history", "net/replica0")
	_, named := runState(t, right, 0, "history", "net/replica0", "--genesis", "net/genesis.toml")

	require.Contains(t, implied, "its own genesis")
	require.NotContains(t, named, "its own genesis")
}

func testSelections(t *testing.T, second *cert.Proof) {
	before := files(t, "net")
	out, report := runState(t, right, 0, "history", "net/replica0", "--key", `notes("tea")`, "--receipt", "receipt")
	require.Equal(t, `block N, TIME: operation "tea=green"
    signed by user alice with nonce 1
    sent by client gateway
    returns "stored"
    emits event 1 = "tea"
    sets key notes("tea") = {"Name":"tea","Text":"green"}
block N, TIME: operation "tea=black"
    signed by user bob with nonce 2
    sent by client gateway
    returns "stored"
    emits event 2 = "tea"
    sets key notes("tea") = {"Name":"tea","Text":"black"}
        which was {"Name":"tea","Text":"green"}
`, readable(out))
	require.Equal(t, before, files(t, "net"))
	for _, want := range []string{"begins at block 1", "104 operations, 1 deadlines and 1 migrations", "the cached results after block", "the receipt receipt matches block", "Not checked: whether the cluster has later"} {
		require.Contains(t, report, want)
	}

	out, _ = runState(t, right, 0, append(fromBackup, "--sender", statetest.User("bob"), "--from", fmt.Sprint(second.Block()+1))...)
	require.Equal(t, `block N, TIME: operation "\x1b[2J\u202e\nblock 1"
    signed by user bob with nonce 3
    sent by client gateway
    fails with "no note: \x1b[2J\u202e\nblock 1"
`, readable(out))

	out, _ = runState(t, right, 0, fromBackup...)
	require.Regexp(t, `^[ -~\n]+$`, out)
	checkpoint, _ := strconv.Atoi(regexp.MustCompile(`results after block (\d+)`).FindStringSubmatch(report)[1])
	for _, call := range regexp.MustCompile(`(?m)^block (\d+),.*\n(    is UNCONFIRMED)?`).FindAllStringSubmatch(out, -1) {
		block, _ := strconv.Atoi(call[1])
		require.Equal(t, block > checkpoint, call[2] != "", call[0])
	}
	require.Contains(t, readable(out), "deadline \"brief\"\n    deletes key notes(\"brief\")\n        which was {")
	require.True(t, strings.HasPrefix(out, "block 1, no agreed time: migration to version 0\n    sets key \"plain\\xff\" = \"1\"\n"), out[:100])
}

func testJSON(t *testing.T, second *cert.Proof) {
	block := fmt.Sprint(second.Block())
	out, _ := runState(t, right, 0, append(fromBackup, "--json", "--from", block, "--to", block)...)
	var got map[string]any
	require.NoError(t, json.Unmarshal([]byte(readable(out)), &got))
	at, err := time.Parse(time.RFC3339, fmt.Sprint(got["time"]))
	require.NoError(t, err)
	require.WithinDuration(t, time.Now(), at, time.Hour)
	require.JSONEq(t, fmt.Sprintf(`{"kind": "operation", "block": %s, "version": 0, "time": %q, "client": "gateway", "user": "bob", "nonce": "2",
		"data": {"text": "tea=black"}, "result": {"text": "stored"}, "events": [{"number": 2, "data": {"text": "tea"}}],
		"writes": [{"name": "notes(\"tea\")", "old": {"record": {"Name": "tea", "Text": "green"}}, "new": {"record": {"Name": "tea", "Text": "black"}}}]}`,
		block, got["time"]), readable(out))

	out, _ = runState(t, right, 0, append(fromBackup, "--json")...)
	require.Regexp(t, `^[ -~\n]+$`, out)
}

func testStates(t *testing.T, second *cert.Proof) {
	out, _ := runState(t, right, 0, append(fromBackup, "--entries", "--to", fmt.Sprint(second.Block()-1))...)
	require.Equal(t, "key notes(\"tea\") = {\"Name\":\"tea\",\"Text\":\"green\"}\nkey \"plain\\xff\" = \"1\"\n", out)

	out, _ = runState(t, right, 0, append(fromBackup, "--entries", "--json", "--key", "plain")...)
	require.JSONEq(t, `{"key": {"base64": "cGxhaW7/"}, "value": {"text": "1"}}`, out)

	out, _ = runState(t, right, 0, "verify", "net/replica0/log.app")
	runState(t, right, 0, "history", "net/replica0", "--to", regexp.MustCompile(`block (\d+)`).FindStringSubmatch(out)[1], "--out", "replay.app")
	runState(t, right, 0, "diff", "net/replica0/log.app", "replay.app")

	_, report := runState(t, right, 1, append(fromBackup, "--entries", "--to", "100000")...)
	require.Contains(t, report, "is after the history")
}

func testDamage(t *testing.T, second *cert.Proof) {
	whole, err := os.ReadFile("whole.backup")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("changed.backup", bytes.Replace(whole, []byte("tea=black"), []byte("tea=white"), 1), 0o600))
	out, report := runState(t, right, 1, "history", "changed.backup", "--genesis", "net/genesis.toml")
	require.Empty(t, out)
	require.Contains(t, report, "invalid backup")

	require.NoError(t, os.WriteFile("changed", bytes.Replace(second.Bytes(), []byte("stored"), []byte("denied"), 1), 0o600))
	_, report = runState(t, right, 1, append(fromBackup, "--receipt", "changed", "--receipt", "receipt")...)
	require.Contains(t, report, "the receipt changed is invalid: cert: forged")
	require.NotContains(t, report, "matches")

	for want, proof := range falseReceipts(t, second) {
		require.NoError(t, os.WriteFile("false", proof.Bytes(), 0o600))
		_, report = runState(t, right, 1, append(fromBackup, "--receipt", "false")...)
		require.Contains(t, report, want)
	}
}

// falseReceipts returns receipts that the faulty member has signed, by what the command must say about each.
func falseReceipts(t *testing.T, genuine *cert.Proof) map[string]*cert.Proof {
	node, err := setup.ReadNode("net/replica0/node.toml")
	require.NoError(t, err)
	members, err := cert.ReadMembers("net/genesis.toml")
	require.NoError(t, err)
	request := requestOf(t, genuine)
	prove := func(block message.Seq, result string) *cert.Proof {
		c := cert.NewCollector(members, request, block, []byte(result))
		m := &message.Result{Seq: block, Request: c.Request(), Value: message.ResultDigest([]byte(result))}
		m.Sig, err = node.Key.Sign(m.AppendSigned(nil, members.Cluster()))
		require.NoError(t, err)
		require.NoError(t, c.Add(m))
		return c.Proof()
	}
	return map[string]*cert.Proof{
		`it has the result "-denied", but block`: prove(genuine.Block(), "-denied"),
		"does not execute its operation":         prove(genuine.Block()+1, "+stored"),
		"its block 100000 is outside":            prove(100_000, "+stored"),
	}
}

func requestOf(t *testing.T, proof *cert.Proof) message.Request {
	file, err := os.Open("whole.backup")
	require.NoError(t, err)
	defer file.Close()
	r, err := backup.NewReader(file, message.Digest{})
	require.NoError(t, err)
	for {
		b, err := r.Next()
		require.NoError(t, err)
		for _, q := range b.Payload.Requests {
			if bytes.Equal(q.Op, proof.Operation()) {
				return q
			}
		}
	}
}

func testFromSnapshot(t *testing.T, _ *cert.Proof) {
	fromSnapshot := []string{"history", "newest.backup", "--genesis", "net/genesis.toml"}
	whole, _ := runState(t, right, 0, append(fromBackup, "--entries")...)
	out, report := runState(t, right, 0, append(fromSnapshot, "--entries")...)
	require.Equal(t, whole, out)
	require.Regexp(t, `begins with a snapshot of block \d+ .* It lacks the earlier operations`, report)

	_, report = runState(t, right, 1, append(fromSnapshot, "--entries", "--to", "2")...)
	require.Contains(t, report, "is before the history")
}

func testOtherRules(t *testing.T, _ *cert.Proof) {
	_, report := runState(t, rules("!", ""), 1, fromBackup...)
	require.Contains(t, report, "this program has other rules than the cluster: its state after block 16")

	_, report = runState(t, rules("", "!"), 1, fromBackup...)
	require.Contains(t, report, "its results up to block 16 are not those that a quorum has certified")

	panics := right
	panics.Apply = func(*state.Tx, pbft.Op) ([]byte, error) { panic(hostile) }
	_, report = runState(t, panics, 1, fromBackup...)
	require.Regexp(t, `^app: execute block \d+: the program has failed at [ -~]+\n$`, report)
}

func TestUsage(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("b", nil, 0o600))
	for args, want := range map[string]string{
		"b":                    "pass the cluster's genesis.toml with --genesis",
		"missing":              "no such file",
		"b --from 3 --to 2":    "is before the first block",
		"b --sender alice":     "--sender",
		"b --entries --from 2": "leave them out",
		"b --out b":            "exists already",
	} {
		_, report := runState(t, right, cli.ExitUsage, strings.Fields("history "+args)...)
		require.Contains(t, report, want)
	}
}
