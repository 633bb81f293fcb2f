package registry

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// Database is what the test application needs of an embedded database.
type Database interface {
	// View returns the current contents, which later writes do not change.
	View() (View, error)
	// Write applies changes atomically. It may return before they are durable unless sync is set.
	Write(changes []Change, sync bool) error
	Close() error
}

// View is a read transaction.
type View interface {
	// Scan returns the entries with from <= key < to, in order.
	Scan(from, to string) ([]Change, error)
	Close() error
}

// Change sets a key, or deletes it if Value is nil.
type Change struct{ Key, Value []byte }

type (
	pebbleDB    struct{ db *pebble.DB }
	pebbleView  struct{ *pebble.Snapshot }
	quietLogger struct{ pebble.Logger }
)

func (quietLogger) Infof(string, ...any) {}

// OpenPebble opens or creates a Pebble database.
func OpenPebble(dir string) (Database, error) {
	db, err := pebble.Open(dir, &pebble.Options{Logger: quietLogger{pebble.DefaultLogger}})
	return pebbleDB{db}, err
}

func (p pebbleDB) Close() error { return p.db.Close() }

func (p pebbleDB) View() (View, error) { return pebbleView{p.db.NewSnapshot()}, nil }

func (p pebbleDB) Write(changes []Change, sync bool) (err error) {
	b := p.db.NewBatch()
	defer b.Close()
	for _, c := range changes {
		if c.Value == nil {
			err = errors.Join(err, b.Delete(c.Key, nil))
		} else {
			err = errors.Join(err, b.Set(c.Key, c.Value, nil))
		}
	}
	if err != nil {
		return err
	}
	return b.Commit(&pebble.WriteOptions{Sync: sync})
}

func (v pebbleView) Scan(from, to string) (list []Change, err error) {
	it, err := v.NewIter(&pebble.IterOptions{LowerBound: []byte(from), UpperBound: []byte(to)})
	if err != nil {
		return nil, err
	}
	for it.First(); it.Valid(); it.Next() {
		list = append(list, Change{bytes.Clone(it.Key()), bytes.Clone(it.Value())})
	}
	return list, it.Close()
}
