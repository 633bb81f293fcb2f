package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// initialDataFlag writes a file, and returns the flag that names it.
func initialDataFlag(t *testing.T, content string) string {
	path := t.TempDir() + "/data"
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return " --initial-data " + path
}

func initialDataOf(t *testing.T, dir string) string {
	g, _, err := setup.ReadGenesis(dir + "/genesis.toml")
	require.NoError(t, err)
	return g.InitialData
}

func TestInitialDataIsTheSameOnAllSystems(t *testing.T) {
	const awkward = "\nname = \"\\n\" # '''\t\x1b\x7f\u2154\u2028 $HOME \n\n[[member]]"
	for content, want := range map[string]string{awkward: awkward, "\ufeffa\r\nb\r\n": "a\nb\n", "\xff\xfea\x00\r\x00\n\x00": "a\n"} {
		t.Chdir(t.TempDir())
		says(t, 0, "testnet --out net"+initialDataFlag(t, content))
		require.Equal(t, want, initialDataOf(t, "net"))
	}
}

func TestInvalidInitialDataIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for why, content := range map[string]string{
		"empty": "", "base64": "key \xff", "carriage return": "a\rb\n", "limit": strings.Repeat("x", message.InitialDataMax+1),
	} {
		says(t, 2, "testnet --out net"+initialDataFlag(t, content), why)
		require.NoDirExists(t, "net")
	}
}

func TestRestoreKeepsInitialData(t *testing.T) {
	longtest.Slow(t)
	longest := strings.Repeat("<", message.InitialDataMax) // JSON takes six bytes for each
	flag := initialDataFlag(t, longest)
	emptyBackup(t, flag)
	const restore = "backup restore net.backup --genesis net/genesis.toml "

	says(t, 0, restore+"--out whole")
	require.Equal(t, longest, initialDataOf(t, "whole"))

	says(t, 0, "testnet --out without")
	says(t, 0, restore+"--config without/replica0/node.toml")
	require.Equal(t, longest, initialDataOf(t, "without"))

	says(t, 0, "testnet --out other"+initialDataFlag(t, "other"))
	says(t, 1, restore+"--config other/replica0/node.toml", "initial_data")

	says(t, 0, "testnet --out with"+flag)
	says(t, 0, restore+"--config with/replica0/node.toml")
}

func TestReplicaIsToldOfOtherInitialData(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	port, err := freePorts(10)
	require.NoError(t, err)
	hosts := strings.Repeat("127.0.0.1,", 5)
	says(t, 0, fmt.Sprintf("testnet --out net --spares 1 --hosts %s --port %d --admin-port %d", hosts, port, port+5)+initialDataFlag(t, "alice"))
	edit(t, "net/replica1/genesis.toml", "alice", "bob")
	edit(t, "net/replica2/genesis.toml", `name = "net"`, `name = "other"`)
	edit(t, "net/replica4/genesis.toml", "alice", "")

	says(t, 1, "node --config net/replica1/node.toml", "the log was created with other initial data", "Compare initial_data in")
	says(t, 1, "node --config net/replica2/node.toml", "the log belongs to another cluster")

	exe, err := os.Executable()
	require.NoError(t, err)
	names := []string{"replica0", "replica1", "replica4"} // two founders, and a replica that joins
	for _, name := range names {
		cmd := exec.Command(exe, "node", "--bootstrap", "--config", "net/"+name+"/node.toml")
		p, err := harness.StartProcess(cmd, harness.ProcessOptions{Output: name})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, p.Kill()) })
	}
	for _, name := range names {
		require.Eventually(t, func() bool {
			output, _ := os.ReadFile(name)
			return strings.Contains(string(output), "other initial data")
		}, time.Minute, 20*time.Millisecond, name)
	}
}
