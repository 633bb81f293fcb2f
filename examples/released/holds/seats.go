package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

const (
	errRefused  result.Error = "this user cannot do that with this seat"
	errIndexing result.Error = "the index of sold seats is not complete"
)

// execute runs "add SEAT", "hold SEAT" or "buy SEAT".
func execute(tx *state.Tx, user, command string) error {
	verb, seat, _ := strings.Cut(command, " ")
	if seat == "" || len(seat) > 64 {
		return errMalformed
	}
	key := "seat/" + seat
	status := string(tx.Get(key))
	switch {
	case verb == "add" && status == "" && user == string(tx.Get("admin")):
		tx.Set(key, []byte("free"))
	case verb == "hold" && status == "free":
		tx.Set(key, []byte("held by "+user))
		tx.SetDeadlineAfter(key, 10*time.Minute)
	case verb == "buy" && status == "held by "+user:
		tx.Set(key, []byte("sold to "+user))
		tx.CancelDeadline(key)
		if tx.Version() >= 1 {
			tx.Set("sold/"+user+"/"+key, nil)
		}
	default:
		return errRefused
	}
	return nil
}

func expire(tx *state.Tx, name string) error {
	if name == "index" { // a step of the migration to version 1
		indexSeats(tx)
		return nil
	}
	tx.Set(name, []byte("free"))
	tx.Emit([]byte("expired " + name))
	return nil
}

// query answers "nonce USER", "seat SEAT" and, from version 1 on, "customer USER".
func query(v *state.View, q pbft.Query) ([]byte, error) {
	switch what, name, _ := strings.Cut(string(q.Data), " "); what {
	case "nonce":
		return fmt.Append(nil, nextNonce(v, name)), nil
	case "seat":
		return v.Get("seat/" + name), nil
	case "customer":
		return isCustomer(v, name)
	}
	return nil, errMalformed
}

func isCustomer(v *state.View, user string) ([]byte, error) {
	if !indexed(v) {
		return nil, errIndexing
	}
	for range v.Prefix("sold/" + user + "/") {
		return []byte("yes"), nil
	}
	return []byte("no"), nil
}
