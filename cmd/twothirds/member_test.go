//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// runMember runs a subcommand of member in this process.
func runMember(args string, more ...string) (string, error) {
	var out strings.Builder
	cmd := memberCommand()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(append(strings.Fields(args), more...))
	err := cmd.Execute()
	return out.String(), err
}

// Signing needs only the genesis, shows what is signed, and refuses a plan that was tampered with.
func TestMemberSignsOffline(t *testing.T) {
	other := written(t)
	t.Chdir(written(t))
	cluster, err := setup.ReadCluster("genesis.toml")
	require.NoError(t, err)
	p := plan.New(cluster.Epochs)
	require.NoError(t, p.Remove(3))
	steps, err := p.Steps()
	require.NoError(t, err)
	require.NoError(t, (&setup.Plan{From: cluster.Epochs, Steps: steps}).Write("plan.toml"))

	out, err := runMember("sign plan.toml --key replica3/key.pem --key replica1/key.pem")
	require.NoError(t, err)
	for _, want := range []string{
		"replica 3 goes from power 1 to 0", "then f = 0; signed by replicas 1, 3; needs power 1 more from replicas 0, 2", "needs --force",
		"replica 3 is removed", "signed by replica 1; needs power 2 more from replicas 0, 2", "Next: twothirds member sign",
		"warning: the plan is in an old format",
	} {
		require.Contains(t, out, want)
	}
	for args, want := range map[string]string{
		"sign plan.toml --key gateway/key.pem":                "has no key of a voter",
		"sign plan.toml --genesis " + other + "/genesis.toml": "the plan is for cluster",
		"sign genesis.toml":                                   `unknown key "interval"`,
		"add gateway/key.pem":                                 "expected KEY ADDRESS",
		"add nokey 127.0.0.1:1":                               "neither an existing file nor a public key",
		"move 1 :7600":                                        "expected the HOST:PORT",
		"power 1":                                             "such as 3=1",
		"remove x":                                            "not a member's id",
		"list --client-key replica0/key.pem":                  "belongs to replica 0",
	} {
		_, err := runMember(args)
		require.ErrorContains(t, err, want, args)
	}
	edit(t, "plan.toml", `address = ""`, `address = "127.0.0.1:6666"`)
	_, err = runMember("sign plan.toml")
	require.ErrorContains(t, err, "step 1: the signature of replica 1 is invalid")
	require.NoError(t, os.WriteFile("epochs.toml", []byte(`certificates = ["AAAA"]`), 0o600))
	_, err = runMember("sign plan.toml")
	require.ErrorContains(t, err, "epochs.toml: certificate 1")
}

// processes runs the programs of a testnet in the current directory, each by the name of its directory.
type processes struct {
	t       *testing.T
	cluster testCluster
	running map[string]*harness.Process
}

func (p *processes) start(name, args string) {
	require.NoError(p.t, os.MkdirAll(name, 0o700))
	_ = os.Remove(filepath.Join(name, "output.log"))
	cmd, err := p.cluster.spawn(name, strings.Fields(args)...)
	require.NoError(p.t, err)
	p.running[name] = cmd
	p.t.Cleanup(func() { _ = cmd.Kill() })
}

func (p *processes) node(i int, flag string) {
	p.start(fmt.Sprint("replica", i), fmt.Sprintf("node --config replica%d/node.toml %s", i, flag))
}

// stop interrupts a process and returns its exit code.
func (p *processes) stop(name string) int {
	require.NoError(p.t, p.running[name].Signal(syscall.SIGINT))
	_ = p.running[name].Wait()
	return p.running[name].State().ExitCode()
}

