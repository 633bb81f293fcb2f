package setup

import (
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Cluster is what a process knows about a cluster: its genesis.toml, and the changes of members since then. A copy is
// independent of the original. It is not safe for concurrent use.
type Cluster struct {
	GenesisFile string
	Genesis     message.Genesis
	Epochs      *message.Epochs
	Members     map[transport.Peer]string // the address of each member of the newest epoch, without overrides; never modified
	Overrides   map[transport.Peer]string // from addresses.toml; never modified
}

// ReadCluster reads a genesis.toml, and the epochs.toml and addresses.toml beside it if they exist.
func ReadCluster(path string) (*Cluster, error) {
	g, addresses, err := ReadGenesis(path)
	if err != nil {
		return nil, err
	}
	history, err := genesis.ReadEpochs(path, &g)
	if err != nil {
		return nil, err
	}
	c := &Cluster{GenesisFile: path, Genesis: g, Epochs: history.Through(0), Members: addresses}
	c.adopt(history)
	if err := c.ReloadOverrides(); err != nil {
		return nil, err
	}
	return c, nil
}

// Learn verifies epoch certificates and adds them to the history. If it fails, nothing changes.
func (c *Cluster) Learn(certs []message.EpochCert) error {
	history, err := c.Epochs.Extend(crypto.Ed25519{}, certs...)
	if err == nil {
		c.adopt(history)
	}
	return err
}

// Follow extends the history if an EPOCH message proves the next epoch. It returns the request for a further
// certificate if the sender has one. An error is the sender's fault.
func (c *Cluster) Follow(m *message.EpochStatus) (*message.FetchEpoch, error) {
	next, ask, err := c.Epochs.Follow(crypto.Ed25519{}, m)
	c.adopt(next)
	return ask, err
}

// adopt passes to a history that extends the current one.
func (c *Cluster) adopt(history *message.Epochs) {
	for epoch := c.Epochs.Epoch() + 1; epoch <= history.Epoch(); epoch++ {
		c.Members = addrbook.Next(c.Members, history.Through(epoch).Members())
	}
	c.Epochs = history
}

// Find returns the id that a key has or once had among the members.
func (c *Cluster) Find(key message.PublicKey) (message.ReplicaID, bool) {
	for epoch := range c.Epochs.Epoch() + 1 {
		members := c.Epochs.Through(epoch).Members()
		if i := members.IndexOfKey(key); i >= 0 {
			return members.At(i).ID, true
		}
	}
	return 0, false
}

// Save writes the history to the file that genesis.EpochsFile names, unless that file has all of it already. It returns the
// file's path. It fails if the file contradicts the history.
func (c *Cluster) Save() (string, error) { return c.SaveIf(func() error { return nil }) }

// SaveIf is like Save. If the file must be written, it first calls confirm, and fails if that does.
func (c *Cluster) SaveIf(confirm func() error) (string, error) {
	path := genesis.EpochsFile(c.GenesisFile, &c.Genesis)
	if saved, err := c.isSaved(path); saved || err != nil {
		return path, err
	}
	if err := confirm(); err != nil {
		return path, err
	}
	if saved, err := c.isSaved(path); saved || err != nil { // another process may have saved more meanwhile
		return path, err
	}
	text := fmt.Sprintf("# The changes of members up to epoch %d. Keep this file beside the genesis.\n"+
		"# A replica that uses it keeps it current. Elsewhere, run 'twothirds member list --save'.\n%s", c.Epochs.Epoch(), historyText(c.Epochs))
	return path, replaceFile(path, text)
}

// isSaved reports whether epochs.toml has the whole history.
func (c *Cluster) isSaved(path string) (bool, error) {
	saved, err := genesis.ReadEpochs(c.GenesisFile, &c.Genesis)
	if err != nil {
		return false, err
	}
	if _, err := c.Epochs.Extend(crypto.Ed25519{}, saved.Certs()...); err != nil {
		return false, fmt.Errorf("%s contradicts the cluster's changes of members; keep the file, and see docs/forks.md: %w", path, err)
	}
	return saved.Epoch() >= c.Epochs.Epoch() && isFile(path), nil
}

// historyText returns the TOML key with the certificates of a history.
func historyText(history *message.Epochs) string {
	var text strings.Builder
	for _, c := range genesis.FormatHistory(history) {
		fmt.Fprintf(&text, "  %q,\n", c)
	}
	return "certificates = [\n" + text.String() + "]\n"
}
