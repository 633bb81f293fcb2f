package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// unsignedPlan returns a plan that moves all members of a history to an address.
func unsignedPlan(t *testing.T, history *message.Epochs, address string) *Plan {
	edits := plan.New(history)
	for _, m := range history.Members().List() {
		require.NoError(t, edits.Move(m.ID, address))
	}
	steps, err := edits.Steps()
	require.NoError(t, err)
	plan.Bind(steps, false)
	return &Plan{From: history, Steps: steps}
}

func writePlan(t *testing.T, p *Plan) (path string) {
	path = filepath.Join(t.TempDir(), "plan.toml")
	require.NoError(t, p.Write(path))
	return path
}

// A plan file that was changed in any way after it was signed is refused (spec G1, G15).
func TestChangedPlanIsRefused(t *testing.T) {
	c, keys := &Cluster{Genesis: message.Genesis{Name: "bank", Interval: 128}}, []crypto.Signer{}
	for id := range byte(2) {
		key, err := crypto.Generate(strings.NewReader(strings.Repeat(string('a'+id), 64)))
		require.NoError(t, err)
		keys = append(keys, key)
		c.Genesis.Members = append(c.Genesis.Members, message.Member{ID: message.ReplicaID(id), Key: key.Public(), Power: 1})
	}
	var err error
	c.Epochs, err = c.Genesis.Epochs(crypto.Ed25519{}, nil)
	require.NoError(t, err)
	p := unsignedPlan(t, c.Epochs, "a:1")
	for _, key := range keys {
		_, err = p.Sign(key)
		require.NoError(t, err)
	}
	path := writePlan(t, p)
	signed, err := os.ReadFile(path)
	require.NoError(t, err)
	_, err = c.ReadPlan(path)
	require.NoError(t, err)

	for _, edit := range []struct{ from, to, want string }{
		{c.Epochs.Cluster().String(), c.Epochs.Cluster().Hex(), ""},
		{`cluster = "`, `cluster = "0`, "the plan is for cluster"},
		{"steps = 1", "steps = 2", "truncated"},
		{"steps = 1", "steps = 1\ncertificates = ['!']", "certificate 1"},
		{"level = 2", "level = 1", "level must be"},
		{"level = 2\nforced = false", "forced = true", "level must be"},
		{"level = 2\n", "", "signature of replica 0"},
		{"forced = false", "forced = true", "signature of replica 0"},
		{"a:1", "b:1", "signature of replica 0"},
		{"a:1", "a:1:2", "address of replica 0"},
		{"id = 1, signature", "id = 0, signature", "only once"},
		{"id = 1, signature", "id = 9, signature", "signature of replica 9"},
		{`id = 1, signature = "`, `id = 1, signature = "00`, "signature of replica 1"},
	} {
		require.Contains(t, string(signed), edit.from)
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(signed), edit.from, edit.to, 1)), 0o600))

		_, err := c.ReadPlan(path)

		if edit.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, edit.want, edit.to)
		}
	}
	_, err = c.checkPlan(&planFile{Cluster: c.Epochs.Cluster().Hex()})
	require.ErrorContains(t, err, "no step")
	require.NoError(t, p.Merge(unsignedPlan(t, c.Epochs, "a:1")))
	require.ErrorContains(t, p.Merge(unsignedPlan(t, c.Epochs, "b:1")), "different plan")
}

// Retired keys can sign another history. A cluster takes neither its certificates nor a plan that starts from it.
func TestForkedHistoryIsRefused(t *testing.T) {
	founders := certtest.New("bank", 1)
	known, fork := founders.Replace(128, 1).Epochs, founders.Replace(256, 1).Epochs
	c := &Cluster{Genesis: founders.Genesis, Epochs: founders.Epochs}
	require.NoError(t, c.Learn(known.Certs()))
	_, err := c.ReadPlan(writePlan(t, unsignedPlan(t, known, "a:1")))
	require.NoError(t, err)

	_, err = c.ReadPlan(writePlan(t, unsignedPlan(t, fork, "a:1")))

	require.Error(t, err)
	require.Error(t, c.Learn(fork.Certs()))
	require.Equal(t, known.Root(), c.Epochs.Root())
}
