package main

import (
	"encoding/json"
	"errors"
	"io"

	bolt "go.etcd.io/bbolt"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Snapshot writes all blocks, so that every member can serve the whole chain.
func (l *ledger) Snapshot(w io.Writer) error {
	return l.db.View(func(tx *bolt.Tx) error {
		return tx.Bucket(blocksBucket).ForEach(func(_, data []byte) error {
			_, err := w.Write(data)
			return err
		})
	})
}

// Restore replaces the database in one transaction, so a crash leaves either the old state or the new one.
func (l *ledger) Restore(r io.Reader) error {
	var last tip
	err := l.db.Update(func(tx *bolt.Tx) error {
		err := errors.Join(tx.DeleteBucket(blocksBucket), tx.DeleteBucket(metaBucket), createBuckets(tx))
		if err == nil {
			last, err = readChain(r, func(b block) error { return putBlock(tx, b) })
		}
		return err
	})
	if err == nil {
		l.tip = last
	}
	return err
}

// VerifySnapshot lets the replica test a snapshot before it compacts its log.
func (*ledger) VerifySnapshot(r io.Reader) (pbft.Digest, error) {
	last, err := readChain(r, func(block) error { return nil })
	return last.hash, err
}

// readChain calls each for the blocks of a snapshot. It fails unless they form a chain.
func readChain(r io.Reader, each func(block) error) (last tip, err error) {
	for dec := json.NewDecoder(r); ; {
		var b block
		switch err := dec.Decode(&b); {
		case errors.Is(err, io.EOF):
			return last, nil
		case err != nil:
			return last, err
		case b.Prev != last.hash:
			return last, errors.New("the blocks of the snapshot do not form a chain")
		}
		if err := each(b); err != nil {
			return last, err
		}
		last = b.tip()
	}
}
