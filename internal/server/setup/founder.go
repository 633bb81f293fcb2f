package setup

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// checkLevelIsChosen refuses to create the log of a founder whose genesis omits the level. The level is part of the
// cluster id, and a cluster at level 0 cannot replace a founder who never comes (spec F1). own is the program's log, or nil.
func (n *Node) checkLevelIsChosen(own storage.Log) error {
	g := &n.Genesis
	founder := slices.ContainsFunc(g.Members, func(m message.Member) bool { return m.Key == n.Public })
	hasRun := n.Epochs.Epoch() > 0 || g.Origin != nil // a restore has taken the level of the old cluster
	if g.Level > 0 || !founder || hasRun || n.hasLogOfCluster(own) {
		return nil
	}
	file, err := genesis.ReadFile(n.GenesisFile, configfile.Small, nil, new(genesis.File))
	if err != nil || file.Has("level") {
		return err
	}
	return &configfile.Error{File: n.GenesisFile, What: fmt.Sprintf("level is missing, and cannot be corrected once the cluster runs. "+
		"For a new cluster, write level = %d above the first [[member]], in every copy. "+
		"If the cluster has run with this file, write level = 0, which keeps its id", message.FoundingLevel)}
}

func (n *Node) hasLogOfCluster(own storage.Log) bool {
	if !missing(own) {
		return logstore.OfCluster(own, n.Epochs.Cluster())
	}
	has, _ := n.HasLog() // the start reports a log that cannot be read
	return has && !n.HasLogOfOtherCluster()
}
