package index

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	leveldb "github.com/syndtr/goleveldb/leveldb/errors"
	"github.com/syndtr/goleveldb/leveldb/opt"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// Each write is one atomic and synced batch, with whole heights and the span that includes them, so the index resumes
// at the right height after a crash. A batch also deletes the record of the previous span. LevelDB silently skips a
// damaged batch in its own log, and two records then reveal the hole.

const (
	// batchBytes ends a batch after the height with which it has read that much from the journal.
	batchBytes = 1 << 20
	// gather is the pause after the index has caught up. It lets quick heights share a sync.
	gather = 50 * time.Millisecond
	// retry is the pause after a failure.
	retry = 5 * time.Second
	// filesMax bounds the tables that stay open. LevelDB's default of 500 would take the clients' descriptors.
	filesMax = 16
)

var errDamaged = errors.New("the index is damaged or belongs to another journal")

// Run indexes the confirmed heights until ctx ends. A replica can vote without its index, so Run logs a failure and
// tries again. It rebuilds a damaged index from the journal.
func (x *Index) Run(ctx context.Context) {
	for ctx.Err() == nil {
		err := x.follow(ctx)
		if errors.Is(err, errDamaged) || leveldb.IsCorrupted(err) {
			x.cfg.Logger.Warn("rebuilding the index of transactions", "dir", x.path(), "err", err)
			err = os.RemoveAll(x.path())
		}
		if err != nil && ctx.Err() == nil {
			x.cfg.Logger.Error("cannot index transactions; searches fail and the journal is not compacted", "dir", x.path(), "err", err)
			sleep(ctx, retry)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// follow keeps the database open until it fails or ctx ends. It does not wrap errors, because IsCorrupted does not
// unwrap them.
func (x *Index) follow(ctx context.Context) error {
	if _, err := x.cfg.Confirmed(ctx, 0); err != nil {
		return err
	}
	db, err := dbm.NewGoLevelDBWithOpts(name, x.cfg.Dir, &opt.Options{OpenFilesCacheCapacity: filesMax, DisableLargeBatchTransaction: true})
	if err != nil {
		return err
	}
	defer db.Close()
	span, err := x.load(db)
	if err != nil {
		return err
	}
	x.serve(db, span)
	defer x.serve(nil, Span{})
	for ctx.Err() == nil {
		confirmed, err := x.cfg.Confirmed(ctx, span.Last)
		if err != nil {
			return err
		}
		if span, err = x.extend(span, confirmed); err != nil {
			return err
		}
		x.publish(span)
		if span.Last >= confirmed {
			sleep(ctx, gather)
		}
	}
	return nil
}

func (x *Index) serve(db dbm.DB, s Span) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.db = db
	x.publish(s)
}

func (s Span) key() []byte { return binary.BigEndian.AppendUint64([]byte{kindSpan}, uint64(s.Last)) }

// load reads the span, and checks it against the journal.
func (x *Index) load(db dbm.DB) (Span, error) {
	s := Span{First: x.cfg.InitialHeight, Last: x.cfg.InitialHeight - 1}
	records, err := dbm.IteratePrefix(db, []byte{kindSpan})
	if err != nil {
		return s, err
	}
	defer records.Close()
	if !records.Valid() {
		return s, records.Error()
	}
	if err := json.Unmarshal(records.Value(), &s); err != nil {
		return s, fmt.Errorf("%w: %w", errDamaged, err)
	}
	records.Next()
	if records.Valid() {
		return s, fmt.Errorf("%w: it has lost height %d", errDamaged, s.Last+1)
	}
	if first, _ := x.cfg.Journal.Range(); s.Last < first { // the journal was compacted while the index was off
		return s, nil
	}
	h, err := x.cfg.Journal.Height(s.Last)
	if errors.Is(err, journal.ErrNoHeight) || err == nil && !bytes.Equal(h.Request.Hash, s.Hash) {
		return s, fmt.Errorf("%w: the journal does not have its height %d", errDamaged, s.Last)
	}
	return s, err
}

// extend writes one batch of heights, and returns the new span. That begins anew after a height which the journal lacks,
// or whose results it lacks.
func (x *Index) extend(old Span, confirmed int64) (Span, error) {
	batch := x.db.NewBatch()
	defer batch.Close()
	s := old
	if first, _ := x.cfg.Journal.Range(); first > s.Last+1 {
		if err := s.skipTo(batch, first); err != nil {
			return s, err
		}
	}
	for size := 0; s.Last < confirmed && size < batchBytes; {
		h, err := x.cfg.Journal.Height(s.Last + 1)
		if err != nil {
			return s, err
		}
		size += h.Request.Size() + h.Response.Size()
		if len(h.TxHashes) > 0 && !h.HasResults() {
			err = s.skipTo(batch, h.Request.Height+1)
		} else {
			err = addHeight(batch, h)
		}
		if err != nil {
			return s, err
		}
		s.Last, s.Hash = h.Request.Height, h.Request.Hash
	}
	if s.First != old.First {
		x.cfg.Logger.Info("searches by events cannot cross a gap in the index, because the journal lacks its results", "first_height", s.First)
	}
	record, err := json.Marshal(s)
	if err != nil {
		return s, err
	}
	if err := errors.Join(batch.Delete(old.key()), batch.Set(s.key(), record)); err != nil {
		return s, err
	}
	return s, batch.WriteSync()
}

func addHeight(batch dbm.Batch, h *journal.Height) error {
	for i, hash := range h.TxHashes {
		tx := abci.TxResult{Height: h.Request.Height, Index: uint32(i), Tx: h.Request.Txs[i], Result: *h.Response.TxResults[i]}
		record, err := tx.Marshal()
		if err != nil {
			return err
		}
		place := placeOf(tx.Height, i)
		outcome := byte(kindSuccess)
		if tx.Result.IsErr() {
			outcome = kindFailure
		}
		err = errors.Join(
			batch.Set(key(kindResult, place[:]), record),
			batch.Set(key(outcome, hash[:]), place[:]),
			addEvents(batch, place, &tx),
		)
		if err != nil {
			return err
		}
	}
	return nil
}
