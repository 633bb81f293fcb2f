package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"
	"unicode/utf8"

	bolt "go.etcd.io/bbolt"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A block has the number and the valid transactions of one of the engine's blocks. It may be empty.
type block struct {
	Seq  message.Seq
	Prev pbft.Digest // the hash of the previous block, or zero
	Txs  []string
}

// A tip names the last block of a chain. The zero value stands for the empty chain.
type tip struct {
	seq  message.Seq
	hash pbft.Digest
}

func (b *block) tip() tip {
	h := sha256.New()
	h.Write(number(b.Seq))
	h.Write(b.Prev[:])
	for _, tx := range b.Txs {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(tx))))
		h.Write([]byte(tx))
	}
	return tip{b.Seq, pbft.Digest(h.Sum(nil))}
}

func number(seq message.Seq) []byte { return binary.BigEndian.AppendUint64(nil, uint64(seq)) }

// The keys of both buckets are the numbers of blocks.
var blocksBucket, metaBucket = []byte("blocks"), []byte("meta")

// A ledger is the block store, and the application of a replica. It is a pbft.Durable, so it resumes after a restart.
type ledger struct {
	db  *bolt.DB
	tip tip // of the stored blocks
}

func openLedger(dir string) (*ledger, error) {
	file := filepath.Join(dir, "blocks.db")
	db, err := bolt.Open(file, 0o600, &bolt.Options{Timeout: time.Second})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", file, err)
	}
	l := &ledger{db: db}
	err = db.Update(func(tx *bolt.Tx) error {
		if tx.Bucket(blocksBucket) == nil {
			return createBuckets(tx)
		}
		_, data := tx.Bucket(blocksBucket).Cursor().Last()
		if data == nil {
			return nil
		}
		var last block
		err := json.Unmarshal(data, &last)
		l.tip = last.tip()
		return err
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return l, nil
}

func createBuckets(tx *bolt.Tx) error {
	_, errBlocks := tx.CreateBucket(blocksBucket)
	_, errMeta := tx.CreateBucket(metaBucket)
	return errors.Join(errBlocks, errMeta)
}

func putBlock(tx *bolt.Tx, b block) error {
	data, err := json.Marshal(b)
	if err != nil {
		return err
	}
	return tx.Bucket(blocksBucket).Put(number(b.Seq), data)
}

func (l *ledger) Close() error { return l.db.Close() }

var errInvalid = errors.New("a transaction must be UTF-8 text, and not empty")

// Admit keeps Submit from ordering an invalid transaction.
func (*ledger) Admit(op []byte) error {
	if len(op) == 0 || !utf8.Valid(op) {
		return errInvalid
	}
	return nil
}

// Execute appends a block. The result of a valid transaction is the block's number.
func (l *ledger) Execute(b *pbft.Block) [][]byte {
	next := block{Seq: b.Seq, Prev: l.tip.hash}
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		if l.Admit(op.Data) == nil { // a faulty member can order anything
			next.Txs = append(next.Txs, string(op.Data))
			results[i] = number(b.Seq)
		}
	}
	err := l.db.Update(func(tx *bolt.Tx) error {
		return errors.Join(putBlock(tx, next), tx.Bucket(metaBucket).Put(number(b.Seq), b.Meta(results)))
	})
	if err != nil {
		b.Abort(err)
	}
	l.tip = next.tip()
	return results
}

// Digest returns the hash of the last block, which covers all earlier ones.
func (l *ledger) Digest() pbft.Digest { return l.tip.hash }

func (l *ledger) Applied() (message.Seq, error) { return l.tip.seq, nil }

func (l *ledger) Meta(seq message.Seq) ([]byte, error) { return l.get(metaBucket, seq) }

// Forget may delete old values of Meta. This ledger keeps them, as it keeps all blocks.
func (*ledger) Forget(message.Seq) error { return nil }

// block returns a stored block. It may be called concurrently with Execute.
func (l *ledger) block(seq message.Seq) (*block, error) {
	data, err := l.get(blocksBucket, seq)
	if err != nil {
		return nil, err
	}
	b := new(block)
	return b, json.Unmarshal(data, b)
}

func (l *ledger) get(bucket []byte, seq message.Seq) (data []byte, err error) {
	err = l.db.View(func(tx *bolt.Tx) error {
		data = bytes.Clone(tx.Bucket(bucket).Get(number(seq)))
		return nil
	})
	return data, err
}
