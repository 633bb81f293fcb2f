//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/guidetest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/state/result"
)

// serviceDir returns a directory whose subdirectory bin has the programs myapp and twothirds. In long runs they come from an
// unedited service of 'make new', which is in the subdirectory myapp. Otherwise they are examples/tally and this test binary.
func serviceDir(t *testing.T) string {
	t.Helper()
	require.NoError(t, buildService())
	return sharedDir
}

var buildService = sync.OnceValue(func() error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	if sharedDir, err = os.MkdirTemp("", "twothirds-test-"); err != nil {
		return err
	}
	script := longtest.Pick(
		`go build -o "$GOBIN/myapp" ./examples/tally; ln -s "$2" "$GOBIN/twothirds"`,
		`make new DIR="$1/myapp" FROM=tally; cd "$1/myapp"; GOWORK=off go install . tool`,
	)
	cmd := exec.CommandContext(context.Background(), "sh", "-ec", script, "sh", sharedDir, exe)
	cmd.Dir, cmd.Env = "../..", append(os.Environ(), "GOBIN="+filepath.Join(sharedDir, "bin"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return nil
})

// guideTest skips a test that follows a guide, unless slow tests run.
func guideTest(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many processes, which other tests cover under the race detector")
	}
	longtest.Slow(t)
}

// guides returns the text of some pages of the manual.
func guides(t *testing.T, names ...string) (text string) {
	for _, name := range names {
		page, err := os.ReadFile("../../docs/" + name)
		require.NoError(t, err)
		text += string(page)
	}
	return text
}

// shBlock returns commands as a block that followGuide runs.
func shBlock(commands string) string { return "```sh\n" + commands + "\n```\n" }

// followGuide calls guidetest.Follow, with the programs myapp and twothirds.
func followGuide(t *testing.T, text string, running func(ctx context.Context, dir, commands string)) {
	tool(t, "bash")
	guidetest.Follow(t, []byte(text), running, "PATH="+filepath.Join(serviceDir(t), "bin")+":"+os.Getenv("PATH"))
}

// counter is the last count that myapp has acknowledged for one name.
type counter int

// add counts the name once more. It fails if an acknowledged operation was lost or repeated.
func (n *counter) add(ctx context.Context, c *client.Client) error {
	return n.expect(c.Do(ctx, []byte("visits")))
}

func (n *counter) expect(reply []byte, err error) error {
	count, err := result.Decode(reply, err)
	if err != nil {
		return err
	}
	if string(count) != strconv.Itoa(int(*n)+1) {
		return fmt.Errorf("the count after %d is %q", *n, count)
	}
	*n++
	return nil
}
