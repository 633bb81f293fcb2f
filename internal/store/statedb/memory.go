package statedb

import (
	"bytes"
	"io"
	"iter"

	"github.com/tidwall/btree/v2"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// InMemory is the name for which Open returns a new database without Pebble, files or goroutines. No directory can have
// this name. Such a database is for tests (ADR 089). Its writes stay pending, so transactions run the usual code.
const InMemory = "\x00memory"

// memory is what a database in memory has in place of Pebble.
type memory struct {
	hashed Image // the entries that DB.hash covers
	metas  map[message.Seq][]byte

	scanned     int // see TakeScanned
	lastScanned string
}

func openMemory() *DB {
	d := &DB{dir: "memory", hash: newLattice()}
	d.memory = &memory{hashed: d.Image(), metas: make(map[message.Seq][]byte)}
	return d
}

// counting returns a function that notes each entry of a range before it calls yield.
func (m *memory) counting(yield func(string, []byte) bool) func(string, []byte) bool {
	return func(key string, value []byte) bool {
		m.scanned++
		m.lastScanned = key
		return yield(key, value)
	}
}

// TakeScanned returns how many entries the ranges of a database in memory have yielded since the last call, and the key
// of the last one.
func (d *DB) TakeScanned() (entries int, lastKey string) {
	entries, d.memory.scanned = d.memory.scanned, 0
	return entries, d.memory.lastScanned
}

// Image is an immutable copy of the entries of a database in memory.
type Image struct{ entries *btree.Map[string, *change] }

// Image returns the entries in constant time. It includes the writes of a running transaction.
func (d *DB) Image() Image { return Image{d.pending.share()} }

// Load replaces the entries of a database in memory in constant time, and sets its last block.
func (d *DB) Load(from Image, seq message.Seq) {
	d.pending = pending{ordered: *from.entries.Clone(), shared: true}
	d.gaps = gaps{}
	d.seq, d.forgotten = seq, seq
	clear(d.memory.metas)
}

// Get returns the value of a key, or nil.
func (m Image) Get(key string) []byte {
	return m.entries.Get(key).current()
}

// With returns a copy in which a key has the value that it has in another image.
func (m Image) With(key string, from Image) Image {
	entries := m.entries.Clone()
	put(entries, key, &change{value: from.Get(key)})
	return Image{entries}
}

// Changes yields the keys whose values differ in two images, in order, with both values. nil means absent.
func (m Image) Changes(other Image) iter.Seq2[string, [2][]byte] {
	return func(yield func(string, [2][]byte) bool) {
		for a, b := m.list(), other.list(); len(a) > 0 || len(b) > 0; {
			inA := len(a) > 0 && (len(b) == 0 || a[0].key <= b[0].key)
			inB := len(b) > 0 && (len(a) == 0 || b[0].key <= a[0].key)
			var key string
			var values [2][]byte
			if inA {
				key, values[0] = a[0].key, a[0].value
				a = a[1:]
			}
			if inB {
				key, values[1] = b[0].key, b[0].value
				b = b[1:]
			}
			equal := (values[0] == nil) == (values[1] == nil) && bytes.Equal(values[0], values[1])
			if !equal && !yield(key, values) {
				return
			}
		}
	}
}

func (m Image) list() []entry {
	list := make([]entry, 0, m.entries.Len())
	for key, c := range m.entries.All() {
		list = append(list, entry{key, *c})
	}
	return list
}

func (m Image) scan(visit func(key, value []byte) error) error {
	for key, c := range m.entries.All() {
		if c.value == nil {
			continue
		}
		if err := visit([]byte(key), c.value); err != nil {
			return err
		}
	}
	return nil
}

// hashMemory takes the place of a commit.
func (d *DB) hashMemory() {
	now := d.Image()
	for key, values := range d.memory.hashed.Changes(now) {
		change{old: values[0], value: values[1]}.applyTo(d.hash, []byte(key))
	}
	d.memory.hashed = now
}

func (d *DB) freezeMemory(summary *Summary) func(io.Writer) error {
	frozen := d.Image()
	return func(w io.Writer) error { return d.writeSnapshot(w, frozen.scan, summary) }
}

func (d *DB) restoreMemory(r io.Reader) error {
	read, hash := Image{new(btree.Map[string, *change])}, newLattice()
	s, err := readSnapshot(r, hash, func(key, value []byte) error {
		put(read.entries, string(key), &change{value: Clone(value)})
		return nil
	})
	if err != nil {
		return unreadable(err)
	}
	d.Load(read, s.Seq)
	d.hash, d.memory.hashed = hash, read
	return nil
}

func (d *DB) forgetInMemory(through message.Seq) {
	for d.forgotten < min(through, d.seq) {
		d.forgotten++
		delete(d.memory.metas, d.forgotten)
	}
}
