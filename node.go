package twothirds

import (
	"maps"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Node describes one replica, as its node.toml and the genesis and key files named there do. It belongs to the caller.
// Changing it has no effect on Open, Run and Start, which read the files themselves.
type Node struct {
	Self    message.ReplicaID         // this replica's id; not known yet if Joining is set
	Key     *crypto.PrivateKey        // this replica's key, or nil if the file names none; a client needs a different one
	Genesis message.Genesis           // the members and the settings that all replicas share
	Members map[transport.Peer]string // the address of each member of the newest known epoch, by its public key, without overrides
	Epochs  []message.EpochCert       // the changes of members that epochs.toml and the log hold
	Joining bool                      // the file sets join, and the key is not known to have become a member yet

	Listen string // the address at which this replica accepts members and clients
	Admin  string // the address of its health checks, status and metrics, or "" if it has none

	GenesisFile string // the path of genesis.toml, for Dial
	Dir         string // the directory of node.toml, in which an application may keep its own files
	LogDir      string // the directory of the log and the snapshots, which only the replica may write to

	KeepBytes int64  // the amount of log that compaction retains, or 0 if the log is never compacted
	Again     uint64 // the recovery generation that the file sets
}

// ReadNode reads a node.toml and the genesis and key files that it names, and checks that they belong together. It does
// not lock the log or listen on any address, so the replica may be running.
func ReadNode(file string) (*Node, error) {
	n, err := setup.ReadNode(file)
	if err != nil {
		return nil, err
	}
	return describe(n), nil
}

// instrument does for Open, Run and Start what hooks do for Main. Only a file with a build tag replaces it.
var instrument = func(*setup.Node) {}

// readToStart reads the node.toml of a replica that this process will run.
func readToStart(file string) (*setup.Node, error) {
	n, err := setup.ReadNode(file)
	if err == nil {
		instrument(n)
	}
	return n, err
}

func describe(n *setup.Node) *Node {
	genesis := n.Genesis
	genesis.Members = slices.Clone(genesis.Members)
	return &Node{
		Self: message.ReplicaID(n.Settings.Self), Key: n.Key, Genesis: genesis, Members: maps.Clone(n.Members), Epochs: n.Epochs.Certs(), Joining: n.Joining(),
		Listen: n.Address(), Admin: string(n.Settings.Admin), Dir: filepath.Dir(n.File), LogDir: string(n.Settings.Log),
		KeepBytes: int64(n.Settings.Keep), GenesisFile: n.GenesisFile, Again: n.Settings.Again,
	}
}
