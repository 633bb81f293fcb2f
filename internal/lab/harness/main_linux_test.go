package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
	"github.com/twothirds-bft/twothirds/pbft"
)

// TestMain also makes the test binary an agent, a replica, and a harness that a test can kill.
func TestMain(m *testing.M) {
	var err error
	switch append(os.Args, "")[1] {
	case "agent":
		err = ServeAgent(context.Background(), os.Args[2])
	case "drive":
		err = drive(os.Args[2])
	case "node", "log":
		twothirds.Main(func(string) (pbft.Config, error) {
			store, err := kv.New(kv.Config{})
			return pbft.Config{Application: store}, err
		})
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// script returns a cluster of one "replica", which is a shell script.
func script(p Place, text string, args ...string) Config {
	return Config{Place: p, Replicas: 1, Program: "/bin/sh", Args: append([]string{"-c", text, "sh"}, args...)}
}

// stubborn has a disk, a control group, and a child outside its process group. It prints its id and its parent's.
func stubborn(p Place) Config {
	cfg := script(p, `setsid sh -c "echo $$ $PPID; exec sleep 600" & wait`)
	cfg.Needs, cfg.Quota = DiskFaults|LinkFaults, 0.5
	return cfg
}

// drive runs stubborn until it is interrupted. It prints the address of the clients' end, and the output.
func drive(place string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var p Place
	if err := json.Unmarshal([]byte(place), &p); err != nil {
		return err
	}
	c, err := Open(ctx, stubborn(p))
	if err != nil {
		return err
	}
	line, err := firstLine(c)
	if err == nil {
		fmt.Print(c.ends[1].Public, " ", line)
		<-ctx.Done()
	}
	return errors.Join(err, c.Close(false))
}

// firstLine starts replica 0, and waits until its output ends with a line break.
func firstLine(c *Cluster) (line string, err error) {
	if err := c.Start(0); err != nil {
		return "", err
	}
	err = await(context.Background(), func() (bool, error) {
		output, err := c.Output(0)
		line = string(output)
		return strings.HasSuffix(line, "\n"), err
	})
	return line, err
}

const awkward = `a b'c"d $HOME;*\ é`

func awkwardDir(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), awkward)
	require.NoError(t, os.Mkdir(dir, 0o700))
	return dir
}

func open(t *testing.T, cfg Config) *Cluster {
	t.Helper()
	c, err := Open(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, c.Close(false)) })
	return c
}

func needDisks(t *testing.T) {
	if err := checkDisks(); err != nil {
		t.Skip(err)
	}
}

func newSwitch(t *testing.T, hosts int) *network.Switch {
	s, err := network.NewSwitch(hosts)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { assert.NoError(t, s.Close()) })
	return s
}

// everywhere runs a test in each of the three places.
func everywhere(t *testing.T, test func(*testing.T, Place)) {
	t.Setenv("TMPDIR", t.TempDir()) // Clean must not see the machine's own runs.
	t.Run("local", func(t *testing.T) { test(t, Place{Dir: awkwardDir(t)}) })
	t.Run("namespaces", func(t *testing.T) {
		newSwitch(t, 1)
		test(t, Place{Dir: awkwardDir(t), Namespaces: true})
	})
	t.Run("ssh", func(t *testing.T) { test(t, sshHosts(t)) })
}

// sshHosts starts four OpenSSH servers, each in a network namespace. They use no key or setting of the machine.
func sshHosts(t *testing.T) Place {
	longtest.Only(t)
	const sshd = "/usr/sbin/sshd"
	if _, err := os.Stat(sshd); err != nil {
		t.Skip(err)
	}
	s, dir := newSwitch(t, 4), t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600))
	}
	require.NoError(t, os.MkdirAll("/run/sshd", 0o755)) // sshd insists on this empty directory.
	_, err := Execute(exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", dir+"/key"))
	require.NoError(t, err)
	write(".bashrc", "printf 'a login script that talks'")
	write("server", "HostKey DIR/key\nAuthorizedKeysFile DIR/key.pub\nAuthenticationMethods publickey\nStrictModes no\n"+
		"PidFile none\nPermitUserRC no\nKexAlgorithms curve25519-sha256\nSetEnv HOME=DIR GORACE=atexit_sleep_ms=0\n")
	config := "IdentityFile DIR/key\nIdentityAgent none\nUserKnownHostsFile DIR/known\nStrictHostKeyChecking accept-new\nCiphers aes128-gcm@openssh.com\n"
	// Each of these options for interactive logins would break a run.
	config += "RequestTTY force\nRemoteCommand tmux\nSessionType none\nStdinNull yes\nForkAfterAuthentication yes\n" +
		"PermitLocalCommand yes\nLocalCommand cat\nExitOnForwardFailure yes\nLocalForward /dev/null/near /dev/null/far\n" +
		"IgnoreUnknown UseKeychain\nUseKeychain yes\n"
	p := Place{SSH: []string{"ssh", "-F", dir + "/client"}, Dir: awkwardDir(t)}
	for i := range 4 {
		server, err := StartProcess(exec.Command(sshd, "-D", "-e", "-f", dir+"/server"), ProcessOptions{
			Output: dir + "/log",
			Exited: func(why error) { t.Error("sshd:", why) },
			enter:  func(f func() error) error { return s.Do(i, f) },
		})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, server.Kill()) })
		require.NoError(t, await(t.Context(), func() (bool, error) {
			conn, err := net.Dial("tcp", s.Addr(i).String()+":22")
			return err == nil && conn.Close() == nil, err
		}))
		p.Hosts = append(p.Hosts, fmt.Sprint("host", i))
		config += fmt.Sprintf("Host host%d\nHostName %v\n", i, s.Addr(i))
	}
	write("client", config)
	return p
}

// traces lists the runs in a directory, and the processes and loop devices that refer to it.
func traces(dir string) (found []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		found = append(found, e.Name())
	}
	for _, pattern := range []string{"/proc/[0-9]*/cwd", "/sys/block/loop*/loop/backing_file"} {
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			target, _ := os.Readlink(path)
			if text, _ := os.ReadFile(path); strings.HasPrefix(target+string(text), dir) {
				found = append(found, path)
			}
		}
	}
	return found
}

// requireTraces waits, because the kernel detaches loop devices in the background.
func requireTraces(t *testing.T, dir string, want ...string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) { assert.Equal(t, want, traces(dir)) }, patience, pollEvery)
}
