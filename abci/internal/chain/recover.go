package chain

import (
	"bytes"
	"errors"
	"fmt"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// After a crash, three things may stand at different heights. The journal is the furthest. The application may be
// behind it, and catchUp replays the difference. The machine's state is that of the last checkpoint or rejection, so the
// engine executes the later blocks again, and recall answers their proposals from the journal.

var _ pbft.Durable = (*Machine)(nil)

// DiscardError says that the application's data does not fit the chain and has to be set aside. It matches
// pbft.ErrDiscardState.
type DiscardError struct {
	Problem string
	Journal string // if it is not empty, this journal has to be set aside too
}

// Error implements error.
func (e *DiscardError) Error() string {
	if e.Journal != "" {
		return e.Problem + ". Check that the application, its data and its version are this replica's. To rebuild its state from the log, " +
			"stop it, set aside its data and the journal " + e.Journal + ", and start both again"
	}
	return e.Problem + ". Stop the application, set aside its data, and start it and this replica again; keep the replica's log"
}

// Is makes the error match pbft.ErrDiscardState.
func (e *DiscardError) Is(target error) bool { return target == pbft.ErrDiscardState }

func (m *Machine) contradiction(format string, args ...any) error {
	return &DiscardError{Problem: fmt.Sprintf(format, args...), Journal: m.cfg.Journal.String()}
}

// load takes the state from the journal. It empties a journal that cannot serve, so that the engine restores a snapshot
// or executes its log again.
func (m *Machine) load() error {
	info, err := m.cfg.App.Info()
	if err != nil {
		return err
	}
	first, _ := m.cfg.Journal.Range()
	state, err := m.cfg.Journal.State()
	switch {
	case err != nil:
		return m.contradiction("%v", err)
	case state == nil && first == 0:
		return nil
	case state == nil: // Restore was interrupted
		return m.cfg.Journal.Reset()
	case info.LastBlockHeight == 0 && first > m.cfg.Genesis.Doc.InitialHeight && m.checkOrigin(state) == nil: // a mistake must not cost the journal
		m.cfg.Logger.Info("the application is empty and the journal lacks the first heights, so both are rebuilt", "first_height", first)
		return m.cfg.Journal.Reset()
	}
	if err := m.decode(state); errors.Is(err, errOtherGenesis) {
		return fmt.Errorf("read the journal %v: %w. If this is that file, and the replica was once started with a wrong one, "+
			"set aside the journal and the application's data", m.cfg.Journal, err)
	} else if err != nil {
		return fmt.Errorf("read the journal %v: %w", m.cfg.Journal, err)
	}
	m.saved.seq, m.saved.height = m.seq, m.state.Height
	return nil
}

// CatchUp checks the application against the journal and replays the heights that it lacks. Call it once the engine has
// started, because until then the engine may restore a snapshot, which needs an empty application. For the same reason
// a new chain's InitChain waits for the first block.
func (m *Machine) CatchUp() error {
	return m.locked(func() error {
		if m.state.Initialized() {
			return m.catchUp()
		}
		info, err := m.cfg.App.Info()
		if err != nil {
			return err
		}
		return m.checkApplication(info)
	})
}

func (m *Machine) catchUp() error {
	if m.caughtUp {
		return nil
	}
	info, err := m.cfg.App.Info()
	if err != nil {
		return err
	}
	if err := m.checkApplication(info); err != nil {
		return err
	}
	if info.LastBlockHeight == 0 {
		if err := m.initChain(); err != nil {
			return err
		}
	}
	from := max(info.LastBlockHeight+1, m.cfg.Genesis.Doc.InitialHeight)
	_, last := m.cfg.Journal.Range()
	if from <= last {
		m.cfg.Logger.Info("replaying heights to the application", "from", from, "to", last)
	}
	for height := from; height <= last; height++ {
		if m.stopped() {
			return fmt.Errorf("the replay was interrupted before height %d of %d; the next start continues it", height, last)
		}
		h, err := m.cfg.Journal.Height(height)
		if err != nil {
			return err
		}
		if _, err := m.replay(h); err != nil {
			return err
		}
	}
	m.caughtUp = true
	m.publish()
	return nil
}

// checkApplication refuses an application that is neither empty nor at a height of the journal.
func (m *Machine) checkApplication(info *abci.ResponseInfo) error {
	height := info.LastBlockHeight
	switch first, last := m.cfg.Journal.Range(); {
	case last < m.state.Height:
		return m.contradiction("the journal has a state of height %d, but its heights end at %d", m.state.Height, last)
	case height == 0:
		return nil
	case height > last:
		return m.contradiction("the application reports height %d, but the journal ends at height %d", height, last)
	case height < first:
		return &DiscardError{Problem: fmt.Sprintf("the application reports height %d, but the journal begins at height %d", height, first)}
	}
	h, err := m.cfg.Journal.Height(height)
	if err != nil {
		return err
	}
	return m.checkAppHash(info, h)
}

func (m *Machine) checkAppHash(info *abci.ResponseInfo, h *journal.Height) error {
	if info.LastBlockHeight != h.Request.Height || !bytes.Equal(info.LastBlockAppHash, h.Response.AppHash) {
		return m.contradiction("the application reports height %d and app hash %X, but height %d has the app hash %X",
			info.LastBlockHeight, info.LastBlockAppHash, h.Request.Height, h.Response.AppHash)
	}
	return nil
}

// initChain initializes an empty application. The first time, it saves the state that results, because recovery cannot
// ask an application for it again.
func (m *Machine) initChain() error {
	res, err := m.cfg.App.InitChain(m.cfg.Genesis.request())
	if err != nil || m.state.Initialized() {
		return err
	}
	state, err := initialState(m.cfg.Genesis, res, m.cfg.Cluster.Founders())
	if err != nil {
		return fmt.Errorf("after InitChain: %w", err)
	}
	m.state = state
	return m.save()
}

// replay has the application execute a height that was decided before, and returns its response.
func (m *Machine) replay(h *journal.Height) (*abci.ResponseFinalizeBlock, error) {
	res, results, err := m.finalize(h.Request)
	if err == nil && (!bytes.Equal(res.AppHash, h.Response.AppHash) || !bytes.Equal(results, h.ResultsHash)) {
		err = m.contradiction("the application computes the app hash %X and the results hash %X, but they were %X and %X, so it has changed or is not deterministic",
			res.AppHash, results, h.Response.AppHash, h.ResultsHash)
	}
	if err == nil {
		err = m.commit()
	}
	if err != nil {
		return nil, fmt.Errorf("replay height %d: %w", h.Request.Height, err)
	}
	return res, nil
}

// recall is like decide for a height that the journal has already. A proposal that comes before that height's own was
// rejected.
func (m *Machine) recall(h *journal.Height) (accepted bool, err error) {
	known, err := m.cfg.Journal.Height(h.Request.Height)
	if err != nil || h.At.Before(known.At) {
		return false, err
	}
	if h.At != known.At || !bytes.Equal(h.Request.Hash, known.Request.Hash) {
		return false, m.contradiction("the journal has the proposal %X of block %d, but the log has the proposal %X of block %d",
			known.Request.Hash, known.At.Seq, h.Request.Hash, h.At.Seq)
	}
	*h = *known
	next, err := m.state.after(h)
	if err != nil {
		return false, err
	}
	m.state = next
	m.publishState()
	return true, nil
}

// checkRecalled refuses a journal whose next height came from a block that has now been executed without it. The
// journal then belongs to another log, such as that of the cluster from whose backup this one was restored.
func (m *Machine) checkRecalled(seq message.Seq) error {
	next := m.state.nextHeight(m.cfg.Genesis)
	if _, last := m.cfg.Journal.Range(); next > last {
		return nil
	}
	known, err := m.cfg.Journal.Height(next)
	if err != nil || known.At.Seq > seq {
		return err
	}
	return m.contradiction("the journal has height %d from block %d, but that block of the log has no such height", next, known.At.Seq)
}

func (m *Machine) save() error {
	err := m.cfg.Journal.SaveState(m.encode(m.seq))
	if err == nil {
		m.saved.seq, m.saved.height = m.seq, m.state.Height
		m.rejected = false
	}
	return err
}

// Applied implements pbft.Durable. The engine calls it about every 128 blocks, and the state becomes durable then.
func (m *Machine) Applied() (seq message.Seq, err error) {
	err = m.locked(func() error { // after a failure, the state may not be that of any block
		if seq = m.seq; seq == m.saved.seq {
			return nil
		}
		return m.save()
	})
	return seq, err
}

// Meta implements pbft.Durable.
func (m *Machine) Meta(seq message.Seq) ([]byte, error) { return m.cfg.Journal.Meta(seq) }

// Forget implements pbft.Durable. It also removes the heights that neither the application, recovery nor a snapshot
// needs. An application may restart at the height before its retain_height.
func (m *Machine) Forget(through message.Seq) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	keep := min(m.retain-1, m.saved.height)
	if m.cfg.SnapshotInterval > 0 {
		keep = min(keep, m.snapshotBase())
	}
	if pinned := m.pinned.Load(); pinned > 0 {
		keep = min(keep, pinned)
	}
	return m.cfg.Journal.Compact(through+1, keep)
}
