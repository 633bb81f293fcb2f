package main

import (
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"net/url"

	_ "modernc.org/sqlite"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/registry/deed"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

//go:embed schema.sql
var schema string

// mirror is the follower's database. It is safe for concurrent use.
type mirror struct{ db *sql.DB }

func openMirror(file string) (*mirror, error) {
	if file == "" { // SQLite would use a temporary database
		return nil, errors.New("the name is empty")
	}
	// With a write-ahead log, other programs can read while the follower writes.
	db, err := sql.Open("sqlite", "file:"+url.PathEscape(file)+"?_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)")
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(1)
	if _, err := db.Exec(schema); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &mirror{db}, nil
}

func (m *mirror) cursor() (c client.Cursor, err error) {
	var text []byte
	if err = m.db.QueryRow(`SELECT cursor FROM progress`).Scan(&text); err == nil {
		err = c.UnmarshalText(text)
	}
	return c, err
}

// move changes the rows and the cursor in one transaction, so that they agree after any crash.
func (m *mirror) move(to client.Cursor, change func(*sql.Tx) error) error {
	tx, err := m.db.Begin()
	if err != nil {
		return err
	}
	if _, err = tx.Exec(`UPDATE progress SET cursor = ?`, to.String()); err == nil {
		err = change(tx)
	}
	if err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// add stores a batch, which is not empty.
func (m *mirror) add(events []client.Event) error {
	return m.move(events[len(events)-1].Cursor, func(tx *sql.Tx) error {
		for _, e := range events {
			d, err := deed.Parse(string(e.Data))
			if err != nil {
				return fmt.Errorf("event %d is not a deed of the registry: %.100q", e.Cursor.Event, e.Data)
			}
			_, err = tx.Exec(`INSERT INTO events VALUES (?, ?, ?, ?)`, e.Cursor.Event, d.Asset, d.Revision, crypto.FormatPublic(d.Owner))
			if err != nil {
				return fmt.Errorf("store event %d: %w", e.Cursor.Event, err)
			}
		}
		return nil
	})
}

// rewind moves the events after a cursor to the table undone.
func (m *mirror) rewind(to client.Cursor) error {
	return m.move(to, func(tx *sql.Tx) error {
		_, err := tx.Exec(`INSERT INTO undone SELECT * FROM events WHERE number > ?1; DELETE FROM events WHERE number > ?1`, to.Event)
		return err
	})
}

func (m *mirror) epochs(cluster message.Digest) ([]message.EpochCert, error) {
	var stored []byte
	err := m.db.QueryRow(`SELECT certificates FROM epochs WHERE cluster = ?`, cluster[:]).Scan(&stored)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return nil, err
	}
	return message.ParseEpochCerts(stored)
}

func (m *mirror) setEpochs(cluster message.Digest, epochs []message.EpochCert) error {
	_, err := m.db.Exec(`REPLACE INTO epochs VALUES (?, ?)`, cluster[:], message.AppendEpochCerts(nil, epochs...))
	return err
}
