package chain

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage"
)

// UnfaithfulError says that an empty application has restored a snapshot to another state. Deleting its data again
// would not help, so the engine sets the snapshot aside (spec R7).
type UnfaithfulError struct{ Problem string }

// Error implements error.
func (e *UnfaithfulError) Error() string {
	return "an empty application does not reach the state of the snapshot: " + e.Problem
}

// Restore implements pbft.Snapshotter. ABCI cannot replace an existing state, so only an empty application is offered
// its own snapshot. Any other one executes the heights that it lacks.
func (m Snapshotting) Restore(r io.Reader) error {
	return m.locked(func() error {
		err := m.restore(r)
		if err == nil {
			err = m.save()
		}
		if err == nil {
			m.publish()
		} else if errors.Is(err, storage.ErrBroken) || errors.Is(err, appconn.ErrLost) {
			m.abortRestore(err)
		}
		return err
	})
}

// abortRestore stops the replica for a failure that is not the snapshot's fault, and does not return. If Restore
// returned the error, the engine would set the snapshot aside (spec R7).
func (m *Machine) abortRestore(err error) {
	m.failed = err
	new(pbft.Block).Abort(err)
}

func (m *Machine) restore(r io.Reader) error {
	info, err := m.cfg.App.Info()
	if err != nil {
		return err
	}
	own, extensible := m.state, m.cfg.Peers != nil && m.state.Initialized() && m.checkApplication(info) == nil
	snapshot, err := m.readHead(r)
	switch _, last := m.cfg.Journal.Range(); {
	case err != nil:
	case info.LastBlockHeight == 0:
		err = m.rebuild(r, snapshot, info)
		if d, ok := errors.AsType[*DiscardError](err); ok {
			return &UnfaithfulError{d.Problem}
		}
	case m.journalCovers(int64(snapshot.Height)):
	case extensible && last < m.state.Height:
		err = (&extension{m, own, info.LastBlockHeight}).run(r, snapshot)
		if err != nil && !errors.Is(err, pbft.ErrDiscardState) {
			m.abortRestore(err)
		}
	default:
		err = m.rebuild(r, snapshot, info)
	}
	return err
}

func (m *Machine) cannotRestore(base, applied int64) string {
	return fmt.Sprintf("this replica needs a snapshot with the heights %d to %d, which it cannot restore because the application is at height %d", base, m.state.Height, applied)
}

// journalCovers reports whether the journal has the heights from base to that of the state, and can recall any later
// ones. The snapshot is then like a state that the journal has saved itself, and catchUp does the rest. This happens if
// a replica crashes while it executes a backup, because each start restores the backup's snapshot again (spec K7).
func (m *Machine) journalCovers(base int64) bool {
	first, last := m.cfg.Journal.Range()
	h, err := m.cfg.Journal.Height(m.state.Height)
	if err != nil || first > max(base, m.cfg.Genesis.Doc.InitialHeight) ||
		!bytes.Equal(h.Request.Hash, m.state.Hash) || !bytes.Equal(h.Response.AppHash, m.state.AppHash) {
		return false
	}
	if last == m.state.Height {
		return true
	}
	next, err := m.cfg.Journal.Height(m.state.Height + 1)
	return err == nil && next.At.Seq > m.seq
}

// rebuild replaces the journal by the heights in a snapshot, and brings the application to the last of them. The
// journal counts as empty until a state is saved.
func (m *Machine) rebuild(r io.Reader, snapshot *abci.Snapshot, info *abci.ResponseInfo) error {
	base := int64(snapshot.Height)
	if at := info.LastBlockHeight; at != 0 && (at < base || at > m.state.Height) {
		return &DiscardError{Problem: m.cannotRestore(base, at)}
	}
	if err := m.cfg.Journal.Reset(); err != nil {
		return err
	}
	if err := m.restoreApplication(r, snapshot, info); err != nil {
		return err
	}
	for height := max(base+1, m.cfg.Genesis.Doc.InitialHeight); height <= m.state.Height; height++ {
		if err := m.restoreHeight(r, height, info); err != nil {
			return err
		}
	}
	if err := m.checkHeights(max(base, m.cfg.Genesis.Doc.InitialHeight)); err != nil {
		return err
	}
	m.caughtUp = m.state.Initialized()
	return nil
}

// checkHeights checks that the journal's heights from first on lead to the state, and so does the application, which has
// the app hash of the last. Only the state has a certified digest, so f+1 members could invent the rest (spec C7).
func (m *Machine) checkHeights(first int64) error {
	hash, appHash := m.state.Hash, m.state.AppHash
	for height := m.state.Height; height >= first; height-- {
		h, err := m.cfg.Journal.Height(height)
		if err != nil {
			return err
		}
		if !bytes.Equal(h.Request.Hash, hash) || !bytes.Equal(m.cfg.Genesis.BlockHash(h), hash) || !bytes.Equal(h.Response.AppHash, appHash) {
			return m.contradiction("the snapshot's height %d does not lead to the certified state, so its signers may have forged it", height)
		}
		hash, appHash = h.LastHash, h.LastAppHash
	}
	return nil
}

