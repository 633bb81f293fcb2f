package journal

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/storage"
)

// The adapter's state is in a slot of the log of blocks. If it is too large for that, the slot is empty, and the state
// is in a file, after its hash.
const (
	stateSlot = 1
	stateFile = "state"
)

// SaveState makes all heights and metas durable, and then the adapter's state, which must not be empty.
func (j *Journal) SaveState(state []byte) error {
	return j.write(func(l Logs) error {
		if err := l.Heights.Sync(); err != nil {
			return err
		}
		if len(state) > storage.StateBytesMax {
			return saveInFile(l.Blocks, state)
		}
		if err := saveInSlot(l.Blocks, state); err != nil {
			return err
		}
		return l.Blocks.RemoveFile(stateFile)
	})
}

func saveInSlot(blocks Log, state []byte) error {
	if err := blocks.Write([]storage.Record{{Slot: stateSlot, Data: state}}); err != nil {
		return err
	}
	return blocks.Sync()
}

func saveInFile(blocks Log, state []byte) error {
	if err := blocks.Sync(); err != nil { // if the slot is empty already, the file counts from its Commit on
		return err
	}
	f, err := blocks.CreateFile(stateFile)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(state)
	if _, err = f.Write(sum[:]); err == nil {
		_, err = f.Write(state)
	}
	if err := errors.Join(err, f.Commit(), f.Close()); err != nil { // Commit fails after a failed Write
		return err
	}
	return saveInSlot(blocks, []byte{})
}

// State returns what SaveState has stored last, or nil.
func (j *Journal) State() ([]byte, error) {
	blocks := j.current().Blocks
	if state := blocks.State(stateSlot); state == nil || len(state) > 0 {
		return state, nil
	}
	state, err := readStateFile(blocks)
	if err != nil {
		return nil, fmt.Errorf("read the saved state from the journal %v: %w", j, err)
	}
	return state, nil
}

func readStateFile(blocks Log) ([]byte, error) {
	f, err := blocks.OpenFile(stateFile)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, f.Size())
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, f.Size()), b); err != nil {
		return nil, err
	}
	if len(b) < sha256.Size || Hash(b) != sha256.Sum256(b[sha256.Size:]) {
		return nil, storage.ErrCorrupt
	}
	return b[sha256.Size:], nil
}
