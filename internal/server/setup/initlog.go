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
// waits until it is a member. InitLog refuses a log that already belongs to a replica.
func (n *Node) InitLog(ctx context.Context, learner bool, logger *slog.Logger) error {
	refusal := fmt.Errorf("%s already holds a log, which is never overwritten; start the replica", n.Settings.Log)
	switch has, err := n.HasLog(); {
	case err != nil:
		return n.explain(err, true, Flags)
	case has:
		return refusal
	}
	if n.Removed() {
		return pbft.ErrRemoved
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
	if logstore.Initialized(log.State) { // by another process, while this one waited
		return errors.Join(refusal, log.Close())
	}
	store, err := logstore.Open(log, logstore.Config{
		Cluster: n.Epochs.Cluster(), Self: message.ReplicaID(n.Settings.Self), Interval: n.Genesis.Interval,
		Bootstrap: !learner, Learn: learner, Logger: logger,
	})
	if err == nil {
		err = store.SaveOwner()
	}
	return errors.Join(err, log.Close())
}

// HasLog reports whether the log exists and belongs to a replica. It does not lock the log.
func (n *Node) HasLog() (bool, error) {
	r, err := wal.NewReader(string(n.Settings.Log), wal.Options{SkipDamaged: true})
	if errors.Is(err, storage.ErrNotExist) {
		return false, nil
	}
	return err == nil && logstore.Initialized(r.State), err
}
