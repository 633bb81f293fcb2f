package boot

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/founding"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// History verifies the epoch certificates of the configuration and the log, and returns the longer history. A log of
// another cluster is ignored here, and refused when it is opened.
func History(genesis *message.Genesis, certs []message.EpochCert, log storage.Log) (*message.Epochs, error) {
	history, err := founding.Epochs(*genesis, crypto.Ed25519{}, certs)
	if err != nil || !logstore.OfCluster(log, history.Cluster()) {
		return history, err
	}
	stored, err := logstore.ReadEpochs(log.State)
	if err != nil {
		return nil, err
	}
	return history.Extend(crypto.Ed25519{}, stored...)
}

// CheckMember checks that self and key belong to one member of some epoch. Its errors name the fields of pbft.Config.
func CheckMember(history *message.Epochs, self message.ReplicaID, key message.PublicKey) error {
	for epoch := range history.Epoch() + 1 {
		members := history.Through(epoch).Members()
		if i := members.Index(self); i >= 0 && members.At(i).Key != key {
			return fmt.Errorf("the key does not match replica %d in the genesis or in Epochs; Self and Key must belong to the same member", self)
		} else if i >= 0 {
			return nil
		}
	}
	return fmt.Errorf("replica %d is not a member; set Self to an id in Genesis.Members, or set Epochs for a member that was added later", self)
}
