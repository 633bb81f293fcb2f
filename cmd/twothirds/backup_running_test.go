package main

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

// reservedTestnet returns a command that writes the directory net, with ports that no other test has.
func reservedTestnet(t *testing.T, replicas int) string {
	port, err := freePorts(2 * replicas)
	require.NoError(t, err)
	return fmt.Sprintf("testnet --out net --replicas %d --port %d --admin-port %d", replicas, port, port+replicas)
}

// stateless is an application that accepts every operation.
type stateless struct{}

func (stateless) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }

func (stateless) Digest() pbft.Digest { return pbft.Digest{1} }

// startStateless starts some replicas in a directory that testnet has written.
func startStateless(t *testing.T, dir string, ids ...int) (replicas []*pbft.Replica) {
	for _, id := range ids {
		cfg := pbft.Config{Application: stateless{}, Logger: slog.New(slog.DiscardHandler)}
		r, err := twothirds.Start(fmt.Sprintf("%s/replica%d/node.toml", dir, id), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = r.Close() })
		replicas = append(replicas, r)
	}
	return replicas
}

// Organization 3 has no log with a newer block, and restores a backup while the others go on (spec K5).
func TestRefoundAsksTheOldMembers(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, 0, reservedTestnet(t, 4))
	writeEmptyBackup(t)
	for _, dir := range []string{"dropping", "late"} {
		require.NoError(t, os.CopyFS(dir, os.DirFS("net")))
		require.NoError(t, os.Chmod(dir+"/replica3/key.pem", 0o600))
	}
	const refound = "backup refound net.backup --config late/replica3/node.toml"
	old := startStateless(t, "net", 0, 1, 2)

	says(t, 1, refound, "nothing was changed", "still running, with a voting power of 3, of which 0", "member successor")

	for _, r := range old {
		_, err := r.Submit(t.Context(), []byte("acknowledged"))
		require.NoError(t, err)
	}
	require.NoError(t, old[2].Close())
	says(t, 1, refound, "a voting power of 2, of which 2 has blocks", "--drop-newer-blocks")
	says(t, 0, "backup refound net.backup --config dropping/replica3/node.toml --drop-newer-blocks", "stop them")

	require.NoError(t, old[1].Close())
	says(t, 0, refound, "Prepared replica 3") // a single member may be faulty
}

// The old members do not admit the new key of an organization that has lost its own.
func TestRefoundCountsMembersThatRefuseItsKey(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, 0, reservedTestnet(t, 4))
	writeEmptyBackup(t)
	require.NoError(t, os.Remove("net/replica3/key.pem"))
	says(t, 0, "key --out net/replica3/key.pem")
	says(t, 0, "key --out client.pem")
	client, err := setup.LoadKey("client.pem", "")
	require.NoError(t, err)
	for id := range 3 {
		edit(t, fmt.Sprintf("net/replica%d/node.toml", id), "genesis =", fmt.Sprintf("client_keys = [%q]\ngenesis =", crypto.FormatPublic(client.Public())))
	}
	require.NoError(t, os.RemoveAll("net/replica3/log"))
	startStateless(t, "net", 0, 1, 2)

	says(t, 1, "backup refound net.backup --config net/replica3/node.toml --replace 3=net/replica3/key.pem", "still running")
}

// The new cluster has the old keys and addresses.
func TestRefoundJoinsARunningNewCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, 0, reservedTestnet(t, 4))
	writeEmptyBackup(t)
	out, errs, code := program(t, strings.Fields("backup refound net.backup --config net/replica0/node.toml")...)
	require.Zero(t, code, errs)
	others := strings.ReplaceAll(regexp.MustCompile(`backup refound .*`).FindString(out), "'", "")
	says(t, 0, others+" --config net/replica1/node.toml")
	says(t, 0, others+" --config net/replica2/node.toml")
	startStateless(t, "net", 0, 1, 2)

	says(t, 0, others+" --config net/replica3/node.toml", "Prepared replica 3")
}
