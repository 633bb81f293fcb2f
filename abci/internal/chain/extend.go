package chain

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Peers exchanges old heights with the other members.
type Peers interface {
	// Querier answers the other members' Fetch.
	pbft.Querier
	// Fetch yields the heights from first to last, where hash is the block hash of the last. They have only their block
	// hashes and the fields that those cover, and are verified. first may be above last. If no peer delivers them, the
	// error matches ErrNoPeer.
	Fetch(first, last int64, hash []byte) iter.Seq2[*journal.Height, error]
}

var (
	// ErrNoPeer says that the heights between the journal and a snapshot cannot be had.
	ErrNoPeer = errors.New("no peer has delivered the missing heights")
	// ErrInterrupted says that the replica has stopped while it caught up with a snapshot.
	ErrInterrupted = errors.New("catching up was interrupted; the next start continues it")
)

var _ pbft.UnorderedQuerier = Snapshotting{}

// Query implements pbft.Querier, for lagging members. The application's queries go to Machine.Query.
func (m Snapshotting) Query(q pbft.Query) ([]byte, error) { return m.cfg.Peers.Query(q) }

// UnorderedQueries implements pbft.UnorderedQuerier, because journals begin at different heights.
func (Snapshotting) UnorderedQueries() {}

// extension continues the journal and the application up to a snapshot's state, which the machine has loaded. It saves
// no state, so after a crash the engine restores the snapshot again, and the next extension finds a longer journal.
type extension struct {
	m       *Machine
	reached State
	applied int64 // the application's height at the beginning
}

// run takes the heights from the journal, then from the peers, and then from the rest of the snapshot.
func (x *extension) run(r io.Reader, snapshot *abci.Snapshot) error {
	if err := x.replayJournal(); err != nil {
		return err
	}
	base := int64(snapshot.Height)
	for height := max(base, x.m.cfg.Genesis.Doc.InitialHeight); height <= x.m.state.Height; height++ {
		h, err := readHeight(r, height)
		if err == nil && height == base {
			if err = skipChunks(r, snapshot); err == nil {
				err = x.fetchBelow(h)
			}
		}
		if err == nil && height > x.reached.Height {
			err = x.execute(h)
		}
		if err != nil {
			return err
		}
	}
	x.m.caughtUp = true
	return nil
}

// replayJournal brings the application and the reached state to the journal's last height.
func (x *extension) replayJournal() error {
	_, last := x.m.cfg.Journal.Range()
	for height := min(x.applied+1, x.reached.nextHeight(x.m.cfg.Genesis)); height <= last; height++ {
		if x.m.stopped() {
			return ErrInterrupted
		}
		h, err := x.m.cfg.Journal.Height(height)
		if err == nil && height > x.applied {
			_, err = x.m.replay(h)
		}
		if err == nil && height > x.reached.Height {
			x.reached, err = x.reached.after(h)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fetchBelow executes the heights between the journal and the snapshot's first.
func (x *extension) fetchBelow(base *journal.Height) error {
	for h, err := range x.m.cfg.Peers.Fetch(x.reached.Height+1, base.Request.Height-1, base.LastHash) {
		if errors.Is(err, ErrNoPeer) {
			return &DiscardError{Problem: fmt.Sprintf("%s, and %v. If you can remove one of those causes, do so and start this replica again. "+
				"Otherwise it needs an empty application", x.m.cannotRestore(base.Request.Height, x.reached.Height), err)}
		}
		if err == nil {
			err = x.execute(h)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// execute commits the next height. It takes from known only what the block hash covers, and derives the rest of the
// request from the reached state. The height is durable before Commit, as in decide.
func (x *extension) execute(known *journal.Height) error {
	m := x.m
	if m.stopped() {
		return ErrInterrupted
	}
	h := x.reached.height(m.cfg.Genesis, known.Request.ProposerAddress, known.Request.Txs, known.Request.Time)
	if !bytes.Equal(h.Request.Hash, known.Request.Hash) {
		return m.contradiction("the journal's height %d is not on the chain of the certified snapshot", x.reached.Height)
	}
	err := x.finalize(h, known)
	if err == nil {
		err = m.cfg.Journal.Append(h)
	}
	if err == nil {
		err = m.cfg.Journal.Sync()
	}
	if err == nil {
		err = m.commit()
	}
	if err != nil {
		return fmt.Errorf("catch up with height %d: %w", h.Request.Height, err)
	}
	return nil
}

// finalize adds the application's response to a height, and compares it with the snapshot. That has the app hashes of
// its own heights, and one hash for the results of all heights.
func (x *extension) finalize(h, known *journal.Height) (err error) {
	if h.Response, h.ResultsHash, err = x.m.finalize(h.Request); err != nil {
		return err
	}
	if x.reached, err = x.reached.after(h); err != nil {
		return err
	}
	if known.Response != nil && !bytes.Equal(h.Response.AppHash, known.Response.AppHash) ||
		x.reached.Height == x.m.state.Height && (!bytes.Equal(x.reached.History, x.m.state.History) || !bytes.Equal(x.reached.Hash, x.m.state.Hash)) {
		return x.m.contradiction("the application has computed other app hashes or results than the certified snapshot has, so it has changed or is not deterministic")
	}
	return nil
}

func (m *Machine) stopped() bool {
	select {
	case <-m.cfg.Stopped:
		return true
	default:
		return false
	}
}
