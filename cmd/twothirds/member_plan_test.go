//go:build unix

package main

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

func planned(t *testing.T, cluster *setup.Cluster, change func(*plan.Plan) error) *setup.Plan {
	t.Helper()
	p := plan.New(cluster.Epochs)
	require.NoError(t, change(p))
	steps, err := p.Steps()
	require.NoError(t, err)
	plan.Bind(steps, false)
	return &setup.Plan{From: cluster.Epochs, Steps: steps}
}

// A plan that lost its last steps must not pass for a shorter one, which apply would report as done.
func TestPlanRefusesDamage(t *testing.T) {
	t.Chdir(written(t))
	cluster, err := setup.ReadCluster("genesis.toml")
	require.NoError(t, err)
	require.NoError(t, planned(t, cluster, func(p *plan.Plan) error { return p.Remove(3) }).Write("plan.toml"))
	b, err := os.ReadFile("plan.toml")
	require.NoError(t, err)
	text := string(b)
	for want, damaged := range map[string]string{
		"steps is 2, but the file has 1":     text[:strings.LastIndex(text, "[[step]]")],
		"level must be 2":                    strings.Replace(text, "level = 2", "level = 3", 1),
		"address of replica 0: missing port": strings.Replace(text, `address = ""`, `address = "127.0.0.1"`, 1),
	} {
		require.NoError(t, os.WriteFile("plan.toml", []byte(damaged), 0o600))
		_, err := cluster.ReadPlan("plan.toml")
		require.ErrorContains(t, err, want)
	}
}

func TestPlanAcceptsUpperCaseAndTheWholeID(t *testing.T) {
	t.Chdir(written(t))
	cluster, err := setup.ReadCluster("genesis.toml")
	require.NoError(t, err)
	p := planned(t, cluster, func(p *plan.Plan) error { return p.Remove(3) })
	require.NoError(t, errors.Join(signWith(p, "."), p.Write("plan.toml")))
	b, err := os.ReadFile("plan.toml")
	require.NoError(t, err)
	id := cluster.Epochs.Cluster()
	for _, text := range []string{string(b), strings.Replace(string(b), id.String(), id.Hex(), 1)} {
		text = regexp.MustCompile(`"[0-9a-f]+"`).ReplaceAllStringFunc(text, strings.ToUpper)
		require.NoError(t, os.WriteFile("plan.toml", []byte(text), 0o600))
		got, err := cluster.ReadPlan("plan.toml")
		require.NoError(t, err)
		require.Equal(t, p.Steps[0].Change.Votes, got.Steps[0].Change.Votes)
	}
}

func TestPlanWarns(t *testing.T) {
	t.Chdir(written(t))
	cluster, err := setup.ReadCluster("genesis.toml")
	require.NoError(t, err)
	for _, c := range []struct {
		change   func(*plan.Plan) error
		want     string
		warnings int
	}{
		{func(p *plan.Plan) error { return p.Power(0, 10) }, "the failure of replica 0 alone would stop the cluster", 1},
		{func(p *plan.Plan) error { return p.Move(1, "127.0.0.1:1") }, "replica 1 moves, because genesis.toml has it at 127.0.0.1:7601", 1},
		{func(p *plan.Plan) error { return errors.Join(p.Move(1, "127.0.0.1:1"), p.Move(2, "127.0.0.1:2")) }, "move at once", 3},
	} {
		var out strings.Builder
		describePlan(&out, cluster, planned(t, cluster, c.change))
		require.Contains(t, out.String(), c.want)
		require.Equal(t, c.warnings, strings.Count(out.String(), "warning:"), out.String())
	}
}

// An address that only means "listen everywhere" would make each member dial its own machine.
func TestMemberAddressNamesAHost(t *testing.T) {
	for _, text := range []string{"0.0.0.0:7600", "[::]:7600"} {
		_, err := setup.MemberAddress(text)
		require.ErrorContains(t, err, "at which the other members reach", text)
	}
}
