package index

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/libs/log"
	"github.com/cometbft/cometbft/libs/pubsub/query"
	"github.com/cometbft/cometbft/libs/pubsub/query/syntax"
	"github.com/cometbft/cometbft/state/txindex/kv"
	"github.com/cometbft/cometbft/types"
)

// CometBFT's indexer makes a key TAG/VALUE/HEIGHT/... for each attribute, and evaluates queries over those keys. It
// works on two views of the database, writer and reader, which differ from a plain one in three ways:
//
//   - A key leads to a Place instead of a hash. Otherwise a repeated transaction would replace its earlier execution,
//     and change the answer for past heights.
//   - The indexer loads every match before the caller can select a page, so it gets only the Place as the transaction.
//   - A scan has a budget. The heights in keys have equal lengths, so a scan for one value reads only the heights of
//     the search, and a client can divide a search that exceeds the budget.

// heightBase is added to the heights in keys, so that all have 19 digits.
const heightBase = 1e18

// entriesMax is the budget of a search. One that needs more fails.
const entriesMax = 100_000

var errBudget = fmt.Errorf("the search reads more than %d entries of the index; compare only with =, leave out conditions "+
	"that most transactions meet, or add a range such as tx.height>=N AND tx.height<=M", entriesMax)

// entryBytes is the length from which a key counts as several entries.
const entryBytes = 512

// cost returns how many entries a key counts for. The indexer may parse it as a number, which takes quadratic time.
func cost(key []byte) int64 {
	length := int64(len(key) / entryBytes)
	return 1 + length*length
}

// addEvents indexes the events of a transaction, and may modify them.
func addEvents(batch dbm.Batch, place Place, tx *abci.TxResult) error {
	events := tx.Result.Events
	for i, e := range events {
		events[i].Attributes = slices.DeleteFunc(e.Attributes, func(a abci.EventAttribute) bool {
			tag := e.Type + "." + a.Key
			return !a.Index || tag == types.TxHashKey || tag == types.TxHeightKey // the indexer fails on these two
		})
	}
	indexer := kv.NewTxIndex(writer{batch: eventBatch{batch, place}})
	return indexer.Index(&abci.TxResult{Height: heightBase + tx.Height, Index: tx.Index, Result: abci.ExecTxResult{Events: events}})
}

// writer is the database to which the indexer adds one transaction.
type writer struct {
	dbm.DB // nil, because the indexer calls only NewBatch

	batch eventBatch
}

func (w writer) NewBatch() dbm.Batch { return w.batch }

// eventBatch passes the keys of events on to a batch, which its owner writes and closes.
type eventBatch struct {
	dbm.Batch

	place Place
}

// The indexer also makes records under a transaction's hash and height, which no search here reads.
var hashKey, heightPrefix = types.Tx(nil).Hash(), []byte(types.TxHeightKey + "/")

func (b eventBatch) Set(k, _ []byte) error {
	if bytes.Equal(k, hashKey) || bytes.HasPrefix(k, heightPrefix) {
		return nil
	}
	return b.Batch.Set(key(kindEvent, k), b.place[:])
}

func (eventBatch) WriteSync() error { return nil }
func (eventBatch) Close() error     { return nil }

// Search returns all places in the heights from first to last whose events meet some conditions, in the order of the
// chain. No condition may name tx.hash or tx.height. It fails rather than return a part of the places.
func (x *Index) Search(ctx context.Context, conditions syntax.Query, first, last int64) ([]Place, error) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	first = max(first, x.cfg.InitialHeight)
	switch s := x.Span(); {
	case first > last:
		return nil, nil
	case first < s.First:
		return nil, fmt.Errorf("the index begins at height %d, so the result could be incomplete; add AND tx.height>=%[1]d to the query, or ask a replica with a longer history", s.First)
	case last > s.Last:
		return nil, fmt.Errorf("%w: it is at height %d of %d; try again later", ErrBehind, s.Last, last)
	}
	r := &reader{DB: x.db, conditions: conditions, first: first, last: last, budget: entriesMax}
	return r.search(ctx)
}

// reader is the database in which the indexer makes one search.
type reader struct {
	dbm.DB

	conditions  syntax.Query
	first, last int64
	budget      int64 // is negative once a scan has been cut short
}

func (r *reader) search(ctx context.Context) (places []Place, err error) {
	defer func() {
		if p := recover(); p != nil { // this is how the indexer reports an error of the database
			places, err = nil, unreadable(p)
		}
	}()
	q, err := query.Compile(r.conditions)
	if err != nil {
		return nil, err
	}
	indexer := kv.NewTxIndex(r)
	indexer.SetLogger(log.NewNopLogger())
	found, err := indexer.Search(ctx, q)
	if r.budget < 0 {
		return nil, errBudget
	}
	if err := errors.Join(err, context.Cause(ctx)); err != nil { // the indexer returns a part if ctx ends
		return nil, err
	}
	for _, tx := range found {
		places = append(places, Place(tx.Tx))
	}
	slices.SortFunc(places, func(a, b Place) int { return bytes.Compare(a[:], b[:]) })
	return places, nil
}

func (*reader) Get(place []byte) ([]byte, error) { return (&abci.TxResult{Tx: place}).Marshal() }

func (r *reader) Iterator(prefix, end []byte) (dbm.Iterator, error) {
	from, to := key(kindEvent, prefix), key(kindEvent, end)
	oneValue := slices.ContainsFunc(r.conditions, func(c syntax.Condition) bool {
		return c.Op == syntax.TEq && string(prefix) == c.Tag+"/"+c.Arg.Value()+"/"
	})
	s := scan{of: r}
	if oneValue {
		s.value = prefix
		from = strconv.AppendInt(key(kindEvent, prefix), heightBase+r.first, 10)
		to = strconv.AppendInt(key(kindEvent, prefix), heightBase+r.last+1, 10)
	}
	entries, err := r.DB.Iterator(from, to)
	if err != nil {
		return nil, err
	}
	s.Iterator = entries
	s.seek()
	return s, nil
}

// scan is an iterator that skips the entries of other heights and values. It ends before an entry for which the budget
// does not suffice.
type scan struct {
	dbm.Iterator

	of    *reader
	value []byte // is TAG/VALUE/ in a scan for one value
}

func (s scan) Valid() bool { return s.of.budget >= 0 && s.Iterator.Valid() }
func (s scan) Key() []byte { return s.Iterator.Key()[1:] }

func (s scan) Next() {
	s.Iterator.Next()
	s.seek()
}

// seek moves to an entry that the search needs. Nothing parses the others, so their cost is linear.
func (s scan) seek() {
	for ; s.Valid(); s.Iterator.Next() {
		k := s.Key()
		if s.needs(k, Place(s.Value())) {
			s.of.budget -= cost(k)
			return
		}
		s.of.budget -= 1 + int64(len(k)/entryBytes)
	}
}

// needs reports whether an entry can match. The indexer does not escape slashes, so a key belongs to a longer value if
// more than HEIGHT/INDEX follows the scan's.
func (s scan) needs(k []byte, p Place) bool {
	if s.value != nil && bytes.Count(k[len(s.value):], []byte("/")) > 1 {
		return false
	}
	return s.of.first <= p.height() && p.height() <= s.of.last
}
