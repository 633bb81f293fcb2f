package harness

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// shellHost returns a host whose "ssh" runs the command on this machine.
func shellHost(t *testing.T) Place {
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	return Place{Hosts: []string{"db=127.0.0.1"}, Dir: t.TempDir(), SSH: []string{"sh", "-c", `for last; do :; done; eval "$last"`, "ssh"}}
}

func TestHostSpeaksFirst(t *testing.T) {
	p := Place{Dir: "dir", Agent: filepath.Join(t.TempDir(), "agent")}
	require.NoError(t, os.WriteFile(p.Agent, []byte("code"), 0o600))
	for output, want := range map[string]string{
		"":               "",
		bootstrap + "\n": "",
		strings.Repeat("noise", 1<<12) + "\n" + prompt + "\n": "dir\n4\ncode",
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent bytes.Buffer
			silence, _ := io.Pipe()
			l := login{in: &sent, answers: bufio.NewReader(io.MultiReader(strings.NewReader(output), silence))}

			err := l.run(p, func() { _ = silence.Close() })

			require.ErrorIs(t, err, errSilent)
			require.Equal(t, want, sent.String())
		})
	}
}

func TestFailedLoginNamesTheCure(t *testing.T) {
	for cure, spoil := range map[string]func(*testing.T, *Place){
		"without a prompt": func(_ *testing.T, p *Place) { p.SSH[2] = "exit 255" },
		"login script":     func(_ *testing.T, p *Place) { p.SSH[2] = "echo welcome" },
		"--agent":          func(*testing.T, *Place) {},
		"not writable":     func(_ *testing.T, p *Place) { p.Dir = os.DevNull },
		"--temp-dir": func(t *testing.T, p *Place) {
			if err := syscall.Mount("tmpfs", p.Dir, "tmpfs", syscall.MS_NOEXEC, ""); err != nil {
				t.Skip(err)
			}
			t.Cleanup(func() { require.NoError(t, unmount(p.Dir)) })
		},
	} {
		t.Run(cure, func(t *testing.T) {
			p := shellHost(t)
			p.Agent = "/bin/false"
			spoil(t, &p)

			_, err := Clean(t.Context(), p)

			require.ErrorContains(t, err, "start an agent")
			require.Contains(t, err.Error()[strings.LastIndex(err.Error(), "\n"):], cure)
			requireTraces(t, p.Dir)
		})
	}
}

func TestLostConnectionKeepsData(t *testing.T) {
	longtest.Slow(t)
	p := shellHost(t)
	cfg := script(p, "echo evidence >data; echo started; exec sleep 600")
	if checkDisks() == nil {
		cfg.Needs = DiskFaults
	}
	c := open(t, cfg)
	_, err := firstLine(c)
	require.NoError(t, err)
	h := c.hosts[0]

	require.NoError(t, h.client.Close())
	require.ErrorContains(t, c.Close(true), h.Dir)
	requireTraces(t, p.Dir, filepath.Base(h.Dir))
	_, err = Clean(t.Context(), p)

	require.NoError(t, err)
	require.FileExists(t, filepath.Join(h.Dir, "replica0", "data"))
}
