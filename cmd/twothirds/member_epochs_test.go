//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
)

// One member can neither cause the advice to restore, nor keep an epoch from being saved.
func TestQuorumsOfAnswers(t *testing.T) {
	members := certtest.New("bank", 1).Replace(128, 1, 1, 1, 1).Epochs.Members()
	voter := client.Readiness{Answered: true, Epoch: 1}
	learner := client.Readiness{Answered: true, Epoch: 1, Learner: true}
	behind := client.Readiness{Answered: true}
	var silent client.Readiness
	twoVotersAnd := func(a, b client.Readiness) []client.Readiness {
		list := []client.Readiness{voter, voter, a, b}
		for i := range list {
			list[i].Member = members.At(i)
		}
		return list
	}

	require.NoError(t, checkVotes(members, twoVotersAnd(voter, learner)))
	require.ErrorIs(t, checkVotes(members, twoVotersAnd(silent, learner)), errAbsent)
	require.ErrorContains(t, checkVotes(members, twoVotersAnd(learner, learner)), "never vote again: "+remedy.RestoreAdvice)
	require.NoError(t, confirmEpoch(members, twoVotersAnd(voter, behind)))
	require.ErrorIs(t, confirmEpoch(members, twoVotersAnd(silent, behind)), errUnconfirmed)
}

func TestEpochsOfAPlanAreNotSaved(t *testing.T) {
	founders := certtest.New("bank", 1)
	o := &memberOptions{genesis: filepath.Join(t.TempDir(), "genesis.toml")}
	cluster := &setup.Cluster{GenesisFile: o.genesis, Genesis: founders.Genesis, Epochs: founders.Epochs}
	require.NoError(t, o.learnFromPlan(memberCommand(), cluster, &setup.Plan{From: founders.Replace(128, 1).Epochs}))

	path, err := (&admin{memberOptions: o, cluster: cluster}).save(t.Context())

	require.ErrorIs(t, err, errUnconfirmed)
	require.NoFileExists(t, path)
}

func TestApplyLineHasAllArguments(t *testing.T) {
	t.Chdir(written(t))
	o := memberOptions{genesis: "replica0/genesis.toml"}
	const line = "twothirds member apply 'our plan' --genesis replica0/genesis.toml"
	require.Equal(t, line, o.applyLine("our plan"))

	edit(t, "replica0/node.toml", "genesis =", "client_keys = []\ngenesis =")

	require.Equal(t, line+" --client-key CLIENT_KEY_FILE", o.applyLine("our plan"))
}

// A lost log is replaced with the printed commands, and the replicas save the new members by themselves.
func TestMemberSuccessor(t *testing.T) {
	p := &processes{t: t, running: make(map[string]*harness.Process)}
	var err error
	p.cluster.exe, err = os.Executable()
	require.NoError(t, err)
	p.cluster.conf.out = filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(p.cluster.conf.out, 4))
	t.Chdir(p.cluster.conf.out)
	require.NoError(t, os.RemoveAll("replica3/log"))
	require.NoError(t, os.Link("genesis.toml", "replica1/genesis.toml"))
	edit(t, "replica1/node.toml", "../genesis", "genesis")
	for i := range 3 {
		p.node(i, "")
	}

	require.Eventually(t, func() bool { // it refuses until the others answer
		_, err := runMember("successor --config replica3/node.toml --out plan.toml")
		return err == nil
	}, 2*time.Minute, 100*time.Millisecond)
	p.node(3, "--bootstrap")
	for i := range 3 {
		says(t, 0, fmt.Sprintf("member sign plan.toml --key replica%d/key.pem", i), "download the whole state")
	}
	says(t, 0, "member apply plan.toml", "Done. Members in epoch 3: 4")

	p.await("replica1", "a member has left")
	require.Zero(t, p.stop("replica1"))
	cluster, err := setup.ReadCluster("replica1/genesis.toml")
	require.NoError(t, err)
	require.EqualValues(t, 3, cluster.Epochs.Epoch())
}
