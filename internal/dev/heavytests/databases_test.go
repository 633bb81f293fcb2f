package heavytests

import (
	"bytes"
	"database/sql"
	"errors"
	"path/filepath"

	bolt "go.etcd.io/bbolt"
	_ "modernc.org/sqlite" // registers the driver

	"github.com/twothirds-bft/twothirds/internal/dev/heavytests/registry"
)

var databases = map[string]func(dir string) (registry.Database, error){"pebble": registry.OpenPebble, "bbolt": openBolt, "sqlite": openSQLite}

type (
	boltDB   struct{ db *bolt.DB }
	boltView struct{ tx *bolt.Tx }
)

var bucket = []byte("entries")

// openBolt keeps the default size of the memory map. A write that must enlarge the map waits for all read transactions,
// so Execute sometimes waits for the writer of a snapshot.
func openBolt(dir string) (registry.Database, error) {
	db, err := bolt.Open(filepath.Join(dir, "db"), 0o600, nil)
	return boltDB{db}, err
}

func (b boltDB) Close() error { return b.db.Close() }

func (b boltDB) View() (registry.View, error) {
	tx, err := b.db.Begin(false)
	return boltView{tx}, err
}

func (b boltDB) Write(changes []registry.Change, _ bool) error {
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

func (v boltView) Scan(from, to string) (list []registry.Change, err error) {
	entries := v.tx.Bucket(bucket)
	if entries == nil {
		return nil, nil
	}
	c := entries.Cursor()
	for key, value := c.Seek([]byte(from)); key != nil && string(key) < to; key, value = c.Next() {
		list = append(list, registry.Change{Key: bytes.Clone(key), Value: bytes.Clone(value)})
	}
	return list, nil
}

type (
	sqliteDB   struct{ db *sql.DB }
	sqliteView struct{ tx *sql.Tx }
)

func openSQLite(dir string) (registry.Database, error) {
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

func (s sqliteDB) View() (registry.View, error) {
	tx, err := s.db.Begin()
	if err != nil {
		return nil, err
	}
	v := sqliteView{tx}
	if _, err := v.Scan("a", "a"); err != nil { // a transaction takes its view at its first read
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

func (s sqliteDB) Write(changes []registry.Change, _ bool) error {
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

func (v sqliteView) Scan(from, to string) (list []registry.Change, err error) {
	rows, err := v.tx.Query("SELECT key, value FROM entries WHERE key >= ? AND key < ? ORDER BY key", []byte(from), []byte(to))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var c registry.Change
		if err := rows.Scan(&c.Key, &c.Value); err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, rows.Err()
}
