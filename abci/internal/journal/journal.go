// Package journal stores the heights and checkpoints from which the adapter recovers an ABCI application after a crash.
// The application cannot store them for the adapter.
//
// A journal consists of two logs. One has consecutive heights, each of which is durable before the application commits
// it. The other has the engine's meta of each block, and the adapter's state as of a recent checkpoint. After a crash
// the engine executes the blocks since that checkpoint again, and the adapter answers them from the heights.
package journal

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// ErrNoHeight says that the journal does not have a height.
var ErrNoHeight = errors.New("height is not available")

// bufferMax bounds the memory that is kept from one height to the next.
const bufferMax = 4 << 20

// Journal is an open journal. It is safe for concurrent use.
type Journal struct {
	store    Storage
	txs      txIndex
	retained atomic.Int64 // see Retain

	writing sync.Mutex   // a log has one writer at a time
	buffer  []byte       // for encoding a height; guarded by writing
	mu      sync.RWMutex // guards logs, which Reset replaces
	logs    Logs
}

// Open opens the journal in a storage, which is created if there is none.
func Open(store Storage) (*Journal, error) {
	logs, err := store.Open()
	if err != nil {
		return nil, fmt.Errorf("open the journal %v: %w", store, err)
	}
	j := &Journal{store: store, logs: logs}
	j.Retain(math.MaxInt64)
	if err := j.txs.load(j); err != nil {
		return nil, errors.Join(err, j.Close())
	}
	return j, nil
}

func (j *Journal) current() Logs {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.logs
}

// write runs an operation that changes the logs.
func (j *Journal) write(f func(Logs) error) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	if err := f(j.current()); err != nil {
		return fmt.Errorf("write the journal %v: %w", j.store, err)
	}
	return nil
}

// String names the journal in errors.
func (j *Journal) String() string { return j.store.String() }

// Close makes all that was written durable, and closes the logs.
func (j *Journal) Close() error { return j.write(Logs.close) }

// Reset empties the journal. A crash leaves it either empty or as it was.
func (j *Journal) Reset() error {
	return j.write(func(old Logs) error {
		if err := errors.Join(old.close(), j.store.Remove()); err != nil {
			return err
		}
		logs, err := j.store.Open()
		if err != nil {
			return err
		}
		j.txs.clear()
		j.mu.Lock()
		defer j.mu.Unlock()
		j.logs = logs
		return nil
	})
}

// Missing returns the path of a file of the journal that has been deleted or replaced, or "".
func (j *Journal) Missing() (path string) {
	logs := j.current()
	for _, log := range []Log{logs.Heights, logs.Blocks} {
		if onDisk, ok := log.(*wal.Log); ok && path == "" {
			path, _ = onDisk.Missing()
		}
	}
	return path
}

// Range returns the first and the last height of the journal, or zeros if it has none.
func (j *Journal) Range() (first, last int64) {
	heights := j.current().Heights
	return int64(heights.First()), int64(heights.Last())
}

// Append adds the next height. It is durable after Sync or SaveState.
func (j *Journal) Append(h *Height) error {
	return j.write(func(l Logs) error {
		entries, stored, err := j.encode(h)
		if err != nil {
			return err
		}
		for _, b := range entries {
			if err := l.Heights.Write([]storage.Record{{Index: uint64(h.Request.Height), Data: b}}); err != nil {
				return err
			}
		}
		j.txs.add(stored)
		return nil
	})
}

// encode returns the entries of a height, and the height as they describe it. If it does not fit into one entry, the
// first has no results, and a second has the whole response. Recovery needs no results, so it does no harm if a crash
// loses the second entry, and that is left out if it is too large by itself. A height that only looks bare is stored in
// the same way, so that the second entry shows the difference.
func (j *Journal) encode(h *Height) (entries [][]byte, stored *Height, err error) {
	b, err := h.AppendTo(j.buffer[:0])
	if cap(b) <= bufferMax {
		j.buffer = b
	}
	if len(b) <= storage.EntryBytesMax && h.bare == h.looksBare() {
		return [][]byte{b}, h, err
	}
	lean, r := *h, h.Response
	lean.Response = &abci.ResponseFinalizeBlock{AppHash: r.AppHash, ValidatorUpdates: r.ValidatorUpdates, ConsensusParamUpdates: r.ConsensusParamUpdates}
	if b, err = lean.AppendTo(b[:0]); err != nil || r.Size() > storage.EntryBytesMax {
		return [][]byte{b}, &lean, err
	}
	response, err := r.Marshal()
	return [][]byte{b, response}, h, err
}

// Sync makes the heights durable.
func (j *Journal) Sync() error { return j.write(func(l Logs) error { return l.Heights.Sync() }) }

// Height reads a height. The error matches ErrNoHeight if the journal does not have it.
func (j *Journal) Height(height int64) (*Height, error) {
	var found [][]byte
	var err error
	if height > 0 {
		found, err = j.current().Heights.Entries(uint64(height))
	}
	if err != nil && !errors.Is(err, storage.ErrTruncated) {
		return nil, fmt.Errorf("read height %d from the journal %v: %w", height, j, err)
	}
	if len(found) == 0 {
		first, last := j.Range()
		return nil, fmt.Errorf("%w: asked for %d, and this replica has %d to %d", ErrNoHeight, height, first, last)
	}
	h, err := DecodeHeight(found[0])
	if err == nil && len(found) > 1 {
		h.SetResponse(new(abci.ResponseFinalizeBlock))
		err = h.Response.Unmarshal(found[1])
	}
	return h, err
}

// PutMeta stores the engine's meta of a block. It is durable after SaveState.
func (j *Journal) PutMeta(seq message.Seq, meta []byte) error {
	return j.write(func(l Logs) error { return l.Blocks.Write([]storage.Record{{Index: uint64(seq), Data: meta}}) })
}

// Meta returns the meta of a block, or nil if there is none.
func (j *Journal) Meta(seq message.Seq) ([]byte, error) {
	found, err := j.current().Blocks.Entries(uint64(seq))
	if errors.Is(err, storage.ErrTruncated) {
		return nil, nil
	}
	if len(found) == 0 {
		return nil, err
	}
	return found[len(found)-1], nil // a block that was executed again after a crash has several
}

// Files returns a place for temporary files. Reset removes them, and ends the use of the result.
func (j *Journal) Files() storage.Files { return j.current().Heights }

// Retain makes Compact keep the heights from first on, until the next call.
func (j *Journal) Retain(first int64) { j.retained.Store(first) }

// Compact may remove the metas below a block and the heights below a height.
func (j *Journal) Compact(block message.Seq, height int64) error {
	height = min(height, j.retained.Load())
	return j.write(func(l Logs) error {
		return errors.Join(l.Blocks.Truncate(uint64(block)), l.Heights.Truncate(uint64(max(height, 0))))
	})
}
