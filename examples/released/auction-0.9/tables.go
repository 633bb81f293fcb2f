package main

import (
	"time"

	"github.com/twothirds-bft/twothirds/state/table"
)

// The stored bytes of a record are part of the rules. Once a service has data, give each new field the option omitzero, and
// set it only in a new version.

type lot struct {
	ID      uint64    `json:"id"`
	Title   string    `json:"title"`
	Seller  string    `json:"seller"`
	Opened  time.Time `json:"opened"`
	Closed  bool      `json:"closed"`
	Price   uint64    `json:"price"`
	Leader  string    `json:"leader"`
	Raises  int       `json:"raises"`
	Reserve uint64    `json:"reserve"`
}

type bid struct {
	Key    bidKey `json:"key"`
	Bidder string `json:"bidder"`
	Amount uint64 `json:"amount"`
	Status string `json:"status"` // pending, accepted or refused
}

type bidKey struct {
	Lot    uint64 `json:"lot"`
	Number uint64 `json:"number"`
}

var (
	lots       = table.New("lots", func(l lot) uint64 { return l.ID })
	openTitles = table.NewUnique(lots, "title", func(l lot) string { return l.Title }).Where(isOpen)
	byLeader   = table.NewIndex(lots, "leader", func(l lot) string { return l.Leader })
	byOpened   = table.NewIndex(lots, "opened", func(l lot) time.Time { return l.Opened })
	bids       = table.New("bids", func(b bid) bidKey { return b.Key })
)

func isOpen(l lot) bool { return !l.Closed }
