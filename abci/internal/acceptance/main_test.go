//go:build linux

package acceptance

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	kills = flag.Int("kills", 6, "kill -9 cycles of TestKVStoreLosesNothing; at least 6")
	rate  = flag.Int("rate", 50, "most transactions per second under which replicas are killed")
	seed  = flag.Uint64("seed", 1, "seed that determines the faults; 0 is a random one")
)

// binDir holds the programs that the tests build.
var binDir string

func TestMain(m *testing.M) {
	if text := os.Getenv(replicaEnv); text != "" {
		exitOn(runReplica(text))
		return
	}
	var err error
	binDir, err = os.MkdirTemp("", "acceptance")
	exitOn(err)
	defer os.RemoveAll(binDir)
	exitOn(flag.Set("test.parallel", "8")) // the tests mostly wait; the command line overrides this
	m.Run()
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// stripped makes linking faster.
const stripped = "-ldflags=-s -w"

var build = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-buildvcs=false", stripped, "-o", binDir,
		"github.com/twothirds-bft/twothirds/abci/cmd/twothirds-abci", "github.com/cometbft/cometbft/abci/cmd/abci-cli").CombinedOutput()
})

// program returns the path of twothirds-abci or abci-cli.
func program(t *testing.T, name string) string {
	output, err := build()
	require.NoError(t, err, "%s", output)
	return filepath.Join(binDir, name)
}
