//go:build unix

package main

import (
	"encoding/json"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/overview"
	"github.com/twothirds-bft/twothirds/internal/version"
)

// awaitStatus runs status until it has an exit code and prints all texts. On a busy machine, that may take some tries.
func awaitStatus(t *testing.T, code int, flags string, want ...string) string {
	t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		out, errs, got := program(t, strings.Fields("status "+flags)...)
		matches := got == code
		for _, w := range want {
			matches = matches && strings.Contains(out, w)
		}
		if matches {
			return out
		}
		require.Less(t, time.Since(began), 2*time.Minute, "exit code %d\n%s%s", got, out, errs)
	}
}

// status follows real processes from health to the loss of their quorum (spec S4).
func TestStatusOfProcesses(t *testing.T) {
	longtest.Slow(t)
	p := restrictedTestnet(t)
	const key = "--client-key clients/key.pem"
	require.NoError(t, p.cluster.ready(t.Context()))
	awaitStatus(t, cli.ExitFailed, "", "--client-key", "unknown")
	awaitStatus(t, 0, key, "primary", "The cluster is healthy. It survives 1 more failure")
	says(t, cli.ExitUsage, "status --client-key replica0/key.pem", "belongs to replica 0", "twothirds key --out")
	says(t, cli.ExitUsage, "status --genesis missing.toml", "missing.toml")

	require.NoError(t, p.running["replica3"].Signal(syscall.SIGSTOP))
	var view overview.Overview
	require.NoError(t, json.Unmarshal([]byte(awaitStatus(t, exitDegraded, key+" --json --timeout 1s", "may be paused")), &view))
	require.EqualValues(t, "unreachable", view.Members[3].State)
	require.Zero(t, view.Margin)
	require.Equal(t, version.Go(), view.Members[0].Report.Go)

	p.start("watch", "status --watch --interval 100ms --timeout 1s "+key)
	p.await("watch", "degraded")
	p.stop("replica2")
	p.await("watch", "Replica 2: nothing listens")
	require.Equal(t, cli.ExitInterrupted, p.stop("watch"))
	text, err := os.ReadFile("watch/output.log")
	require.NoError(t, err)
	require.NotContains(t, string(text), "\x1b", "only a terminal is cleared")
	awaitStatus(t, exitNoQuorum, key+" --timeout 200ms", "has no quorum")
}
