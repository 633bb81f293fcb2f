package pbft

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// Format durably writes into a new log which replica of which cluster it belongs to. The replica then never needs
// Config.Bootstrap, so a missing log is always recognized as lost (spec R2, R4). Format each log once, when its key is
// made. The log stays open.
func Format(log storage.Log, genesis message.Genesis, self message.ReplicaID) error {
	cluster, members, err := genesis.Cluster()
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrConfig, err)
	case members.Index(self) < 0:
		return fmt.Errorf("%w: replica %d is not a member", ErrConfig, self)
	}
	return logstore.Format(log, cluster, self)
}

// Logged is a record of a replica's log, for tools that show or check one.
type Logged struct {
	// Name says what it is. For a kind that a later release added, it contains a number.
	Name string
	// Record is what the protocol wrote. For other records its Kind is 0.
	Record core.Record
	// Owner is set in the record that says whose log it is.
	Owner *LogOwner
	// First is set in the record that says from which block on the log has all blocks. Older ones were compacted, or
	// were never there.
	First message.Seq
	// Note describes the content of other records in words.
	Note string
}

// LogOwner says which replica of which cluster a log belongs to (spec R2).
type LogOwner struct {
	Version uint8 // of the protocol
	Cluster Digest
	Replica message.ReplicaID
	Learner bool // it never votes (spec R4)
}

// ReadLogged decodes a record of a log that a replica wrote. A block has its payload, which is checked against its
// header and aliases rec.Data. Signatures are not checked. An error means that no replica can have written the record.
func ReadLogged(rec storage.Record) (Logged, error) {
	l, err := logstore.Decode(rec)
	return Logged{Name: l.Name, Record: l.Record, Owner: (*LogOwner)(l.Owner), First: l.First, Note: l.Note}, err
}