func (p *processes) await(name, text string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	for {
		if b, _ := os.ReadFile(filepath.Join(name, "output.log")); strings.Contains(string(b), text) {
			return
		}
		select {
		case <-ctx.Done():
			p.t.Fatalf("%s did not print %q; %s", name, text, p.cluster.tail())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// restrictedTestnet starts four replicas at level 0 that accept only two clients, and prepares a spare one. The
// replicas have their own copy of the genesis, and a stored setting that has no effect.
func restrictedTestnet(t *testing.T) *processes {
	base, err := freePorts(12)
	require.NoError(t, err)
	p := &processes{t: t, running: make(map[string]*harness.Process)}
	p.cluster.exe, err = os.Executable()
	require.NoError(t, err)
	p.cluster.conf = testnetConfig{
		replicas: 4, spares: 1, out: filepath.Join(t.TempDir(), "net"), host: "127.0.0.1", port: base, adminPort: base + 6, redisPort: base + 11,
		interval: 16, redisTimeout: 30 * time.Second,
	}
	p.cluster.redis = string(address("127.0.0.1", base+11))
	require.NoError(t, p.cluster.conf.write())
	t.Chdir(p.cluster.conf.out)
	text, err := os.ReadFile("genesis.toml")
	require.NoError(t, err)
	_, err = setup.NewKey("clients")
	require.NoError(t, err)
	require.NoError(t, os.Link("gateway/key.pem", "clients/gateway.pem"))
	for _, dir := range []string{"gateway", "replica0", "replica1", "replica2", "replica3", "replica4"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "genesis.toml"), text, 0o600))
	}
	edit(t, "gateway/gateway.toml", "../genesis", "genesis")
	for i := range 5 {
		edit(t, fmt.Sprintf("replica%d/node.toml", i), `genesis = "../`, "client_keys_dir = '../clients'\nhold_level = true\ngenesis = \"")
	}
	for i := range 4 {
		p.node(i, "")
	}
	p.start("gateway", "gateway --config gateway/gateway.toml")
	return p
}

// On a cluster that restricts its clients, apply says what it waits for, survives an interruption and refuses what is
// unsafe (spec G14). The new replica needs only one address, and finds its id and its later address in its log.
func TestMemberCommands(t *testing.T) {
	longtest.Only(t)
	p := restrictedTestnet(t)
	const admin = " --client-key clients/key.pem"
	at := func(i int) string { return " " + string(address("127.0.0.1", p.cluster.conf.port+i)) }
	require.NoError(t, p.cluster.ready(t.Context()))
	says(t, cli.ExitFailed, "member list", "--client-key")
	says(t, cli.ExitFailed, "member remove 3 --key . --apply --out bad.toml"+admin, "would tolerate no fault")
	says(t, 0, "member remove 3 --key . --force --out bad.toml"+admin, "warning: the plan is forced")
	says(t, cli.ExitUsage, "member add replica4/key.pem"+at(0)+admin, "would both be at")
	says(t, cli.ExitFailed, "member replace 3 replica4/key.pem"+at(4)+" --key replica0/key.pem --apply"+admin, "too few signatures for step 1")
	says(t, cli.ExitUsage, "member power 0=2"+admin, "unfinished plan")
	says(t, 0, "member sign plan.toml --key .", "Next: twothirds member apply")

	p.start("admin", "member apply plan.toml"+admin)
	p.await("admin", "waiting for members: replica 4 would gain power")
	require.Equal(t, cli.ExitInterrupted, p.stop("admin"))
	says(t, cli.ExitFailed, "member apply plan.toml --wait 0s"+admin, "Step 1 of 3 is done already", "refused", "replica 4 is not connected")
	says(t, cli.ExitFailed, "member apply bad.toml --force"+admin, "another change")

	says(t, 0, "node --check --config replica4/node.toml", "joins through")
	says(t, cli.ExitFailed, "node --config replica4/node.toml", "--bootstrap", "docs/members.md")
	p.node(4, "--bootstrap")
	says(t, 0, "member apply plan.toml"+admin, "epoch 3 has begun", "Destroy all copies of the key of replica 3")
	p.await("replica3", "replica 3 has been removed")
	says(t, cli.ExitFailed, "node --config replica3/node.toml", "replica 3 has been removed")

	for _, name := range []string{"replica0", "replica1"} {
		p.await(name, "feature_level=3")
	}
	says(t, cli.ExitFailed, "member power 0=2"+admin, "the failure of replica 0 alone would stop the cluster")
	says(t, 0, "member power 0=2 --force --out forced.toml"+admin, "Its id is", "warning: the plan is forced")
	says(t, 0, "member move 4"+at(5)+" --key . --apply"+admin, "replica 4 moves from")
	p.await("replica4", "epoch=4") // a graceful stop makes that durable
	p.await("gateway", "epoch=4")
	require.Zero(t, p.stop("replica4"))
	says(t, 0, "node --check --config replica4/node.toml", "this replica   4", "listens on    "+at(5))
	p.node(4, "")
	p.stop("gateway")
	says(t, 0, "gateway --check --config gateway/gateway.toml", at(5))
	p.stop("replica0") // a quorum now needs the moved replica
	p.start("gateway", "gateway --config gateway/gateway.toml")
	require.NoError(t, p.cluster.ready(t.Context()))
	r, err := p.cluster.status(t.Context(), 4)
	require.NoError(t, err)
	require.Equal(t, []any{"voter", uint64(4), uint64(1), 4}, []any{r.Role, r.Epoch, r.F, len(r.Members)})
}