// readHead loads the machine's state, and returns the description of the application's snapshot.
func (m *Machine) readHead(r io.Reader) (*abci.Snapshot, error) {
	state, err := readFrame(r)
	if err != nil {
		return nil, err
	}
	if err := m.decode(state); err != nil {
		return nil, fmt.Errorf("read the snapshot: %w", err)
	}
	description, err := readFrame(r)
	if err != nil {
		return nil, err
	}
	snapshot := new(abci.Snapshot)
	if snapshot.Unmarshal(description) != nil || snapshot.Height > uint64(m.state.Height) ||
		snapshot.Height > 0 && int64(snapshot.Height) < m.cfg.Genesis.Doc.InitialHeight {
		return nil, errors.New("read the snapshot: the description of the application's snapshot is malformed")
	}
	return snapshot, nil
}

func readHeight(r io.Reader, height int64) (*journal.Height, error) {
	b, err := readFrame(r)
	if err != nil {
		return nil, err
	}
	h, err := journal.DecodeHeight(b)
	if err == nil && h.Request.Height != height {
		err = fmt.Errorf("read the snapshot: it has height %d in the place of height %d", h.Request.Height, height)
	}
	return h, err
}

// restoreApplication brings an empty application to the height of its snapshot, or initializes it if there is none. For
// any other application it skips the chunks.
func (m *Machine) restoreApplication(r io.Reader, snapshot *abci.Snapshot, info *abci.ResponseInfo) error {
	empty := info.LastBlockHeight == 0
	if snapshot.Height == 0 {
		if empty && m.state.Initialized() {
			return m.initChain()
		}
		return nil
	}
	h, err := readHeight(r, int64(snapshot.Height))
	if err != nil {
		return err
	}
	if empty {
		info, err = m.applySnapshot(r, snapshot, h.Response.AppHash)
	} else {
		err = skipChunks(r, snapshot)
	}
	if err == nil && (empty || info.LastBlockHeight == h.Request.Height) {
		err = m.checkAppHash(info, h)
	}
	if err != nil {
		return err
	}
	return m.cfg.Journal.Append(h)
}

func skipChunks(r io.Reader, snapshot *abci.Snapshot) (err error) {
	for i := uint32(0); i < snapshot.Chunks && err == nil; i++ {
		_, err = readFrame(r)
	}
	return err
}

// applySnapshot passes a snapshot to the application, and returns what it reports afterwards. The engine has verified
// the bytes, so no chunk is fetched again.
func (m *Machine) applySnapshot(r io.Reader, snapshot *abci.Snapshot, appHash []byte) (*abci.ResponseInfo, error) {
	offer, err := m.cfg.App.OfferSnapshot(&abci.RequestOfferSnapshot{Snapshot: snapshot, AppHash: appHash})
	if err != nil {
		return nil, err
	}
	if offer.Result != abci.ResponseOfferSnapshot_ACCEPT {
		return nil, fmt.Errorf("OfferSnapshot returned %v for the snapshot of height %d in format %d; check that the application has snapshots enabled and is the version that the other replicas run",
			offer.Result, snapshot.Height, snapshot.Format)
	}
	for i := range snapshot.Chunks {
		chunk, err := readFrame(r)
		if err != nil {
			return nil, err
		}
		res, err := m.cfg.App.ApplySnapshotChunk(&abci.RequestApplySnapshotChunk{Index: i, Chunk: chunk})
		if err != nil {
			return nil, err
		}
		if res.Result != abci.ResponseApplySnapshotChunk_ACCEPT {
			return nil, fmt.Errorf("ApplySnapshotChunk returned %v for chunk %d of the snapshot of height %d, which other replicas have certified; see the application's log",
				res.Result, i, snapshot.Height)
		}
	}
	return m.cfg.App.Info()
}

// restoreHeight adds the next height of a snapshot to the journal, and replays it unless the application has it.
func (m *Machine) restoreHeight(r io.Reader, height int64, info *abci.ResponseInfo) error {
	h, err := readHeight(r, height)
	switch {
	case err != nil:
	case height > info.LastBlockHeight:
		var res *abci.ResponseFinalizeBlock
		res, err = m.replay(h)
		h.SetResponse(res)
	case height == info.LastBlockHeight:
		err = m.checkAppHash(info, h)
	}
	if err != nil {
		return err
	}
	return m.cfg.Journal.Append(h)
}
