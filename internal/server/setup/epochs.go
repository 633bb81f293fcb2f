package setup

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// readOnly reports whether a write has failed because this process is not meant to write there.
func readOnly(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

const (
	epochsPause = 200 * time.Millisecond // between two looks at a replica's epoch
	epochsRetry = time.Minute            // after epochs.toml could not be saved
)

// epochKeeper keeps the epochs.toml of a running replica current, and tells the operator when members have left.
//
// That file decides whose keys are trusted. A replica learns certificates from anyone, so the keeper saves one only
// after the replica has executed the epoch that it ends (ADR 131).
type epochKeeper struct {
	node    *Node
	log     *slog.Logger
	cluster Cluster       // with all that the replica knows
	saved   message.Epoch // the newest epoch that needs no further attempt

	mu   sync.Mutex // is held during each look
	done bool
}

// Close returns once the keeper writes no more.
func (k *epochKeeper) Close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.done = true
}

// run follows a replica until it stops.
func (k *epochKeeper) run(r *pbft.Replica) {
	for {
		pause := epochsPause
		if err := k.look(r); err != nil {
			k.log.Error("cannot save epochs.toml", "err", err)
			pause = epochsRetry
		}
		select {
		case <-r.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (k *epochKeeper) look(r *pbft.Replica) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.done || r.Members().Epoch() == k.saved {
		return nil
	}
	certs := r.Epochs()
	status := r.Status()
	if status.Err == nil {
		return k.keep(certs, min(status.Applied, status.Executed))
	}
	return nil
}

// keep saves the certificates of the epochs that end at or below the executed block.
func (k *epochKeeper) keep(certs []message.EpochCert, executed message.Seq) error {
	if err := k.cluster.Learn(certs); err != nil {
		return err
	}
	reached := k.cluster
	reached.Epochs = reached.Epochs.Through(reached.Epochs.Of(executed + 1))
	epoch := reached.Epochs.Epoch()
	if epoch <= k.saved {
		return nil
	}
	k.remind(reached.Epochs)
	path, err := reached.Save()
	if readOnly(err) {
		k.log.Info("epochs.toml is read-only; update it with 'twothirds member list --save'", "file", path, "epoch", epoch)
	} else if err != nil {
		return err
	}
	k.saved = epoch
	return nil
}

// remind logs each member that has left since the last reminder. Only the operator knows which listed keys were its.
func (k *epochKeeper) remind(history *message.Epochs) {
	n := k.node
	level := slog.LevelInfo
	if c := n.Clients(); len(c.Keys)+len(c.Backup) > 0 {
		level = slog.LevelWarn
	}
	for ; n.reminded < history.Epoch(); n.reminded++ {
		next := history.Through(n.reminded + 1).Members()
		for _, m := range history.Through(n.reminded).Members().List() {
			if next.Index(m.ID) < 0 {
				k.log.Log(context.Background(), level, "a member has left; if its operator has too, remove that operator's keys from "+
					"client_keys, client_keys_dir and backup_keys, and reload", "member", m.ID, "file", n.File)
			}
		}
	}
}
