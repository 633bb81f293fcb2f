package heavytests

import (
	"bytes"
	"database/sql"
	"errors"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	bolt "go.etcd.io/bbolt"
	_ "modernc.org/sqlite" // registers the driver
)

// database is what the test application needs of an embedded database.
type database interface {
	// view returns the current contents, which later writes do not change.
	view() (view, error)
	// write applies changes atomically. It may return before they are durable unless sync is set.
	write(changes []change, sync bool) error
	Close() error
}

// view is a read transaction.
type view interface {
	// scan returns the entries with from <= key < to, in order.
	scan(from, to string) ([]change, error)
	Close() error
}

// change sets a key, or deletes it if Value is nil.
type change struct{ Key, Value []byte }

var databases = map[string]func(dir string) (database, error){"pebble": openPebble, "bbolt": openBolt, "sqlite": openSQLite}

type (
	pebbleDB    struct{ db *pebble.DB }
	pebbleView  struct{ *pebble.Snapshot }
	quietLogger struct{ pebble.Logger }
)

func (quietLogger) Infof(string, ...any) {}

func openPebble(dir string) (database, error) {
	db, err := pebble.Open(dir, &pebble.Options{Logger: quietLogger{pebble.DefaultLogger}})
	return pebbleDB{db}, err
}

func (p pebbleDB) Close() error        { return p.db.Close() }
func (p pebbleDB) view() (view, error) { return pebbleView{p.db.NewSnapshot()}, nil }

func (p pebbleDB) write(changes []change, sync bool) (err error) {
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

func (v pebbleView) scan(from, to string) (list []change, err error) {
	it, err := v.NewIter(&pebble.IterOptions{LowerBound: []byte(from), UpperBound: []byte(to)})
	if err != nil {
		return nil, err
	}
	for it.First(); it.Valid(); it.Next() {
		list = append(list, change{bytes.Clone(it.Key()), bytes.Clone(it.Value())})
	}
	return list, it.Close()
}

type (
	boltDB   struct{ db *bolt.DB }
	boltView struct{ tx *bolt.Tx }
)

var bucket = []byte("entries")

// openBolt keeps the default size of the memory map. A write that must enlarge the map waits for all read transactions,
// so Execute sometimes waits for the writer of a snapshot.
func openBolt(dir string) (database, error) {
	db, err := bolt.Open(filepath.Join(dir, "db"), 0o600, nil)
	return boltDB{db}, err
}

func (b boltDB) Close() error { return b.db.Close() }

func (b boltDB) view() (view, error) {
	tx, err := b.db.Begin(false)
	return boltView{tx}, err
}

func (b boltDB) write(changes []change, _ bool) error {
	return b.db.Update(func(tx *bolt.Tx) error {
		entries, err := tx.CreateBucketIfNotExists(bucket)
		for i := 0; err == nil && i < len(changes); i++ {
			if c := changes[i]; c.Value == nil {
				err = entries.Delete(c.Key)
			} else {
				err = entries.Put(c.Key, c.Value)
			}
		}
		return err
	})
}

func (v boltView) Close() error { return v.tx.Rollback() }

func (v boltView) scan(from, to string) (list []change, err error) {
	entries := v.tx.Bucket(bucket)
	if entries == nil {
		return nil, nil
	}
	c := entries.Cursor()
	for key, value := c.Seek([]byte(from)); key != nil && string(key) < to; key, value = c.Next() {
		list = append(list, change{bytes.Clone(key), bytes.Clone(value)})
	}
	return list, nil
}

type (
	sqliteDB   struct{ db *sql.DB }
	sqliteView struct{ tx *sql.Tx }
)

func openSQLite(dir string) (database, error) {
	db, err := sql.Open("sqlite", filepath.Join(dir, "db")+"?_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)")
	if err != nil {
		return nil, err
	}
	if _, err := db.Exec("CREATE TABLE IF NOT EXISTS entries (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID"); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return sqliteDB{db}, nil
}

func (s sqliteDB) Close() error { return s.db.Close() }

func (s sqliteDB) view() (view, error) {
	tx, err := s.db.Begin()
	if err != nil {
		return nil, err
	}
	v := sqliteView{tx}
	if _, err := v.scan("a", "a"); err != nil { // a transaction takes its view at its first read
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

func (s sqliteDB) write(changes []change, _ bool) error {
	tx, err := s.db.Begin()
	if err != nil {
		return err
	}
	for _, c := range changes {
		if c.Value == nil {
			_, err = tx.Exec("DELETE FROM entries WHERE key = ?", c.Key)
		} else {
			_, err = tx.Exec("REPLACE INTO entries VALUES (?, ?)", c.Key, c.Value)
		}
		if err != nil {
			return errors.Join(err, tx.Rollback())
		}
	}
	return tx.Commit()
}

func (v sqliteView) Close() error { return v.tx.Rollback() }

func (v sqliteView) scan(from, to string) (list []change, err error) {
	rows, err := v.tx.Query("SELECT key, value FROM entries WHERE key >= ? AND key < ? ORDER BY key", []byte(from), []byte(to))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var c change
		if err := rows.Scan(&c.Key, &c.Value); err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, rows.Err()
}
