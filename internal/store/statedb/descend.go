package statedb

import "github.com/cockroachdb/pebble/v2"

// Descend is like Range in the opposite order. It does not use the gaps, so it steps over every deleted key.
func (d *DB) Descend(from, to string, yield func(key string, value []byte) bool) (err error) {
	if from >= to {
		return nil
	}
	g := guard{db: d}
	defer g.end(&err)
	committing := d.committing()
	var it *pebble.Iterator // nil in memory
	if d.memory == nil {
		it, err = d.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte(from), UpperBound: []byte(to)})
		if err != nil {
			return d.Fail(err)
		}
		defer func() { err = d.closeIterator(it) }()
		it.Last()
	} else {
		yield = d.memory.counting(yield)
	}
	for {
		key, value := d.last(it, committing, to)
		if d.Err() != nil || key < from || value != nil && !g.yield(yield, key, Clone(value)) {
			return nil
		}
		to = key
	}
}

// last lends the highest stored, committing or pending entry below a key. Its value is nil if it is deleted, and its key
// is empty if there is none.
func (d *DB) last(it *pebble.Iterator, committing []entry, below string) (key string, value []byte) {
	d.pending.ordered.Descend(below, func(written string, w *change) bool {
		if written < below {
			key, value = written, w.value
		}
		return written == below
	})
	if i, _ := search(committing, below); i > 0 && committing[i-1].key > key {
		key, value = committing[i-1].key, committing[i-1].value
	}
	if it == nil {
		return key, value
	}
	if it.Valid() && string(it.Key()) >= below {
		it.Prev()
	}
	_ = d.Fail(it.Error())
	if !it.Valid() || string(it.Key()) <= key {
		return key, value
	}
	stored, err := it.ValueAndErr()
	_ = d.Fail(err)
	return string(it.Key()), Clone(stored)
}
