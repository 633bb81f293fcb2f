package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state"
)

func migrate(tx *state.Tx) error {
	switch tx.Version() {
	case 0:
		return initialize(tx)
	case 1:
		tx.Set("index-from", []byte("seat/"))
		tx.SetDeadline("index", time.Time{}) // as soon as possible
	}
	return nil
}

var seatsPerStep = 2000 // part of the rules; only tests may lower it

// indexSeats indexes the next seats by their buyers.
func indexSeats(tx *state.Tx) {
	count := 0
	for key, status := range tx.Range(string(tx.Get("index-from")), "seat0") { // "0" follows "/"
		if count == seatsPerStep {
			tx.Set("index-from", []byte(key))
			tx.SetDeadline("index", time.Time{})
			return
		}
		count++
		if user, ok := strings.CutPrefix(string(status), "sold to "); ok {
			tx.Set("sold/"+user+"/"+key, nil)
		}
	}
	tx.Delete("index-from")
}

func indexed(v *state.View) bool { return v.Version() >= 1 && v.Get("index-from") == nil }

func initialize(tx *state.Tx) error {
	admin, err := crypto.ParsePublic(strings.TrimSpace(string(tx.InitialData())))
	if err != nil {
		return fmt.Errorf("the initial data must be the administrator's public key: %w", err)
	}
	tx.Set("admin", []byte(crypto.FormatPublic(admin)))
	return nil
}
