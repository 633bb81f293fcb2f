package main

import (
	"context"
	"crypto/sha256"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A database is the application of a replica. It is a pbft.Durable, a pbft.Snapshotter and a pbft.Viewer.
type database struct {
	file   string
	writer conn
	idle   chan conn // readers that no view uses; one more is closed
}

func openDatabase(dir string) (*database, error) {
	file := filepath.Join(dir, "state.db")
	// In WAL mode, readers and the writer do not wait for each other.
	writer, err := connect(file, "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON; BEGIN;"+schema+"COMMIT")
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", file, err)
	}
	return &database{file: file, writer: writer, idle: make(chan conn, 8)}, nil
}

// Close is called after the replica has closed all views.
func (d *database) Close() (err error) {
	for len(d.idle) > 0 {
		err = errors.Join(err, (<-d.idle).Close())
	}
	return errors.Join(err, d.writer.Close())
}

// Execute stores the effects of a block, its number and its metadata in one transaction.
func (d *database) Execute(b *pbft.Block) [][]byte {
	must := func(sql string, params ...any) {
		if err := d.writer.run(sql, nil, params...); err != nil {
			b.Abort(err)
		}
	}
	must("BEGIN IMMEDIATE")
	results := b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
		must("SAVEPOINT op")
		result, refused, err := d.writer.call(writes, op.Data)
		if err != nil {
			b.Abort(err) // as a result, a local failure would make this replica diverge
		}
		postponed := !budget.Charge(len(op.Data), len(result))
		if refused || postponed {
			must("ROLLBACK TO op")
		}
		must("RELEASE op")
		return result
	})
	must("REPLACE INTO applied VALUES (1, ?)", int64(b.Seq))
	must("INSERT INTO meta VALUES (?, ?)", int64(b.Seq), b.Meta(results))
	must("COMMIT")
	return results
}

func (d *database) Applied() (message.Seq, error) {
	seq, err := scalar[int64](d.writer, "SELECT seq FROM applied ORDER BY id")
	return message.Seq(seq), err
}

func (d *database) Meta(seq message.Seq) ([]byte, error) {
	return scalar[[]byte](d.writer, "SELECT data FROM meta WHERE seq = ? ORDER BY seq", int64(seq))
}

func (d *database) Forget(through message.Seq) error {
	return d.writer.run("DELETE FROM meta WHERE seq <= ?", nil, int64(through))
}

// Digest hashes all rows. A chain of the operations would be cheaper, but would not notice that replicas differ.
func (d *database) Digest() pbft.Digest {
	h := sha256.New()
	if err := d.Snapshot(h); err != nil {
		panic(err) // it stops the replica
	}
	return pbft.Digest(h.Sum(nil))
}

// Snapshot writes an array for each row, with its table's name first. SQLite's own file differs between equal states.
func (d *database) Snapshot(w io.Writer) (err error) {
	out := jsontext.NewEncoder(w)
	for _, t := range tables {
		write := func(row []any) error { return json.MarshalEncode(out, append([]any{t.name}, row...)) }
		err = errors.Join(err, d.writer.run("SELECT * FROM "+t.name+" ORDER BY 1", write))
	}
	return err
}

// Restore uses one transaction, so a crash leaves either the old state or the new one.
func (d *database) Restore(r io.Reader) error {
	wipe := "BEGIN IMMEDIATE; DELETE FROM meta;"
	for _, t := range slices.Backward(tables) {
		wipe += "DELETE FROM " + t.name + ";"
	}
	err := d.writer.Exec(wipe)
	for in := jsontext.NewDecoder(r); err == nil; {
		err = d.restoreRow(in)
	}
	if err != io.EOF { //nolint:errorlint // a reader's failure may wrap io.EOF
		return errors.Join(err, d.writer.Exec("ROLLBACK"))
	}
	return d.writer.Exec("COMMIT")
}

func (d *database) restoreRow(in *jsontext.Decoder) error {
	text, err := in.ReadValue()
	if err != nil {
		return err
	}
	row, _ := parseValues(text) // an invalid row is empty
	for _, t := range tables {
		if len(row) > 0 && row[0] == t.name {
			return d.writer.run(t.insert, nil, row[1:]...)
		}
	}
	return fmt.Errorf("the snapshot has the invalid row %.100s", text)
}

// Query is for the adversary's simulator. A replica uses views.
func (d *database) Query(q pbft.Query) ([]byte, error) {
	answer, _, err := d.writer.call(reads, q.Data)
	return answer, err
}

// A view is a read transaction on a connection of its own.
type view struct {
	reader conn
	idle   chan conn
	failed error
}

func (d *database) View() (pbft.StateView, error) {
	var reader conn
	var err error
	select {
	case reader = <-d.idle:
	default:
		reader, err = connect(d.file, "PRAGMA query_only = ON")
	}
	if err != nil {
		return nil, err
	}
	// BEGIN is lazy: the first read fixes the state.
	if err := reader.Exec("BEGIN; SELECT seq FROM applied ORDER BY id"); err != nil {
		return nil, errors.Join(err, reader.Close())
	}
	return &view{reader: reader, idle: d.idle}, nil
}

func (v *view) Query(ctx context.Context, q pbft.Query) ([]byte, error) {
	v.reader.SetInterrupt(ctx)
	defer v.reader.SetInterrupt(context.Background())
	answer, _, err := v.reader.call(reads, q.Data)
	if err != nil && ctx.Err() == nil {
		v.failed = err
	}
	return answer, err
}

// Close stops the replica if a query has met a local failure.
func (v *view) Close() error {
	if err := errors.Join(v.failed, v.reader.Exec("ROLLBACK")); err != nil {
		return errors.Join(err, v.reader.Close())
	}
	select {
	case v.idle <- v.reader:
		return nil
	default:
		return v.reader.Close()
	}
}
