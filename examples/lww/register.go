package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft"
)

// registers is the same store by consensus: the replicated state. There is no clock in it. What counts is the place of
// a write in the log, which all replicas have alike.
type registers struct{ Cells map[string]register }

type register struct{ Value, Place string }

// Execute implements pbft.Application.
func (r *registers) Execute(b *pbft.Block) [][]byte {
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		results[i] = []byte(r.apply(fmt.Sprintf("%d.%d", b.Seq, i), string(op.Data)))
	}
	return results
}

// apply does "get KEY", "put KEY VALUE", or "replace KEY PLACE VALUE", which is refused if the key was written at
// another place than that. What was never written was written at 0.
func (r *registers) apply(place, op string) string {
	verb, rest, _ := strings.Cut(op, " ")
	key, value, _ := strings.Cut(rest, " ")
	old, written := r.Cells[key]
	if !written {
		old.Place = "0"
	}
	switch verb {
	case "get":
		return old.Place + " " + old.Value
	case "replace":
		var expected string
		if expected, value, _ = strings.Cut(value, " "); expected != old.Place {
			return "refused: " + old.Value + " was written at " + old.Place
		}
	case "put":
	default:
		return "refused"
	}
	if r.Cells == nil {
		r.Cells = make(map[string]register)
	}
	r.Cells[key] = register{value, place}
	return place
}

// saved is a register in a snapshot. Keys and values are whatever bytes clients have sent, so they are []byte here:
// package json would replace invalid UTF-8 in a string or in the key of a map, and the snapshot would restore to
// another state.
type saved struct {
	Key, Value []byte
	Place      string
}

// Digest implements pbft.Application. It is the hash of the snapshot, so that the two cover the same state.
func (r *registers) Digest() pbft.Digest {
	h := sha256.New()
	if err := r.Snapshot(h); err != nil {
		panic(err) // neither encoding these types nor writing to a hash can fail
	}
	return pbft.Digest(h.Sum(nil))
}

// Snapshot implements pbft.Snapshotter. It sorts the keys, because equal states must give equal bytes.
func (r *registers) Snapshot(w io.Writer) error {
	var list []saved
	for _, key := range slices.Sorted(maps.Keys(r.Cells)) {
		list = append(list, saved{[]byte(key), []byte(r.Cells[key].Value), r.Cells[key].Place})
	}
	return json.NewEncoder(w).Encode(list)
}

// Restore implements pbft.Snapshotter.
func (r *registers) Restore(rd io.Reader) error {
	var list []saved
	if err := json.NewDecoder(rd).Decode(&list); err != nil {
		return err
	}
	r.Cells = make(map[string]register, len(list))
	for _, s := range list {
		r.Cells[string(s.Key)] = register{string(s.Value), s.Place}
	}
	return nil
}
