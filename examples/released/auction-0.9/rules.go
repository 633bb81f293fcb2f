package main

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/table"
)

const (
	errMalformed result.Error = "the request is malformed"
	errClosed    result.Error = "the lot is not open"
	errLow       result.Error = "the amount is not above the price"
	errAnonymous result.Error = "the query must be signed"
)

// command offers a lot if it has a title, and is a bid otherwise.
type command struct {
	Title   string `json:"title,omitempty"`
	Reserve uint64 `json:"reserve,omitempty"` // bids must exceed it
	Lot     uint64 `json:"lot,omitempty"`
	Amount  uint64 `json:"amount,omitempty"`
}

func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	var c command
	if tx.Decode(op.Data, &c) != nil || len(c.Title) > 100 {
		return nil, errMalformed
	}
	if c.Title != "" {
		return offer(tx, c.Title, c.Reserve)
	}
	return placeBid(tx, c.Lot, c.Amount)
}

func offer(tx *state.Tx, title string, reserve uint64) ([]byte, error) {
	l := lot{ID: lots.Next(tx), Title: title, Seller: tx.User(), Opened: tx.Now(), Reserve: reserve}
	tx.SetDeadlineAfter(fmt.Sprint("close ", l.ID), time.Hour)
	announce(tx, "lot %d is open", l.ID)
	return fmt.Append(nil, l.ID), lots.Put(tx, l) // it fails if an open lot has the title
}

// check returns the lot, or an error if it does not take this amount.
func check(tx *state.Tx, id, amount uint64) (lot, error) {
	l, ok := lots.Get(tx, id)
	switch {
	case !ok || l.Closed:
		return l, errClosed
	case amount <= max(l.Price, l.Reserve):
		return l, errLow
	}
	return l, nil
}

// placeBid records a bid as pending, because it may have been sent after the end of the auction.
func placeBid(tx *state.Tx, id, amount uint64) ([]byte, error) {
	if _, err := check(tx, id, amount); err != nil {
		return nil, err
	}
	b := bid{Key: bidKey{id, bids.Next(tx)}, Bidder: tx.User(), Amount: amount, Status: "pending"}
	tx.SetDeadlineAfter(fmt.Sprint("settle ", id, b.Key.Number), 0)
	return fmt.Append(nil, b.Key.Number), bids.Put(tx, b)
}

// settle runs after all deadlines that had passed when the bid was committed.
func settle(tx *state.Tx, key bidKey) error {
	b, _ := bids.Get(tx, key)
	l, err := check(tx, key.Lot, b.Amount)
	if err != nil {
		b.Status = "refused"
		announce(tx, "lot %d has refused a bid of %d", l.ID, b.Amount)
		return bids.Put(tx, b)
	}
	b.Status, l.Price, l.Leader = "accepted", b.Amount, b.Bidder
	l.Raises++
	announce(tx, "lot %d has risen to %d", l.ID, l.Price)
	if err := bids.Put(tx, b); err != nil {
		return err
	}
	return lots.Put(tx, l)
}

func expire(tx *state.Tx, name string) error {
	kind, numbers, _ := strings.Cut(name, " ")
	var key bidKey
	_, _ = fmt.Sscan(numbers, &key.Lot, &key.Number) // some names have fewer
	if isHeldUp(tx, key.Lot) {
		return state.ErrSetAside
	}
	if kind == "settle" {
		return settle(tx, key)
	}
	l, _ := lots.Get(tx, key.Lot)
	return closeLot(tx, l)
}

func closeLot(tx *state.Tx, l lot) error {
	tx.CancelDeadline(fmt.Sprint("close ", l.ID)) // in case it has not expired yet
	l.Closed = true
	announce(tx, "lot %d has closed at %d", l.ID, l.Price)
	return lots.Put(tx, l)
}

// isHeldUp reports whether an earlier deadline of a lot is set aside. A deadline that overtook it could close the lot
// without a bid that was in time, or accept a bid after the end.
func isHeldUp(tx *state.Tx, id uint64) bool {
	number := strconv.FormatUint(id, 10)
	for range tx.SetAside("settle " + number + " ") {
		return true
	}
	for name := range tx.SetAside("close " + number) {
		return name == "close "+number // lot 1 sorts before lot 10
	}
	return false
}

// announce emits an event. The web page reads the state again after each one.
func announce(tx *state.Tx, format string, args ...any) {
	tx.Emit(fmt.Appendf(nil, format, args...))
}

// question asks for the open lots, the bids for a lot, the lots in which a user leads, or those opened in a period.
type question struct {
	table.Cursor

	Lot    uint64    `json:"lot,omitempty"`
	Leader string    `json:"leader,omitempty"`
	From   time.Time `json:"from,omitzero"`
	To     time.Time `json:"to,omitzero"`
	Mine   bool      `json:"mine,omitempty"`   // the lots in which the query's signer leads
	Events bool      `json:"events,omitempty"` // the number of the last event
}

func query(v *state.View, q pbft.Query) ([]byte, error) {
	var ask question
	switch {
	case v.Decode(q.Data, &ask) != nil:
		return nil, errMalformed
	case ask.Events:
		return json.Marshal(v.LastEvent())
	case ask.Mine && v.User() == "":
		return nil, errAnonymous
	case ask.Mine:
		return answer(byLeader.Page(v, ask.Cursor, v.User()))
	case ask.Lot != 0:
		return answer(bids.Page(v, ask.Cursor, ask.Lot))
	case ask.Leader != "":
		return answer(byLeader.Page(v, ask.Cursor, ask.Leader))
	case !ask.To.IsZero():
		return answer(byOpened.Page(v, ask.Cursor, table.Range{From: ask.From, To: ask.To}))
	}
	return answer(openTitles.Page(v, ask.Cursor))
}

func answer(page any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.Marshal(page)
}
