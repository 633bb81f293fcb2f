package logstore

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// OwnerOf returns the owner of a log, or nil if it names none. state returns a slot.
func OwnerOf(state func(slot uint8) []byte) *Owner {
	owner, _ := readOwner(state(slotOwner))
	return owner
}

// OfCluster reports whether a log belongs to a replica of a cluster.
func OfCluster(log storage.Log, cluster message.Digest) bool {
	owner := OwnerOf(log.State)
	return owner != nil && owner.Cluster == cluster
}

// UsedBy returns the cluster in which a log has taken part, or false if it has no hard state. state returns a slot.
func UsedBy(state func(slot uint8) []byte) (cluster message.Digest, used bool) {
	if owner, err := readOwner(state(slotOwner)); err == nil {
		cluster = owner.Cluster
	}
	return cluster, state(slotState) != nil
}

// ReadEpochs returns the epoch certificates in a log, without verifying them (spec G6). state returns a slot.
func ReadEpochs(state func(slot uint8) []byte) ([]message.EpochCert, error) {
	certs, err := message.ParseEpochCerts(state(slotEpochs))
	if err != nil {
		return nil, fmt.Errorf("the epoch certificates in the log: %w", err)
	}
	return certs, nil
}

// SaveEpochs makes the history with which a new log begins durable, so that a member that was added later can restart
// without it. A newcomer's core writes only the histories that it learns later (spec G6, G10).
func (s *Store) SaveEpochs(epochs *message.Epochs) error {
	if !s.fresh || epochs.Epoch() == 0 && s.log.State(slotEpochs) == nil {
		return nil
	}
	return s.save(appendEpochs(nil, epochs)...)
}

// appendEpochs appends the records that begin an epoch. The mute view belongs to the epoch that has ended (spec G8).
func appendEpochs(recs []storage.Record, epochs *message.Epochs) []storage.Record {
	return append(recs, storage.Record{Slot: slotEpochs, Data: message.AppendEpochCerts(nil, epochs.Certs()...)}, storage.Record{Slot: slotMute})
}
