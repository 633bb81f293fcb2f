package harness

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestNothingIsLeft(t *testing.T) {
	longtest.Slow(t)
	needDisks(t)
	if _, err := execute(exec.Command("sleep", "0.1"), ProcessOptions{Quota: 1}); err != nil {
		t.Skip(err)
	}
	everywhere(t, func(t *testing.T, p Place) {
		p.Hosts = p.Hosts[:min(1, len(p.Hosts))]
		live := open(t, stubborn(p))
		_, err := firstLine(live)
		require.NoError(t, err)
		require.NoError(t, os.Mkdir(filepath.Join(p.Dir, runPrefix+"notes"), 0o700))
		want := traces(p.Dir)

		for _, end := range []string{"interrupt", "kill", "kill the agent"}[:2+len(p.Hosts)] {
			t.Log(end)
			r := startDriver(t, p)
			switch end {
			case "interrupt":
				require.NoError(t, r.Signal(syscall.SIGINT))
				require.NoError(t, r.Wait())
			case "kill":
				require.NoError(t, r.Kill())
			default:
				require.NoError(t, syscall.Kill(r.agent, syscall.SIGKILL))
				require.NoError(t, r.Signal(syscall.SIGINT))
				require.ErrorContains(t, r.Wait(), "twothirds clean")
			}
			if end != "interrupt" {
				require.NotEqual(t, want, traces(p.Dir))
				_, err := Clean(t.Context(), p)
				require.NoError(t, err)
			}
			requireTraces(t, p.Dir, want...)
			require.NoDirExists(t, r.group)
			_, err := net.InterfaceByIndex(r.device)
			require.Equal(t, p.Namespaces, err != nil, "only the switch's device is gone")
		}
		require.NoError(t, live.Pause(0))
	})
}

// driver is a process that runs drive.
type driver struct {
	*Process
	agent, device int
	group         string
}

func startDriver(t *testing.T, p Place) (r driver) {
	place, err := json.Marshal(p)
	require.NoError(t, err)
	cmd := exec.Command(os.Args[0], "drive", string(place))
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	r.Process, err = StartProcess(cmd, ProcessOptions{Output: filepath.Join(t.TempDir(), "output")})
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, r.Kill())
		_, _ = sweep(p.Dir) // after a failure
	})
	var address string
	var replica int
	if _, err := fmt.Fscan(out, &address, &replica, &r.agent); err != nil {
		t.Fatal(err, r.Stop())
	}
	r.group, _ = groupOf(replica)
	require.DirExists(t, r.group)
	ip, _, _ := net.SplitHostPort(address)
	devices, _ := net.Interfaces()
	for _, d := range devices {
		if addresses, _ := d.Addrs(); strings.Contains(fmt.Sprint(addresses), ip+"/") {
			r.device = d.Index
		}
	}
	require.NotZero(t, r.device)
	return r
}
