package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
)

// Keys and values have the sizes of etcd's own benchmarks.
const (
	keyBytes   = 8
	valueBytes = 256
	entryBytes = keyBytes + valueBytes

	keysMax = 10_000_000
)

// pageKeys is the number of keys that are filled or checked in one call. etcd allows no larger transaction by default.
const pageKeys = 128

// readKeys is the number of entries in a page that is measured.
const readKeys = 100

// entry is a key followed by its value.
type entry []byte

func (e entry) key() []byte   { return e[:keyBytes] }
func (e entry) value() []byte { return e[keyBytes:] }

func keyOf(index int) string { return fmt.Sprintf("%0*d", keyBytes, index) }

// indexOf is the inverse of keyOf.
func indexOf(key []byte) int {
	index, _ := strconv.Atoi(string(key))
	return index
}

// newEntry returns one version of a key. Its value is pseudorandom, because only one of the stores compresses values.
func newEntry(index int, version uint64) entry {
	e := append(make(entry, 0, entryBytes), keyOf(index)...)
	random := rand.NewPCG(uint64(index), version)
	for len(e) < entryBytes {
		e = binary.LittleEndian.AppendUint64(e, random.Uint64())
	}
	return e
}

// model chooses the operations for one store, and knows what that store must hold. It never has two writes to one key
// in flight, so it needs no knowledge of the store's order. It is safe for concurrent use.
type model struct {
	mu    sync.Mutex
	keys  []keyState
	wrong error // about the first wrong read
}

type keyState struct {
	version uint64 // the last one that was acknowledged; the store is filled with version 0
	pending bool   // the next version was sent; this remains set if the write fails, since it may still take effect
}

func newModel(keys int) *model { return &model{keys: make([]keyState, keys)} }

// choice returns the index of one of n keys.
type choice func(n int) int

// scatter is a prime above keysMax, so multiplying by it permutes the keys.
const scatter = 2_654_435_761

// zipf chooses the key of rank r with a probability of about 1/r. The frequent keys are not neighbours.
func zipf(n int) int {
	rank := int64(math.Pow(float64(n+1), rand.Float64()))
	return int(rank * scatter % int64(n))
}

// drawsMax bounds the search for a key without a write in flight. At least half of the keys have none.
const drawsMax = 10_000

// write returns a new value for a key. It chooses again while the key has a write in flight.
func (m *model) write(choose choice) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for range drawsMax {
		index := choose(len(m.keys))
		if !m.keys[index].pending {
			return m.send(index), nil
		}
	}
	return nil, errors.New("nearly every key has a write that failed or is still in flight")
}

// send returns the next version of a key, and notes that it is in flight. The caller holds mu.
func (m *model) send(index int) entry {
	k := &m.keys[index]
	k.pending = true
	return newEntry(index, k.version+1)
}

// errAllSent ends a turn of inserts.
var errAllSent = errors.New("all keys have been sent")

// inserts returns a function for Load.Operation that writes each key of an empty store once, and then returns errAllSent.
// The order is the same for each store. It is random, because ascending keys would spare Pebble most of its compactions.
func (m *model) inserts() func(context.Context) ([]byte, error) {
	unsent := rand.New(rand.NewPCG(1, 1)).Perm(len(m.keys))
	return func(context.Context) ([]byte, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if len(unsent) == 0 {
			return nil, errAllSent
		}
		e := m.send(unsent[0])
		unsent = unsent[1:]
		return e, nil
	}
}

// readPage returns the first key of a full page, followed by the key after that page.
func (m *model) readPage(choose choice) []byte {
	from := choose(len(m.keys) - readKeys + 1)
	return []byte(keyOf(from) + keyOf(from+readKeys))
}

// read returns a key.
func (m *model) read(choose choice) []byte { return []byte(keyOf(choose(len(m.keys)))) }

func (m *model) acknowledge(e entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := &m.keys[indexOf(e.key())]
	k.version++
	k.pending = false
}

// observe checks the answer of a read, during which no write may have been acknowledged.
func (m *model) observe(key, value []byte) { m.noteRead(m.check(indexOf(key), value)) }

// observePage is like observe for the entries with from <= key < to.
func (m *model) observePage(from, to, page []byte) {
	m.noteRead(m.checkPage(indexOf(from), indexOf(to), page))
}

func (m *model) noteRead(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wrong = cmp.Or(m.wrong, err)
}

func (m *model) wrongRead() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.wrong
}

func (m *model) stateOf(index int) keyState {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.keys[index]
}

// check returns an error unless a key may have this value now.
func (m *model) check(index int, value []byte) error {
	k := m.stateOf(index)
	is := func(version uint64) bool { return bytes.Equal(value, newEntry(index, version).value()) }
	if is(k.version) || k.pending && is(k.version+1) {
		return nil
	}
	return fmt.Errorf("key %s does not have the value of its last acknowledged write", keyOf(index))
}

// checkPage returns an error unless a page has exactly the entries with from <= index < to.
func (m *model) checkPage(from, to int, page []byte) error {
	if want := (to - from) * entryBytes; len(page) != want {
		return fmt.Errorf("keys %s to %s hold %d bytes instead of %d", keyOf(from), keyOf(to-1), len(page), want)
	}
	for index := from; index < to; index++ {
		e := entry(page[(index-from)*entryBytes:][:entryBytes])
		if string(e.key()) != keyOf(index) {
			return fmt.Errorf("key %s is missing", keyOf(index))
		}
		if err := m.check(index, e.value()); err != nil {
			return err
		}
	}
	return nil
}

// fill passes version 0 of each key without an acknowledged write to put, in pages.
func (m *model) fill(put func([]entry) error) error {
	return m.eachPage(func(from, to int) error {
		var page []entry
		for index := from; index < to; index++ {
			if m.stateOf(index).version == 0 {
				page = append(page, newEntry(index, 0))
			}
		}
		if len(page) == 0 {
			return nil
		}
		return put(page)
	})
}

// verify checks all keys with the scan of a getter.
func (m *model) verify(ctx context.Context, scan func(ctx context.Context, from, to string) ([]byte, error)) error {
	return m.eachPage(func(from, to int) error {
		ctx, cancel := context.WithTimeout(ctx, wait.Patience)
		defer cancel()
		page, err := scan(ctx, keyOf(from), keyOf(to))
		if err != nil {
			return err
		}
		return m.checkPage(from, to, page)
	})
}

// eachPage calls visit with the bounds of each page, from a few goroutines.
func (m *model) eachPage(visit func(from, to int) error) error {
	visits, failed := errgroup.WithContext(context.Background())
	visits.SetLimit(4)
	for from := 0; from < len(m.keys) && failed.Err() == nil; from += pageKeys {
		visits.Go(func() error { return visit(from, min(from+pageKeys, len(m.keys))) })
	}
	return visits.Wait()
}
