//go:build unix

package main

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// doubling writes copies of a plan that doubles all powers, in a new testnet.
func doubling(t *testing.T, files ...string) *setup.Cluster {
	t.Chdir(written(t))
	cluster, err := setup.ReadCluster("genesis.toml")
	require.NoError(t, err)
	for _, file := range files {
		require.NoError(t, planned(t, cluster, func(p *plan.Plan) error {
			return errors.Join(p.Power(0, 2), p.Power(1, 2), p.Power(2, 2), p.Power(3, 2))
		}).Write(file))
	}
	return cluster
}

func requireMember(t *testing.T, args, want string, more ...string) {
	t.Helper()
	out, _ := runMember(args, more...) // the output includes the error
	require.Contains(t, out, want, args)
}

// Organizations sign copies of a plan in parallel, and nothing else is merged into it.
func TestCopiesOfAPlanAreMerged(t *testing.T) {
	cluster := doubling(t, "a.toml", "b.toml", "c.toml", "forced.toml")
	requireMember(t, "sign a.toml --key replica2/key.pem", "needs power 2 more")
	requireMember(t, "sign b.toml --key replica0/key.pem --key replica2/key.pem", "needs power 1 more")
	requireMember(t, "sign c.toml --key replica1/key.pem", "needs power 2 more")
	edit(t, "forced.toml", "forced = false", "forced = true")
	requireMember(t, "sign forced.toml --key replica3/key.pem", "warning: the plan is forced")

	requireMember(t, "sign a.toml forced.toml", "cannot merge forced.toml into a.toml: it is a different plan")
	requireMember(t, "sign a.toml b.toml c.toml", "Next: twothirds member apply a.toml")

	merged, err := cluster.ReadPlan("a.toml")
	require.NoError(t, err)
	require.Len(t, merged.Steps[0].Change.Votes, 3)
	requireMember(t, "apply a.toml --force", "the voters have not signed a.toml as forced")
	edit(t, "a.toml", "forced = false", "forced = true")
	requireMember(t, "sign a.toml", "the signature of replica 0 is invalid")
	edit(t, "a.toml", "level = 2\nforced = true", "")
	requireMember(t, "sign a.toml", "the signature of replica 0 is invalid")
}

// Anyone could apply a signed plan, so a voter refuses one that weakens the cluster and does not say so.
func TestSignRefusesAWeakeningPlan(t *testing.T) {
	cluster := doubling(t)
	require.NoError(t, planned(t, cluster, func(p *plan.Plan) error { return p.Power(1, 2) }).Write("plan.toml"))

	requireMember(t, "sign plan.toml --key .", "refused: after step 1 the failure of replica 1 alone would stop the cluster")
}

// The test binary stands in for the tool of an HSM.
func TestProgramSignsAPlan(t *testing.T) {
	args := os.Args[len(os.Args)-2:]
	if os.Getenv("TWOTHIRDS_TEST_HSM") != "" {
		key, err := setup.LoadKey(args[0], "")
		require.NoError(t, err)
		msg, err := io.ReadAll(os.Stdin)
		require.NoError(t, err)
		sig, err := key.Sign(msg)
		require.NoError(t, err)
		_, _ = os.Stdout.WriteString(map[string]string{"raw": string(sig), "hex": hex.EncodeToString(sig) + "\n", "base64": base64.StdEncoding.EncodeToString(sig)}[args[1]])
		syscall.Exit(0)
	}
	exe, err := os.Executable()
	require.NoError(t, err)
	doubling(t, "plan.toml")
	t.Setenv("TWOTHIRDS_TEST_HSM", "1")
	t.Setenv(asProgram, "")
	hsm := "=" + exe + " -test.run=^TestProgramSignsAPlan$ "

	for signer, want := range map[string]string{
		"0" + hsm + "replica1/key.pem raw": "the output is not a signature of key",
		"9" + hsm + "replica1/key.pem raw": "replica 9 is not a voter",
		"0=false":                          "exit status 1",
		"0":                                "such as 2=./hsm-sign",
	} {
		requireMember(t, "sign plan.toml --signer", want, signer)
	}
	requireMember(t, "sign plan.toml", "signed by replicas 0, 1, 2, which is enough",
		"--signer", "0"+hsm+"replica0/key.pem raw", "--signer", "1"+hsm+"replica1/key.pem hex", "--signer", "2"+hsm+"replica2/key.pem base64")
	requireMember(t, "sign plan.toml", "which is enough")
}
