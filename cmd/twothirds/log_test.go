package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// testdata/log.txt holds the output of the commands for the sample log of package audit, both intact and damaged. To
// update it:
//
//	go test ./cmd/twothirds -run TestLog -rewrite
func TestLog(t *testing.T) {
	longtest.Slow(t)
	golden, err := filepath.Abs("testdata/log.txt")
	require.NoError(t, err)
	whole, err := filepath.Abs("../../internal/server/audit/testdata/cluster")
	require.NoError(t, err)
	datadriven.RunTest(t, golden, func(t *testing.T, d *datadriven.TestData) string {
		words := strings.Fields(d.Input)
		switch d.Cmd {
		case "log":
			return runLog(t, words)
		case "whole": // begin with a new copy
			t.Chdir(t.TempDir())
			require.NoError(t, os.CopyFS(".", os.DirFS(whole)))
			written := time.Date(2026, 12, 24, 2, 24, 27, 0, time.UTC)
			require.NoError(t, os.Chtimes("replica1/log/0000000000000006.wal", written, written))
		case "edit":
			for line := range strings.Lines(d.Input) {
				editLog(t, filepath.Join(whole, "replica1/log"), strings.Fields(line))
			}
		case "append": // FILE, then lines
			text, err := os.ReadFile(words[0])
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(words[0], append(text, strings.TrimPrefix(d.Input, words[0])...), 0o600))
		case "remove":
			require.NoError(t, os.RemoveAll(words[0]))
		case "rename":
			require.NoError(t, os.Rename(words[0], words[1]))
		case "overwrite": // FILE OFFSET TEXT
			f, err := os.OpenFile(words[0], os.O_RDWR, 0)
			require.NoError(t, err)
			var off int64
			_, err = fmt.Sscan(words[1], &off)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte(words[2]), off)
			require.NoError(t, errors.Join(err, f.Close()))
		default:
			t.Fatalf("unknown command %s", d.Cmd)
		}
		return ""
	})
}

// runLog returns what 'twothirds log' prints, and how it fails.
func runLog(t *testing.T, args []string) string {
	var out bytes.Buffer
	cmd := cli.LogCommand()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetOut(&out)
	cmd.SetArgs(args)
	var e *cli.ExitError
	if err := cmd.ExecuteContext(t.Context()); errors.As(err, &e) {
		fmt.Fprintf(&out, "exit code %d: %s\n", e.Code, e.Text)
	} else if err != nil {
		fmt.Fprintf(&out, "%v\n", err)
	}
	return out.String()
}

// Package wal is public, so a log in its format need not belong to a replica.
func TestLogOfNoReplica(t *testing.T) {
	dir := t.TempDir()
	log, err := wal.Create(dir, wal.Options{})
	require.NoError(t, err)
	require.NoError(t, log.Write([]storage.Record{{Index: 1, Data: []byte{1, 2, 3}}}))
	require.Contains(t, runLog(t, []string{"verify", dir}), "no block is decided yet", "the record has not reached the file yet")
	require.NoError(t, log.Close())
	for _, command := range []string{"info", "verify"} {
		require.Contains(t, runLog(t, []string{command, dir}), "exit code 2: "+dir+" is not a replica's log")
	}
}
