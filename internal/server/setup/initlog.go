package setup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// InitLog creates the replica's log without starting the replica, so that no start needs Bootstrap or Learn, and a
// start on a lost disk is refused (spec R4). With learner, the replica never votes. A replica that is joining first
// waits until it is a member. InitLog refuses a log that already belongs to a replica, unless that log has another
// genesis and a first start would take it over (spec R6).
func (n *Node) InitLog(ctx context.Context, learner bool, logger *slog.Logger) error {
	refusal := fmt.Errorf("%s already holds a log, which is never overwritten; start the replica", n.Settings.Log)
	taken := func(state func(slot uint8) []byte) bool {
		return logstore.Initialized(state) && (learner || !logstore.OfOtherCluster(state, n.Epochs.Cluster()))
	}
	switch state, err := n.logStates(); {
	case err != nil:
		return n.explain(err, true, Flags)
	case taken(state):
		return refusal
	}
	if n.Removed() {
		return pbft.ErrRemoved
	}
	if !learner {
		if err := n.checkLevelIsChosen(nil); err != nil {
			return err
		}
	}
	if n.Joining() { // only this needs the private key, which may be in an HSM
		if err := n.enter(&pbft.Config{Context: ctx, Bootstrap: true, Logger: logger}); err != nil {
			return err
		}
	}
	log, err := n.openLog(true)
	if err != nil {
		return n.explain(err, true, Flags)
	}
	if taken(log.State) { // by another process, while this one waited
		return errors.Join(refusal, log.Close())
	}
	store, err := logstore.Open(log, logstore.Config{
		Cluster: n.Epochs.Cluster(), Self: message.ReplicaID(n.Settings.Self), Interval: n.Genesis.Interval,
		Bootstrap: !learner, Learn: learner, Logger: logger,
	})
	if err == nil {
		err = store.SaveOwner()
	}
	return n.explain(errors.Join(err, log.Close()), true, Flags)
}

// HasLog reports whether the log exists and belongs to a replica. It does not lock the log.
func (n *Node) HasLog() (bool, error) {
	state, err := n.logStates()
	return err == nil && logstore.Initialized(state), err
}

// HasLogOfOtherCluster reports whether the log can be read, and was created with another genesis. It does not lock the
// log.
func (n *Node) HasLogOfOtherCluster() bool {
	state, err := n.logStates()
	return err == nil && logstore.OfOtherCluster(state, n.Epochs.Cluster())
}

// logStates returns a function that reads the slots of the log. A missing log has none.
func (n *Node) logStates() (func(slot uint8) []byte, error) {
	r, err := wal.NewReader(string(n.Settings.Log), wal.Options{SkipDamaged: true})
	if errors.Is(err, storage.ErrNotExist) {
		return func(uint8) []byte { return nil }, nil
	}
	if err != nil {
		return nil, err
	}
	return r.State, nil
}
