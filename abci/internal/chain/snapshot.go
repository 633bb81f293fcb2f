package chain

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Snapshotting is a Machine with snapshots.
//
// The engine wants a snapshot after a block of its choice, and the application makes its own at multiples of an
// interval. So a snapshot consists of these frames, each after its length in four bytes:
//
//  1. The machine's state.
//  2. The description of the application's last snapshot, which is empty if there is none yet.
//  3. If there is one, the height of that snapshot and then its chunks.
//  4. The later heights.
type Snapshotting struct{ *Machine }

var _ pbft.Freezer = Snapshotting{}

const (
	// listTimeout is how long a snapshot waits for the application to list its own. It then fails, and the engine makes
	// another one later.
	listTimeout = 30 * time.Second
	listEvery   = 50 * time.Millisecond
)

// snapshotBase returns the height of the application's last snapshot, or 0 if it has none yet.
func (m *Machine) snapshotBase() int64 {
	if base := m.state.Height - m.state.Height%m.cfg.SnapshotInterval; base >= m.cfg.Genesis.Doc.InitialHeight {
		return base
	}
	return 0
}

// Snapshot implements pbft.Snapshotter.
func (m Snapshotting) Snapshot(w io.Writer) error {
	write, err := m.Freeze()
	if err != nil {
		return err
	}
	return write(w)
}

// Freeze implements pbft.Freezer.
func (m Snapshotting) Freeze() (func(io.Writer) error, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	state, base, last := m.encode(m.seq), m.snapshotBase(), m.state.Height
	m.pinned.Store(max(base, 1))
	return func(w io.Writer) error {
		defer m.pinned.Store(0)
		if err := writeFrame(w, state); err != nil {
			return err
		}
		if err := m.writeApplication(w, base); err != nil {
			return err
		}
		for height := max(base+1, m.cfg.Genesis.Doc.InitialHeight); height <= last; height++ {
			if err := m.writeHeight(w, height); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

func (m *Machine) writeHeight(w io.Writer, height int64) error {
	h, err := m.cfg.Journal.Height(height)
	if err != nil {
		return err
	}
	b, err := h.Canonical().AppendTo(nil)
	if err != nil {
		return err
	}
	return writeFrame(w, b)
}

// writeApplication writes the application's snapshot of a height.
func (m *Machine) writeApplication(w io.Writer, height int64) error {
	if height == 0 {
		return writeFrame(w, nil)
	}
	snapshot, err := m.awaitSnapshot(w, uint64(height))
	if err != nil {
		return err
	}
	description, err := snapshot.Marshal()
	if err != nil {
		return err
	}
	if err := writeFrame(w, description); err != nil {
		return err
	}
	if err := m.writeHeight(w, height); err != nil {
		return err
	}
	for i := range snapshot.Chunks {
		res, err := m.cfg.App.LoadSnapshotChunk(&abci.RequestLoadSnapshotChunk{Height: snapshot.Height, Format: snapshot.Format, Chunk: i})
		if err != nil {
			return err
		}
		if len(res.Chunk) == 0 {
			return fmt.Errorf("the application no longer has chunk %d of its snapshot of height %d; let it keep more snapshots", i, height)
		}
		if err := writeFrame(w, res.Chunk); err != nil {
			return err
		}
	}
	return nil
}

// awaitSnapshot waits until the application lists a snapshot of a height, and returns the one of the highest format.
func (m *Machine) awaitSnapshot(w io.Writer, height uint64) (*abci.Snapshot, error) {
	for waited := time.Duration(0); ; waited += listEvery {
		res, err := m.cfg.App.ListSnapshots()
		if err != nil {
			return nil, err
		}
		var found *abci.Snapshot
		passed := false
		for _, s := range res.Snapshots {
			passed = passed || s.GetHeight() > height
			if s.GetHeight() == height && (found == nil || s.Format > found.Format) {
				found = new(*s)
			}
		}
		if found != nil {
			return found, nil
		}
		if passed || waited >= listTimeout {
			return nil, fmt.Errorf("the application lists no snapshot of height %d; have it make one every %d heights, or change the snapshot interval on all replicas",
				height, m.cfg.SnapshotInterval)
		}
		if _, err := w.Write(nil); err != nil { // the engine's writer fails once the replica stops
			return nil, err
		}
		time.Sleep(listEvery)
	}
}

// frameMax bounds a frame. ABCI limits a chunk to 16 MB.
const frameMax = 128 << 20

func writeFrame(w io.Writer, b []byte) error {
	if len(b) > frameMax {
		return fmt.Errorf("a part of the snapshot has %d bytes, and the limit is %d; use smaller chunks", len(b), frameMax)
	}
	if _, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b)))); err != nil {
		return err
	}
	_, err := w.Write(b)
	return err
}

func readFrame(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, fmt.Errorf("read the snapshot: %w", err)
	}
	b, err := io.ReadAll(io.LimitReader(r, int64(min(size, frameMax))))
	if err == nil && uint32(len(b)) != size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("read the snapshot: %w", err)
	}
	return b, nil
}
