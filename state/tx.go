package state

import (
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/twothirds-bft/twothirds/internal/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The limits, in bytes. An operation that exceeds one ends at that call and fails.
const (
	KeyMax   = 4 << 10
	ValueMax = 1 << 20
	EventMax = message.EventMax // 64 KiB
	// WritesMax bounds the writes of one operation. A call of Set or Delete counts with its key, the old value, the new
	// value and 128 bytes. An event counts with its length and 128 bytes.
	WritesMax = 16 << 20

	overhead = 128
)

// The keys in the database (docs/format.md).
const (
	versionKey  = "a"
	eventsKey   = "b"
	eventPrefix = "e" // and the number
	userPrefix  = "k" // and the application's key
)

// View reads the state. It is valid only until the function that received it returns, and only in that goroutine. Keys
// may have any bytes, and are ordered by them. All values that it returns belong to the caller.
type View struct{ store *Store }

func (v *View) db() *statedb.DB {
	if v.store == nil {
		panic("state: a Tx or View is used after its function has returned")
	}
	return v.store.db
}

func (v *View) get(key string) []byte {
	value, err := v.db().Get(key)
	v.store.must(err)
	return value
}

// Get returns the value of a key. It returns nil only if the key is absent.
func (v *View) Get(key string) []byte {
	if value := v.get(userPrefix + key); value != nil {
		return statedb.Clone(value)
	}
	return nil
}

// Range yields the entries with from <= key < to, in order. An empty to means no upper bound. The loop's body may
// write, and each step goes to the next key that exists at that time.
func (v *View) Range(from, to string) iter.Seq2[string, []byte] {
	end := userPrefix + to
	if to == "" {
		end = statedb.End
	}
	return func(yield func(string, []byte) bool) {
		v.store.must(v.db().Range(userPrefix+from, end, func(key string, value []byte) bool { return yield(key[len(userPrefix):], value) }))
	}
}

// Prefix is like Range for the keys that begin with prefix.
func (v *View) Prefix(prefix string) iter.Seq2[string, []byte] {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if end[len(end)-1]++; end[len(end)-1] != 0 {
			return v.Range(prefix, string(end))
		}
	}
	return v.Range(prefix, "")
}

// Version returns the version of the rules by which the newest block is executed.
func (v *View) Version() uint32 {
	if stored := v.get(versionKey); stored != nil {
		return binary.BigEndian.Uint32(stored)
	}
	return 0
}

// Tx reads and changes the state for one operation, and sees its own writes. It copies the bytes that it is given.
type Tx struct {
	View

	block    message.Seq
	budget   *pbft.Budget
	written  int
	exceeded error
}

// Block returns the number of the operation's block. The primary decides how fast it rises, so it is no clock.
func (tx *Tx) Block() message.Seq { return tx.block }

// Set gives a key a value, which may be empty.
func (tx *Tx) Set(key string, value []byte) {
	tx.limit("a value", len(value), ValueMax)
	tx.write(key, statedb.Clone(value))
}

// Delete removes a key if it exists.
func (tx *Tx) Delete(key string) { tx.write(key, nil) }

func (tx *Tx) write(key string, value []byte) {
	tx.limit("a key", len(key), KeyMax)
	replaced := tx.put(userPrefix+key, value)
	tx.charge(len(key) + replaced + len(value))
}

func (tx *Tx) put(key string, value []byte) (replaced int) {
	replaced, err := tx.db().Put(key, value)
	tx.store.must(err)
	return replaced
}

func (tx *Tx) charge(bytes int) {
	tx.written += bytes + overhead
	tx.limit("what the operation writes", tx.written, WritesMax)
	tx.spend(bytes+overhead, 0)
}

// spend charges the block's budget, and ends the operation if that postpones it.
func (tx *Tx) spend(written, result int) {
	if !tx.budget.Charge(written, result) {
		tx.exceeded = errPostponed
		panic(tx.exceeded)
	}
}

// limit ends the operation by a panic, because a loop might not end if its writes were ignored. The text is a result,
// so it must never change.
func (tx *Tx) limit(what string, size, most int) {
	if size > most && tx.exceeded == nil {
		tx.exceeded = fmt.Errorf("state: %s exceeds %d bytes", what, most)
	}
	if tx.exceeded != nil {
		panic(tx.exceeded)
	}
}
