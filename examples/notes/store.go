package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft"
)

// store is the replicated state: notes by key, spread over buckets so that Digest hashes only those that have changed.
type store struct{ buckets [256]bucket }

type bucket struct {
	notes map[string]string
	hash  []byte // nil after a change
}

func newStore() *store { return &store{} }

func (s *store) bucket(key string) *bucket { return &s.buckets[sha256.Sum256([]byte(key))[0]] }

func (s *store) set(key, value string) {
	b := s.bucket(key)
	if b.notes == nil {
		b.notes = map[string]string{}
	}
	b.notes[key], b.hash = value, nil
}

// Execute implements pbft.Application. The operation "key=value" writes a note, and "key" reads it.
func (s *store) Execute(b *pbft.Block) [][]byte {
	return b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
		key, value, write := strings.Cut(string(op.Data), "=")
		if write {
			s.set(key, value)
			return []byte(value)
		}
		note := s.bucket(key).notes[key]
		if !budget.Charge(0, len(note)) {
			return nil // the client submits it again
		}
		return []byte(note)
	})
}

// Query implements pbft.Querier. The query is a key, and the answer is its note.
func (s *store) Query(q pbft.Query) ([]byte, error) {
	key := string(q.Data)
	return []byte(s.bucket(key).notes[key]), nil
}

// entry is a note in a snapshot. It has no strings, because package json would replace invalid UTF-8 in them.
type entry struct{ Key, Value []byte }

// encode writes the notes in the order of their keys, so that equal buckets give equal bytes.
func (b *bucket) encode(w io.Writer) error {
	for _, key := range slices.Sorted(maps.Keys(b.notes)) {
		if err := json.NewEncoder(w).Encode(entry{[]byte(key), []byte(b.notes[key])}); err != nil {
			return err
		}
	}
	return nil
}

// Digest implements pbft.Application.
func (s *store) Digest() pbft.Digest {
	root := sha256.New()
	for i := range s.buckets {
		b := &s.buckets[i]
		if b.hash == nil {
			h := sha256.New()
			_ = b.encode(h) // writing to a hash cannot fail
			b.hash = h.Sum(nil)
		}
		root.Write(b.hash)
	}
	return pbft.Digest(root.Sum(nil))
}

// Snapshot implements pbft.Snapshotter.
func (s *store) Snapshot(w io.Writer) error {
	for i := range s.buckets {
		if err := s.buckets[i].encode(w); err != nil {
			return err
		}
	}
	return nil
}

// Restore implements pbft.Snapshotter.
func (s *store) Restore(r io.Reader) error {
	*s = store{}
	for dec := json.NewDecoder(r); ; {
		var e entry
		if err := dec.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		s.set(string(e.Key), string(e.Value))
	}
}
