//go:build unix

package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// Nothing listens at the addresses in the genesis or at those that get recorded, so every program needs the overrides.
// They stay out of plans, and the operator is told about them (spec G11).
func TestAllProgramsUseOverrides(t *testing.T) {
	longtest.Slow(t)
	base, err := freePorts(18)
	require.NoError(t, err)
	at := func(i int) string { return string(address("127.0.0.1", base+i)) }
	p := &processes{t: t, running: make(map[string]*harness.Process)}
	p.cluster.exe, err = os.Executable()
	require.NoError(t, err)
	p.cluster.conf = testnetConfig{
		replicas: 4, spares: 1, out: filepath.Join(t.TempDir(), "net"), host: "127.0.0.1", port: base, adminPort: base + 5, redisPort: base + 17,
		interval: 16, redisTimeout: time.Minute, level: 2,
	}
	require.NoError(t, p.cluster.conf.write())
	t.Chdir(p.cluster.conf.out)
	saver, err := setup.NewKey("saver")
	require.NoError(t, err)
	var overrides []byte
	for i := range 5 {
		key, err := setup.ReadPublicKey(fmt.Sprintf("replica%d/key.pem", i))
		require.NoError(t, err)
		overrides = fmt.Appendf(overrides, "[[member]]\nkey = %q\naddress = %q\n", crypto.FormatPublic(key), at(10+i))
		edit(t, fmt.Sprintf("replica%d/node.toml", i), `genesis = "`, fmt.Sprintf("backup_keys = [%q]\ngenesis = \"", crypto.FormatPublic(saver.Public())))
	}
	require.NoError(t, os.WriteFile("addresses.toml", overrides, 0o600))
	says(t, 0, "node --config replica0/node.toml --check", "is not a member's in epoch 0", fmt.Sprintf("replica 1 at %q, in place of %q", at(11), at(1)))
	for i := range 4 {
		p.node(i, "")
	}
	p.node(4, "--bootstrap")
	p.await("replica4", "waiting until this key is a member")

	says(t, 0, "member add replica4/key.pem "+at(4)+" --key . --apply", "Done")
	says(t, 0, "member move 1 "+at(15)+" 2 "+at(12)+" --key . --apply", "this machine will still dial replica 1 at "+at(11))

	cluster, err := setup.ReadCluster("genesis.toml")
	require.NoError(t, err)
	for i, recorded := range []string{"", at(15), at(12), "", at(4)} {
		require.Equal(t, recorded, cluster.Epochs.Members().At(i).Address)
	}
	p.await("replica0", "a peer has moved, but its address is overridden")
	require.NoError(t, os.Remove("epochs.toml"))
	stale := fmt.Sprintf("replica 1 at %q, in place of %q", at(11), at(15))
	says(t, 0, "member list", stale, "also its address without that entry")
	says(t, 0, "backup save saved --key saver/key.pem")
	out, _, _ := program(t, "status", "--timeout", "1m")
	require.Contains(t, out, stale)
	require.NotContains(t, out, "unreachable")

	require.Eventually(t, func() bool {
		answer, err := http.Get("http://" + at(5) + "/readyz/own_address")
		return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
	}, time.Minute, 20*time.Millisecond)

	p.stop("replica1")
	p.await("replica0", fmt.Sprintf(`no connection to a peer" replica=0 peer=1 addr=%s overrides=%s hint=`, at(11), at(15)))
}

// A stored genesis with such an address still opens. Each program names the address, and does not blame the member.
func TestWildcardAddressIsNamed(t *testing.T) {
	longtest.Slow(t)
	base, err := freePorts(9)
	require.NoError(t, err)
	p := &processes{t: t, running: make(map[string]*harness.Process)}
	p.cluster.exe, err = os.Executable()
	require.NoError(t, err)
	p.cluster.conf = testnetConfig{
		replicas: 4, out: filepath.Join(t.TempDir(), "net"), host: "127.0.0.1", port: base, adminPort: base + 4, redisPort: base + 8, interval: 16,
	}
	require.NoError(t, p.cluster.conf.write())
	t.Chdir(p.cluster.conf.out)
	wildcard := string(address("0.0.0.0", base+1))
	edit(t, "genesis.toml", string(address("127.0.0.1", base+1)), wildcard)
	named := "the address " + wildcard + " is only for listening"

	says(t, 0, "node --config replica0/node.toml --check", "replica 1: "+named)
	says(t, 2, "node --config replica1/node.toml --check", "replica 1: "+named, "listens beyond loopback")

	c, err := twothirds.Dial("genesis.toml", client.Config{})
	require.NoError(t, err)
	defer c.Close()
	require.Eventually(t, func() bool { return strings.Contains(fmt.Sprint(c.Status().Replicas[1].Wrong), named) }, time.Minute, 10*time.Millisecond)

	p.node(0, "")
	p.await("replica0", named)
	out, errs, _ := program(t, "status")
	require.Contains(t, out+errs, named)
}
