package index

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// The first byte of a key says what the record is.
const (
	kindEvent   = 'e' // an attribute of an event leads to a Place
	kindSuccess = 's' // a hash leads to the Place of its last execution with the code 0
	kindFailure = 'f' // a hash leads to the Place of its last execution with another code
	kindResult  = 'r' // a Place leads to an abci.TxResult
	kindSpan    = 'p' // the last height leads to the Span, in JSON
	kindEarlier = 'g' // the last height before a gap leads to the Span that it ends, in JSON
)

func key(kind byte, rest []byte) []byte { return slices.Concat([]byte{kind}, rest) }

// Place identifies one execution of a transaction. It has the height and the index, so its bytes sort in the order of
// the chain.
type Place [12]byte

func placeOf(height int64, index int) (p Place) {
	binary.BigEndian.PutUint64(p[:], uint64(height))
	binary.BigEndian.PutUint32(p[8:], uint32(index))
	return p
}

func (p Place) height() int64 { return int64(binary.BigEndian.Uint64(p[:])) }

// ErrBehind says that the index may be able to answer later.
var ErrBehind = errors.New("the index of this replica has not caught up with the chain")

// Config configures an Index. All fields are required.
type Config struct {
	Dir           string // of the journal
	Journal       *journal.Journal
	InitialHeight int64
	// Confirmed waits until the last confirmed height is above a height, and returns it. The journal must not be reset
	// afterwards.
	Confirmed func(ctx context.Context, above int64) (int64, error)
	Logger    *slog.Logger
}

// Index is the index of one journal. It is safe for concurrent use, and answers while Run runs.
type Index struct {
	cfg  Config
	span atomic.Pointer[Span]

	mu sync.RWMutex // readers hold it while they use db
	db dbm.DB       // nil while it is closed; only Run changes it
}

// Span is a range of heights that an index covers. Both heights are 0 while it is closed.
type Span struct {
	First, Last int64
	Hash        []byte // the block hash of Last

	outdated chan struct{} // is closed once there is a newer span
}

// New returns an index without opening it. From now on, the journal keeps the heights that the index still needs.
func New(cfg Config) *Index {
	x := &Index{cfg: cfg}
	x.publish(Span{})
	return x
}

// name is that of the database, whose directory has the suffix ".db".
const name = "index"

func (x *Index) path() string { return filepath.Join(x.cfg.Dir, name+".db") }

// Span returns the heights after the last gap that are durable in the index.
func (x *Index) Span() Span { return *x.span.Load() }

func (x *Index) publish(s Span) {
	x.cfg.Journal.Retain(s.Last)
	s.outdated = make(chan struct{})
	if old := x.span.Swap(&s); old != nil {
		close(old.outdated)
	}
}

// Await waits until the index has reached a height, or ctx ends.
func (x *Index) Await(ctx context.Context, height int64) {
	for s := x.Span(); s.Last < height; s = x.Span() {
		select {
		case <-s.outdated:
		case <-ctx.Done():
			return
		}
	}
}

// Result returns the transaction at a place that Search has returned.
func (x *Index) Result(p Place) (*abci.TxResult, error) { return x.result(p[:]) }

func (x *Index) result(place []byte) (*abci.TxResult, error) {
	b, err := x.get(kindResult, place)
	if err != nil {
		return nil, err
	}
	if b == nil { // the index is being rebuilt
		return nil, ErrBehind
	}
	res := new(abci.TxResult)
	return res, res.Unmarshal(b)
}

// Tx returns the last successful execution of a transaction, or else the last failed one, or nil.
func (x *Index) Tx(hash journal.Hash) (*abci.TxResult, error) {
	for _, kind := range []byte{kindSuccess, kindFailure} {
		place, err := x.get(kind, hash[:])
		if err != nil {
			return nil, err
		}
		if place != nil {
			return x.result(place)
		}
	}
	return nil, nil
}

// get returns nil if there is no such record, or if the index is closed.
func (x *Index) get(kind byte, rest []byte) ([]byte, error) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if x.db == nil {
		return nil, nil
	}
	b, err := x.db.Get(key(kind, rest))
	if err != nil {
		return nil, unreadable(err)
	}
	return b, nil
}

func unreadable(cause error) error {
	return fmt.Errorf("read the index: %w; if it is damaged, stop the replica and delete %s.db in its journal", cause, name)
}
