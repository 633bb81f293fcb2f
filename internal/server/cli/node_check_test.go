package cli

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// inTestnet enters a directory with a new cluster, and has --check open the application. It returns a function that
// gives replica 0 a node.toml with its genesis and the given lines.
func inTestnet(t *testing.T) (configure func(lines string)) {
	t.Chdir(t.TempDir())
	require.NoError(t, setuptest.Write("net", 4))
	imports := ImportsState
	t.Cleanup(func() { ImportsState = imports })
	ImportsState = true
	return func(lines string) {
		require.NoError(t, os.WriteFile("net/replica0/node.toml", []byte("genesis = '../genesis.toml'\n"+lines), 0o600))
	}
}

const ownFiles = "key = 'key.pem'\nlog = 'log'\n"

func TestCheckRefusesWhatTheStartRefuses(t *testing.T) {
	configure := inTestnet(t)
	stranger, err := setup.NewKey("net/stranger")
	require.NoError(t, err)
	const joining = "key = '../stranger/key.pem'\nlog = 'new'\njoin = '127.0.0.1:1'\n"
	for _, c := range []struct {
		file, flags, says string
		cfg               pbft.Config
		status            int
	}{
		{file: ownFiles + "accept_snapshot = 8", says: "accept_snapshot needs again", status: ExitUsage},
		{file: joining + "accept_snapshot = 8", says: "accept_snapshot needs again", status: ExitUsage},
		{file: ownFiles + "listen = '192.0.2.1:7600'", says: "client_keys or client_keys_dir, or set allow_any_client = true", status: ExitUsage},
		{file: strings.Replace(joining, "127.0.0.1", "192.0.2.1", 1), says: "allow_any_client", status: ExitUsage},
		{file: ownFiles + "timeout_min = '2s'", cfg: pbft.Config{TimeoutMax: time.Second}, says: "TimeoutMax", status: ExitUsage},
		{file: ownFiles, cfg: pbft.Config{Window: 999}, says: "a window of 999", status: ExitUsage},
		{file: ownFiles, cfg: pbft.Config{Avoid: []message.ReplicaID{1, 2}}, says: "Avoid", status: ExitUsage},
		{file: ownFiles, cfg: pbft.Config{Sessions: session.Config{Window: 3}}, says: "session", status: ExitUsage},
		{file: "self = 0\nlog = 'log'", says: "key is missing", status: ExitUsage},
		{file: "self = 0\nlog = 'log'", cfg: pbft.Config{Key: stranger}, says: crypto.FormatPublic(stranger.Public()), status: ExitFailed},
		{file: ownFiles, cfg: pbft.Config{Key: stranger}, says: "names a key file too", status: ExitFailed},
		{file: ownFiles, cfg: pbft.Config{Learn: true}, says: "leave them empty", status: ExitFailed},
		{file: ownFiles, flags: "--learn", says: "current log, start it without --learn", status: ExitFailed},
		{file: ownFiles, flags: "--learn", says: "older copy, the replica must not vote with it", status: ExitFailed},
		{file: "key = 'key.pem'\nlog = '../replica1/log'", says: "another cluster or replica", status: ExitFailed},
	} {
		configure(c.file)
		c.cfg.Application = new(closer)

		checkStatus, checkOutput := runOnce(t, c.cfg, nil, c.flags+" --app-dir app --check")
		startStatus, startOutput := runOnce(t, c.cfg, nil, c.flags+" --app-dir app")

		require.Contains(t, checkOutput, c.says)
		require.Equal(t, startOutput, checkOutput)
		require.Equal(t, []int{c.status, c.status}, []int{checkStatus, startStatus}, checkOutput)
	}
}

func TestCheckRefusesOnePortForTwoServers(t *testing.T) {
	configure := inTestnet(t)
	for listen, want := range map[string]int{"127.0.0.1:7700": ExitUsage, ":7700": ExitUsage, "127.0.0.2:7700": 0, ":7600": 0} {
		configure(ownFiles + "client_keys = []\nadmin = '127.0.0.1:7700'\nlisten = '" + listen + "'")

		status, output := runOnce(t, pbft.Config{Application: new(closer)}, nil, "--check")

		require.Equal(t, want, status, output)
	}
}

func TestCheckPrintsWhatRuns(t *testing.T) {
	configure := inTestnet(t)
	configure(ownFiles + "keep = '1GiB'\nwindow = 4\nagain = 1\nskip_snapshot_test = true")
	app := new(closer)
	for want, cfg := range map[string]pbft.Config{
		`trust_clock = true; keep = "1GiB"; window = 4; term = "30s"`: {Application: app},
		`term = "7s"; no_dispersal = true; window = 2`:                {Application: app, Term: 7 * time.Second, NoDispersal: true, Window: 2},
		`timeout_min = "1s"; term = "1m0s"; keep = "2GiB"`:            {Application: app, TimeoutMin: time.Second, KeepBytes: 2 << 30},
		`again = 2; accept_snapshot = 8; accept_results = 9`:          {Application: app, Again: 2, AcceptSnapshot: 8, AcceptResults: 9},
		`trust_clock = false`:                                         {Application: app, Wall: clock.SystemWall{}},
		`# trust_clock is not set; # log_level is not set`:            {Application: app, Wall: struct{ clock.Wall }{}},
		`never compacted; # state_memory is not set`:                  {Application: struct{ pbft.Application }{app}},
		`skip_snapshot_test = false`:                                  {Application: new(verifier)},
	} {
		status, output := runOnce(t, cfg, nil, "--check")

		require.Zero(t, status, output)
		require.NotContains(t, output, "only those of the file")
		for part := range strings.SplitSeq(want, "; ") {
			require.Contains(t, output, part)
		}
	}
}

// Stored files have the keys that held a feature level back.
func TestCheckNamesKeysWithoutEffect(t *testing.T) {
	configure := inTestnet(t)
	for _, line := range []string{"hold_level = true", "block_budget = true"} {
		configure(ownFiles + line)

		status, output := runOnce(t, pbft.Config{Application: new(closer)}, nil, "--check")

		require.Zero(t, status, output)
		require.Contains(t, output, "hold_level and block_budget have no effect")
	}
}

func TestCheckPrintsTheGenerationOfTheLog(t *testing.T) {
	inTestnet(t)
	status, output := runOnce(t, pbft.Config{Application: new(closer), Again: 3}, nil, "--dev")
	require.Zero(t, status, output)

	_, output = runOnce(t, pbft.Config{Application: new(closer)}, nil, "--dev --check")

	require.Contains(t, output, "again = 3")
}

func TestCheckSaysThatItShowsOnlyTheFile(t *testing.T) {
	inTestnet(t)

	status, output := runOnce(t, pbft.Config{}, errors.New("no signer"), "--check")

	require.Zero(t, status, output)
	require.Regexp(t, "only those of the file.*no signer", output)
}
