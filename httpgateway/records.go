package httpgateway

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"

	"go.etcd.io/bbolt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// recordOverhead is what a record is charged for its id, its entry in the index and their headers.
	recordOverhead = 144
	// sweepMax bounds the expired records that one commit removes.
	sweepMax = 1024
)

// A record's id is the age of the store at which it expires (8 bytes, big endian), followed by the hash of its key.
// A store that release 0.4 wrote has only the first three buckets.
var (
	indexBucket   = []byte("index")   // the hash of a key to an id; the bucket's sequence is the age of the store
	recordBucket  = []byte("records") // an id to a record; the bucket's sequence is the size of all records
	sumBucket     = []byte("sum")     // empty; its sequence is the sum of the age and the checksums of all records
	clusterBucket = []byte("cluster") // empty; its sequence is the beginning of the id of the store's first cluster
	callerBucket  = []byte("callers") // a caller to the size of its records; each start counts them anew
)

type record struct {
	Caller   string    `json:"caller,omitempty"`  // a hash of its name, if callers have shares; it must stay first
	Cluster  uint64    `json:"cluster,omitempty"` // the beginning of the cluster's id, or 0 for the store's first cluster
	Request  []byte    `json:"request"`
	Response *response `json:"response,omitempty"` // nil while the operation is pending
}

func checksum(id, value []byte) uint64 {
	return uint64(crc32.Update(crc32.ChecksumIEEE(id), crc32.IEEETable, value))
}

// load prepares a new store or verifies an old one, and returns its age. bbolt has no checksums of data, and a damaged
// key would look like a new one.
func load(tx *bbolt.Tx) (age uint64, err error) {
	first, _ := tx.Cursor().First()
	for _, name := range [][]byte{indexBucket, recordBucket, sumBucket} {
		if first != nil && tx.Bucket(name) == nil {
			return 0, damaged("a bucket is missing")
		}
		if _, err := tx.CreateBucketIfNotExists(name); err != nil {
			return 0, err
		}
	}
	_ = tx.DeleteBucket(callerBucket) // it need not exist
	if _, err := tx.CreateBucket(callerBucket); err != nil {
		return 0, err
	}
	index, records := tx.Bucket(indexBucket), tx.Bucket(recordBucket).Cursor()
	sum := index.Sequence()
	for id, value := records.First(); id != nil; id, value = records.Next() {
		if !bytes.Equal(index.Get(id[8:]), id) {
			return 0, damaged("a key is missing from the index")
		}
		sum += checksum(id, value)
		if err := chargeCaller(tx, value, 1); err != nil {
			return 0, err
		}
	}
	if sum != tx.Bucket(sumBucket).Sequence() {
		return 0, damaged("its checksum is wrong")
	}
	return index.Sequence(), nil
}

// nameCluster returns what records call a cluster. A store that names no cluster yet adopts this one as its first.
func nameCluster(tx *bbolt.Tx, cluster message.Digest) (uint64, error) {
	name := binary.BigEndian.Uint64(cluster[:])
	first, err := tx.CreateBucketIfNotExists(clusterBucket)
	switch {
	case err != nil:
		return 0, err
	case first.Sequence() == 0, first.Sequence() == name:
		return 0, first.SetSequence(name)
	}
	return name, nil
}

// get returns the record of a key, or nil.
func get(tx *bbolt.Tx, key keyHash) (*record, error) {
	id := tx.Bucket(indexBucket).Get(key[:])
	if id == nil {
		return nil, nil
	}
	r := new(record)
	if err := json.Unmarshal(tx.Bucket(recordBucket).Get(id), r); err != nil {
		return nil, damaged(err)
	}
	return r, nil
}

// put replaces the record of a key by one that expires at the given age, or removes it if r is nil.
func put(tx *bbolt.Tx, key keyHash, expiry uint64, r *record) error {
	index := tx.Bucket(indexBucket)
	if err := remove(tx, index.Get(key[:])); err != nil || r == nil {
		return err
	}
	value, err := json.Marshal(r)
	if err != nil {
		return err
	}
	id := append(binary.BigEndian.AppendUint64(nil, expiry), key[:]...)
	return errors.Join(account(tx, id, value, 1), index.Put(key[:], id), tx.Bucket(recordBucket).Put(id, value))
}

// remove removes a record, unless id is nil.
func remove(tx *bbolt.Tx, id []byte) error {
	if id == nil {
		return nil
	}
	records := tx.Bucket(recordBucket)
	return errors.Join(account(tx, id, records.Get(id), -1), tx.Bucket(indexBucket).Delete(id[8:]), records.Delete(id))
}

// sweep removes some of the records that have expired at an age, and saves that age.
func sweep(tx *bbolt.Tx, age uint64) error {
	for range sweepMax {
		id := firstExpired(tx, age)
		if id == nil {
			break
		}
		if err := remove(tx, id); err != nil {
			return err
		}
	}
	index, sums := tx.Bucket(indexBucket), tx.Bucket(sumBucket)
	return errors.Join(sums.SetSequence(sums.Sequence()-index.Sequence()+age), index.SetSequence(age))
}

// firstExpired returns the id of the oldest record if it has expired, and otherwise nil.
func firstExpired(tx *bbolt.Tx, age uint64) []byte {
	id, _ := tx.Bucket(recordBucket).Cursor().First()
	if id == nil || binary.BigEndian.Uint64(id) >= age {
		return nil
	}
	return id
}

// account adds a record to the sizes and the checksum if sign is 1, and subtracts it if sign is -1.
func account(tx *bbolt.Tx, id, value []byte, sign int) error {
	records, sums := tx.Bucket(recordBucket), tx.Bucket(sumBucket)
	return errors.Join(
		records.SetSequence(records.Sequence()+uint64(sign)*recordBytes(value)),
		sums.SetSequence(sums.Sequence()+uint64(sign)*checksum(id, value)),
		chargeCaller(tx, value, sign),
	)
}

// chargeCaller is like account, for the size of one caller's records. It does not decode the response, which may be
// long.
func chargeCaller(tx *bbolt.Tx, value []byte, sign int) error {
	rest, named := bytes.CutPrefix(value, []byte(`{"caller":"`))
	if !named {
		return nil
	}
	caller, _, _ := bytes.Cut(rest, []byte(`"`))
	size := bytesOf(tx, string(caller)) + uint64(sign)*recordBytes(value)
	if size == 0 {
		return tx.Bucket(callerBucket).Delete(caller)
	}
	return tx.Bucket(callerBucket).Put(caller, binary.BigEndian.AppendUint64(nil, size))
}

func recordBytes(value []byte) uint64 { return uint64(recordOverhead + len(value)) }

// storedBytes returns the size of all records.
func storedBytes(tx *bbolt.Tx) uint64 { return tx.Bucket(recordBucket).Sequence() }

// bytesOf returns the size of a caller's records.
func bytesOf(tx *bbolt.Tx, caller string) uint64 {
	size := tx.Bucket(callerBucket).Get([]byte(caller))
	if size == nil {
		return 0
	}
	return binary.BigEndian.Uint64(size)
}
