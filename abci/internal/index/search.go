package index

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/libs/pubsub/query/syntax"
)

// This file evaluates a search with scans that race. The package comment explains why.

// The unit of cost is one short entry.
const (
	// entriesMax is the budget that the scans of a search share. A search that needs more fails.
	entriesMax = 500_000
	// entryBytes is the length that counts as one further entry.
	entryBytes = 512
	// seekCost is the additional cost of reading a record out of order.
	seekCost = 8
)

func cost(length int) int { return 1 + length/entryBytes }

var errBudget = fmt.Errorf("the search reads more than %d entries of the index; add a condition with = that few "+
	"transactions meet, or a range such as tx.height>=N AND tx.height<=M", entriesMax)

// Search returns all places in the heights from first to last with an event that meets all conditions, in the order of
// the chain. No condition may name tx.hash or tx.height. It fails rather than return a part of the places.
func (x *Index) Search(ctx context.Context, conditions syntax.Query, first, last int64) ([]Place, error) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	first = max(first, x.cfg.InitialHeight)
	if first > last {
		return nil, nil
	}
	if err := x.covers(first, last); err != nil {
		return nil, err
	}
	terms, err := termsOf(conditions)
	if err != nil {
		return nil, err
	}
	s := search{db: x.db, terms: terms, first: first, last: last, budget: entriesMax}
	return s.run(ctx)
}

type search struct {
	db          dbm.DB
	terms       []term
	first, last int64
	budget      int
}

func (s *search) run(ctx context.Context) ([]Place, error) {
	scans := []*scan{newScan(seekCost, s.readHeights)} // the first is always the scan of results
	for _, t := range s.terms {
		scans = append(scans, newScan(0, func(c *scan) error { return s.readEntries(c, t) }))
	}
	defer func() {
		for _, c := range scans {
			c.stop()
		}
	}()
	votes := map[eventID]int{} // how many of the finished scans, from the first one on, have found an event
	for finished := 0; ; finished++ {
		winner, err := s.race(ctx, scans)
		if err != nil {
			return nil, err
		}
		if winner == scans[0] || len(s.terms) == 1 {
			return placesOf(winner.found), nil
		}
		var candidates []eventID
		for _, id := range winner.found {
			if votes[id] == finished {
				votes[id]++
				candidates = append(candidates, id)
			}
		}
		places := placesOf(candidates)
		scans = slices.DeleteFunc(scans, func(c *scan) bool { return c == winner })
		if len(scans) == 1 {
			return places, nil
		}
		scans[0].stop()
		scans[0] = newScan(winner.spent, func(c *scan) error { return s.readPlaces(c, places) })
	}
}

// race advances the scans until one has finished, and returns that one.
func (s *search) race(ctx context.Context, scans []*scan) (*scan, error) {
	for s.budget >= 0 {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		c := slices.MinFunc(scans, func(a, b *scan) int { return cmp.Compare(a.spent, b.spent) })
		entries, more := c.resume()
		if c.err != nil {
			return nil, unreadable(c.err)
		}
		if !more {
			return c, nil
		}
		c.spent += entries
		s.budget -= entries
	}
	return nil, errBudget
}

// placesOf returns each place of some events once, in the order of the chain.
func placesOf(events []eventID) []Place {
	places := make([]Place, len(events))
	for i, id := range events {
		places[i] = id.place
	}
	slices.SortFunc(places, func(a, b Place) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(places)
}

// scan is a coroutine that collects events.
type scan struct {
	found []eventID
	err   error
	spent int

	pay    func(entries int) bool // waits for the scan's next turn, and reports false if it was stopped instead
	resume func() (entries int, more bool)
	stop   func()
}

// errStopped ends a scan whose outcome nobody needs.
var errStopped = errors.New("the scan was stopped")

func newScan(spent int, read func(*scan) error) *scan {
	c := &scan{spent: spent}
	c.resume, c.stop = iter.Pull(func(yield func(int) bool) {
		c.pay = yield
		c.err = read(c)
	})
	return c
}

// readRange pays for each record of a range, and then visits it.
func (s *search) readRange(c *scan, from, to []byte, visit func(k, v []byte) error) error {
	records, err := s.db.Iterator(from, to)
	if err != nil {
		return err
	}
	defer records.Close()
	for ; records.Valid(); records.Next() {
		k, v := records.Key(), records.Value()
		if !c.pay(cost(len(k) + len(v))) {
			return errStopped
		}
		if err := visit(k, v); err != nil {
			return err
		}
	}
	return records.Error()
}

func (s *search) readEntries(c *scan, t term) error {
	from, to := t.keys(s.first, s.last)
	return s.readRange(c, from, to, func(k, v []byte) error {
		attribute, id, err := parseEntry(k, v)
		if err != nil {
			return err
		}
		if h := id.place.height(); s.first <= h && h <= s.last && t.accepts(string(attribute)) {
			c.found = append(c.found, id)
		}
		return nil
	})
}

func (s *search) readHeights(c *scan) error {
	from, to := placeOf(s.first, 0), placeOf(s.last+1, 0)
	return s.readRange(c, key(kindResult, from[:]), key(kindResult, to[:]), func(_, record []byte) error {
		return s.testResult(c, record)
	})
}

func (s *search) readPlaces(c *scan, places []Place) error {
	for _, p := range places {
		record, err := s.db.Get(key(kindResult, p[:]))
		if err != nil {
			return err
		}
		if record == nil {
			return fmt.Errorf("a result of height %d is missing", p.height())
		}
		if !c.pay(seekCost + cost(len(record))) {
			return errStopped
		}
		if err := s.testResult(c, record); err != nil {
			return err
		}
	}
	return nil
}

// testResult collects the first event of a stored result that meets all terms.
func (s *search) testResult(c *scan, record []byte) error {
	var tx abci.TxResult
	if err := tx.Unmarshal(record); err != nil {
		return err
	}
	met := make([]bool, len(s.terms))
	for i, e := range tx.Result.Events {
		if start, _, _ := strings.Cut(e.Type, "/"); !strings.HasPrefix(s.terms[0].tag, start) {
			continue // an event of another type costs only its bytes
		}
		clear(met)
		for attribute := range attributes(e) {
			if !c.pay(cost(len(attribute))) {
				return errStopped
			}
			for j, t := range s.terms {
				met[j] = met[j] || t.accepts(attribute)
			}
		}
		if !slices.Contains(met, false) {
			c.found = append(c.found, eventID{placeOf(tx.Height, int(tx.Index)), uint32(i + 1)})
			break
		}
	}
	return nil
}
