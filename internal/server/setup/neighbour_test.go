package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// resident is a cluster whose genesis is in a directory that it may share.
type resident struct {
	t     *testing.T
	file  string
	chain *certtest.Cluster
}

func settle(t *testing.T, dir, name string) *resident {
	r := &resident{t, filepath.Join(dir, name), certtest.New(name, 1)}
	g := r.chain.Genesis
	member := genesis.Member{Key: crypto.FormatPublic(g.Members[0].Key), Power: 1, Address: "127.0.0.1:7000"}
	require.NoError(t, Write(r.file, genesis.File{Name: g.Name, Interval: uint64(g.Interval), Level: g.Level, Members: []genesis.Member{member}}))
	return r
}

func (r *resident) read() *Cluster {
	c, err := ReadCluster(r.file)
	require.NoError(r.t, err)
	return c
}

// change saves one more change of members, and returns the name of the file.
func (r *resident) change() string {
	c := r.read()
	r.chain = r.chain.Replace(128*message.Seq(r.chain.Epochs.Epoch()+1), 1)
	require.NoError(r.t, c.Learn(r.chain.Epochs.Certs()))
	path, err := c.Save()
	require.NoError(r.t, err)
	return filepath.Base(path)
}

func (r *resident) write(name, text string) {
	require.NoError(r.t, os.WriteFile(filepath.Join(filepath.Dir(r.file), name), []byte(text), 0o600))
}

func TestNeighboursSaveTheirOwnEpochs(t *testing.T) {
	dir := t.TempDir()
	staging := settle(t, dir, "staging.toml")
	production := settle(t, dir, "production.toml")

	require.Equal(t, "staging.epochs.toml", staging.change())
	require.Zero(t, production.read().Epochs.Epoch())
	require.Equal(t, "production.epochs.toml", production.change())
	require.Equal(t, "production.epochs.toml", production.change())

	require.EqualValues(t, 1, staging.read().Epochs.Epoch())
	require.EqualValues(t, 2, production.read().Epochs.Epoch())
	require.NoFileExists(t, filepath.Join(dir, "epochs.toml"))
}

// Guides and scripts copy the epochs.toml beside a genesis.toml, so a neighbour must not leave that file stale.
func TestUsualGenesisKeepsTheUsualFile(t *testing.T) {
	dir := t.TempDir()
	staging := settle(t, dir, "staging.toml")
	usual := settle(t, dir, "genesis.toml")

	require.Equal(t, "epochs.toml", usual.change())

	require.Zero(t, staging.read().Epochs.Epoch())
	require.Equal(t, "staging.epochs.toml", staging.change())
}

func TestEpochsOutlastARenamedGenesis(t *testing.T) {
	dir := t.TempDir()
	other := settle(t, dir, "production.toml")
	r := settle(t, dir, "staging.toml")
	r.change()
	other.change()
	other.change()

	renamed := filepath.Join(dir, "old-genesis.toml")
	require.NoError(t, os.Rename(r.file, renamed))
	r.file = renamed

	require.EqualValues(t, 1, r.read().Epochs.Epoch())
}

func TestSharedEpochsStayWithTheirCluster(t *testing.T) {
	for first, second := range map[string]string{"staging": "genesis", "genesis": "staging"} {
		dir := t.TempDir()
		owner := settle(t, dir, first+".toml")
		require.Equal(t, "epochs.toml", owner.change())
		newcomer := settle(t, dir, second+".toml")

		require.Zero(t, newcomer.read().Epochs.Epoch())
		require.Equal(t, second+".epochs.toml", newcomer.change())
		require.Equal(t, "epochs.toml", owner.change())
		require.EqualValues(t, 2, owner.read().Epochs.Epoch())

		require.NoError(t, os.Remove(owner.file))
		require.EqualValues(t, 1, newcomer.read().Epochs.Epoch())
	}
}

// An operator copies a newer epochs.toml into the directory, or the previous release writes one.
func TestLongerOfTwoHistoriesCounts(t *testing.T) {
	dir := t.TempDir()
	settle(t, dir, "staging.toml")
	r := settle(t, dir, "production.toml")
	r.change()

	r.write("epochs.toml", historyText(r.chain.Replace(256, 1).Epochs))
	require.EqualValues(t, 2, r.read().Epochs.Epoch())
	require.Equal(t, filepath.Join(dir, "production.epochs.toml"), genesis.EpochsFile(r.file, &r.chain.Genesis), "it must not go stale")

	r.write("epochs.toml", fmt.Sprintf("certificates = [%q, 'damaged']", genesis.FormatHistory(r.chain.Epochs)[0]))
	_, err := ReadCluster(r.file)
	require.ErrorContains(t, err, "certificate 2")
}

// A neighbour is no excuse for a file that may be this cluster's, because the founders' keys would be trusted again.
func TestEpochsOfNobodyAreRefused(t *testing.T) {
	dir := t.TempDir()
	settle(t, dir, "staging.toml")
	r := settle(t, dir, "production.toml")

	for _, text := range []string{"certificates = [", historyText(certtest.New("other", 1).Replace(128, 1).Epochs)} {
		r.write("epochs.toml", text)
		_, err := ReadCluster(r.file)
		require.ErrorContains(t, err, "If another cluster uses it")
	}
}

func TestOverridesOfNeighbours(t *testing.T) {
	dir := t.TempDir()
	r := settle(t, dir, "production.toml")
	key := r.chain.Genesis.Members[0].Key
	theirs := r.chain.Replace(128, 1).Epochs.Members().At(0).Key

	r.write("addresses.toml", overrideEntry(theirs, "staging:1")+overrideEntry(key, "shared:1"))
	require.Equal(t, "shared:1", r.read().AddressOf(key))

	r.write("addresses.toml", overrideEntry(theirs, "portless"))
	r.write("production.addresses.toml", overrideEntry(key, "own:1"))
	require.Equal(t, "own:1", r.read().AddressOf(key))
}
