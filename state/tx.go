package state

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// The limits, in bytes. An operation that exceeds one ends at that call and fails.
const (
	KeyMax   = 4 << 10
	ValueMax = 1 << 20
	EventMax = message.EventMax // 64 KiB
	// WritesMax bounds the writes of one operation. A call of Set or Delete counts with its key, the old value, the new
	// value and 128 bytes. An event counts with its length and 128 bytes. Setting or removing a deadline counts with
	// twice its name and 256 bytes.
	WritesMax = 16 << 20

	overhead = 128
)

// View reads the state. It is valid only until the function that received it returns, and only in that goroutine. Keys
// may have any bytes, and are ordered by them. All values that it returns belong to the caller.
type View struct {
	store    *Store
	user     string
	usedTime bool
	readNow  bool  // for package statetest
	ended    error // see end

	now        *uint64 // the agreed time, if the caller has read it already
	awaitsTime bool    // Now ends the call, because the members have not read their clocks for it

	read, readLimit reads
	nesting         int    // the loops that are open
	upkeep          int    // above 0 while package table reads for itself
	pacer           *pacer // nil unless the call runs beside blocks

	repeatable bool         // the call is a deadline that stays set if the store ends it
	needs      access.Index // at which such a call has ended, or nil
}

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
	value := v.get(userPrefix + key)
	v.countRead(len(key) + len(value))
	v.noteRead(key)
	if v.observed() {
		v.store.observer.LookedUp(strings.Clone(key), value != nil) // a copy, so that the key does not escape to the heap
	}
	if value == nil {
		return nil
	}
	return statedb.Clone(value)
}

// Range yields the entries with from <= key < to, in order. An empty to means no upper bound. The loop's body may
// write, and each step goes to the next key that exists at that time.
//
// Until a restart, the store remembers about 25,000 ranges of deleted keys, so a queue finds its first key cheaply.
func (v *View) Range(from, to string) iter.Seq2[string, []byte] {
	end := userPrefix + to
	if to == "" {
		end = statedb.End
	}
	return func(yield func(string, []byte) bool) { v.loop(v.db().Range, userPrefix+from, end, yield) }
}

// Prefix is like Range for the keys that begin with prefix.
func (v *View) Prefix(prefix string) iter.Seq2[string, []byte] {
	return v.Range(prefix, prefixEnd(prefix))
}

// prefixEnd returns the lowest key above all that begin with prefix, or "" if there is none.
func prefixEnd(prefix string) string {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		end[len(end)-1]++
		if end[len(end)-1] != 0 {
			return string(end)
		}
	}
	return ""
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

	block   *pbft.Block
	budget  *pbft.Budget
	written int // as WritesMax counts
	spent   int // as the budget counts, without the result

	migrating bool
	mayReset  bool         // see AllowReset
	reserved  *reservation // nil unless the outcome is to be remembered

	predictions *predictions

	began, kept int // marks of the database, at the beginning and at the last call of Keep
}

// Block returns the number of the operation's block. The primary decides how fast it rises, so it is no clock.
func (tx *Tx) Block() message.Seq { return tx.block.Seq }

// InitialData returns what the founders have given the application in the genesis, such as its administrators' keys.
func (tx *Tx) InitialData() []byte { return []byte(tx.block.InitialData) }

// Keep keeps the writes, events and deadlines so far, even if the function then returns an error or exceeds a limit.
// If you verify signatures yourself, call it once the nonce is recorded, so that a refusal is final: nobody can submit the
// same bytes again when they would succeed.
//
// An operation that the block's budget postpones keeps nothing, because it comes again. Nor does a failed migration, or a
// deadline that waits or is set aside.
func (tx *Tx) Keep() {
	if tx.ended == nil {
		tx.kept = tx.db().Mark()
	}
}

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

func (v *View) put(key string, value []byte) (replaced int) {
	replaced, err := v.db().Put(key, value)
	v.store.must(err)
	return replaced
}

func (tx *Tx) charge(bytes int) {
	tx.written += bytes + overhead
	tx.limit("what the operation writes", tx.written, WritesMax)
	tx.spend(bytes+overhead, 0)
}

// spend charges the block's budget, and ends the operation if that postpones it.
func (tx *Tx) spend(written, result int) {
	tx.spent += written
	if !tx.budget.Charge(written, result) {
		tx.end(errPostponed)
	}
}

// limit ends the operation if it exceeds this limit, or has recovered from an earlier one. The text is a result, so it
// must never change.
func (tx *Tx) limit(what string, size, most int) {
	if size > most || tx.ended != nil {
		tx.end(fmt.Errorf("state: %s exceeds %d bytes", what, most))
	}
}

// end fails the operation or query with its first such error. It panics, because a loop might not end if its writes were
// ignored.
func (v *View) end(err error) {
	if v.ended == nil {
		v.ended = err
	}
	panic(v.ended)
}

// catch calls the application's function. An error of end counts even if that function recovers.
func (v *View) catch(f func() error) (err error) {
	defer func() {
		if v.ended != nil {
			_, err = recover(), v.ended
		}
	}()
	return f()
}
