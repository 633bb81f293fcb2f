package statedb

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A snapshot is snapshotMagic, the keys and values in order with their lengths in front, an empty key, and a Summary.
// The Summary is last so that the snapshots of similar states begin with equal chunks.
const snapshotMagic = "twothirds state 1\n"

const bufferBytes = 64 << 10

// Summary identifies a state.
type Summary struct {
	Seq    message.Seq
	Digest message.Digest
}

var errMismatch = errors.New("the entries do not match their digest")

// Freeze returns a function that writes the snapshot of the current state, once.
func (d *DB) Freeze() (func(io.Writer) error, error) {
	digest, err := d.Digest()
	if err != nil {
		return nil, err
	}
	if d.memory != nil {
		return d.freezeMemory(&Summary{d.seq, digest}), nil
	}
	frozen, summary := d.pebble.NewSnapshot(), &Summary{d.seq, digest}
	d.frozen.Store(frozen, nil)
	return func(w io.Writer) error {
		d.streaming.RLock()
		defer d.streaming.RUnlock()
		if _, open := d.frozen.LoadAndDelete(frozen); !open {
			return fs.ErrClosed
		}
		defer frozen.Close()
		entries := func(visit func(key, value []byte) error) error { return scan(frozen, visit) }
		written := newFingerprint()
		err := d.writeSnapshot(io.MultiWriter(w, written), entries, summary)
		d.newest.Store(written.Sum64())
		return err
	}, nil
}

var fingerprintSeed = maphash.MakeSeed()

// newFingerprint returns a hash by which a database recognizes its own snapshot. No peer knows its seed.
func newFingerprint() *maphash.Hash {
	h := new(maphash.Hash)
	h.SetSeed(fingerprintSeed)
	return h
}

func (d *DB) writeSnapshot(to io.Writer, entries func(visit func(key, value []byte) error) error, summary *Summary) error {
	w := bufio.NewWriterSize(to, bufferBytes) // it repeats its first error
	field := func(b []byte) error {
		_, _ = w.Write(binary.AppendUvarint(w.AvailableBuffer(), uint64(len(b))))
		_, err := w.Write(b)
		return err
	}
	_, _ = w.WriteString(snapshotMagic)
	if err := entries(func(key, value []byte) error { return cmp.Or(field(key), field(value)) }); err != nil {
		if _, refused := w.Write(nil); refused == nil {
			return d.Fail(err)
		}
		return err
	}
	return cmp.Or(field(nil), binary.Write(w, binary.BigEndian, summary), w.Flush())
}

// readSnapshot adds each entry to an empty hash and lends it to visit.
func readSnapshot(from io.Reader, hash *lattice, visit func(key, value []byte) error) (s Summary, err error) {
	r, magic := bufio.NewReaderSize(from, bufferBytes), make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(r, magic); err != nil || string(magic) != snapshotMagic {
		return s, cmp.Or(err, fmt.Errorf("it begins with %q and not with %q, so another program wrote it", magic, snapshotMagic))
	}
	var previous, key, value []byte
	for ; ; previous, key = key, previous {
		if key, err = readField(r, key, KeyMax); err != nil {
			return s, err
		} else if len(key) == 0 {
			break
		}
		if bytes.Compare(key, previous) <= 0 || string(key) >= End {
			return s, fmt.Errorf("the key %.64q is out of order", key)
		}
		if value, err = readField(r, value, ValueMax); err != nil {
			return s, err
		}
		hash.add(key, value)
		if err := visit(key, value); err != nil {
			return s, err
		}
	}
	if err := binary.Read(r, binary.BigEndian, &s); err != nil {
		return s, err
	}
	if _, err := r.ReadByte(); !errors.Is(err, io.EOF) {
		return s, cmp.Or(err, errors.New("bytes follow its end"))
	}
	if hash.digest() != s.Digest {
		return s, errMismatch
	}
	return s, nil
}

func readField(r *bufio.Reader, buffer []byte, most uint64) ([]byte, error) {
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	} else if size > most {
		return nil, fmt.Errorf("a field has %d bytes, and the limit is %d", size, most)
	}
	buffer = slices.Grow(buffer[:0], int(size))[:size]
	_, err = io.ReadFull(r, buffer)
	return buffer, err
}

// Verify hashes a snapshot. If the newest one of this database does not match its digest, the database is damaged.
func (d *DB) Verify(r io.Reader) (Summary, error) {
	read := newFingerprint()
	s, err := readSnapshot(io.TeeReader(r, read), newLattice(), func(_, _ []byte) error { return nil })
	if errors.Is(err, errMismatch) && d.newest.Load() == read.Sum64() {
		return s, d.Fail(fmt.Errorf("%w: %w", ErrDamaged, err))
	}
	return s, unreadable(err)
}

// WalkSnapshot lends the entries of a snapshot to visit in order, and then checks that they have this digest.
func WalkSnapshot(r io.Reader, digest message.Digest, visit func(key, value []byte) error) error {
	s, err := readSnapshot(r, newLattice(), visit)
	if err == nil && s.Digest != digest {
		err = errMismatch
	}
	return unreadable(err)
}

func unreadable(err error) error {
	if err != nil {
		return fmt.Errorf("read a snapshot of package state: %w", err)
	}
	return nil
}

// Check hashes the stored entries, and returns an error that matches ErrDamaged unless they match the stored digest.
func (d *DB) Check() error { return d.Walk(func(_, _ []byte) error { return nil }) }

// Walk is like Check, and lends the entries to visit in order. An error of visit is a failure of the database.
func (d *DB) Walk(visit func(key, value []byte) error) error {
	d.awaitCommit()
	return d.do(func() error {
		hash := newLattice()
		err := scan(d.pebble, func(key, value []byte) error { hash.add(key, value); return visit(key, value) })
		return cmp.Or(err, d.compare(hash))
	})
}

// compare takes the hash of all stored entries.
func (d *DB) compare(found *lattice) error {
	if found.sum != d.hash.sum {
		return fmt.Errorf("%w: %w", ErrDamaged, errMismatch)
	}
	return nil
}

// Restore replaces the state by a snapshot. If the snapshot is at fault, the state stays and Err remains nil.
func (d *DB) Restore(r io.Reader) error {
	if d.memory != nil {
		return d.restoreMemory(r)
	}
	var invalid error
	fill := func(h *head, entries *loader) error {
		var s Summary
		s, invalid = readSnapshot(r, h.hash, func(key, value []byte) error {
			return d.Fail(entries.add(key, value))
		})
		h.seq, h.forgotten = s.Seq, s.Seq
		return d.Err()
	}
	err := d.do(func() error {
		if err := d.build(fill); err != nil || invalid != nil {
			return errors.Join(err, d.fs.RemoveAll(d.path(newName)))
		}
		return d.switchTo(newName, d.name)
	})
	return cmp.Or(err, unreadable(invalid))
}
