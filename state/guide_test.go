//go:build unix

package state_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/dev/guidetest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// TestMain lets this binary stand for the programs of docs/recovery.md.
func TestMain(m *testing.M) {
	rules := counting(1, "divide 0")
	switch filepath.Base(os.Args[0]) {
	case "myapp":
		twothirds.Main(state.Opener(rules))
	case "myapp-fixed":
		apply := rules.Apply
		rules.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			if string(op.Data) == "divide 0" {
				return nil, errors.New("the divisor is 0")
			}
			return apply(tx, op)
		}
		twothirds.Main(state.Opener(rules))
	case "write-testnet":
		cluster := setup.Testnet{Dir: "net", Interval: 128, Level: message.BudgetLevel} // only in edition 0 does a panic stop a replica
		for i := range 4 {
			cluster.Listen = append(cluster.Listen, configfile.Address(os.Args[1+i]))
			cluster.Admin = append(cluster.Admin, configfile.Address(os.Args[5+i]))
		}
		if err := cluster.Write(); err != nil {
			panic(err)
		}
	default:
		m.Run()
	}
}

// awaitPanic also stops a replica that has not decided the block before the others stopped.
const awaitPanic = `until grep -q 'panic in block' net/replica*/output; do sleep 0.1; done
	kill $(jobs -p) || true
	wait`

func TestGuideForPanics(t *testing.T) {
	longtest.Only(t)
	if _, err := exec.LookPath("curl"); testing.Short() || err != nil && os.Getenv("CI") == "" {
		t.Skip("it needs curl, and runs many processes")
	}
	exe, err := os.Executable()
	require.NoError(t, err)
	bin := t.TempDir()
	for _, name := range []string{"myapp", "myapp-fixed", "write-testnet"} {
		require.NoError(t, os.Symlink(exe, filepath.Join(bin, name)))
	}
	text, err := os.ReadFile("../docs/recovery.md")
	require.NoError(t, err)
	_, guide, _ := strings.Cut(string(text), "## Every replica panics\n")
	guide, _, _ = strings.Cut(guide, "\n## ")
	sh := func(commands string) string { return "```sh\n" + commands + "\n```\n" }
	page := sh(`write-testnet 127.0.0.1:760{0..3} 127.0.0.1:770{0..3}
		for dir in net/replica*; do myapp --config $dir/node.toml &> $dir/output & done`) +
		sh(awaitPanic) + guide + sh("kill $(jobs -p); wait")

	var sums []string
	guidetest.Follow(t, []byte(page), func(ctx context.Context, dir, _ string) {
		c, err := twothirds.Dial(filepath.Join(dir, "net", "genesis.toml"), client.Config{})
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		sum, err := c.Do(ctx, []byte("add 1"))
		require.NoError(t, err)
		sums = append(sums, string(sum))
		go func() { _, _ = c.Do(ctx, []byte("divide 0")) }()
	}, "PATH="+bin+":"+os.Getenv("PATH"))
	require.Equal(t, []string{"+1", "+2"}, sums)
}
