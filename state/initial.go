package state

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/store/statedb"
)

// Config.Migrate runs for every version, so rules that write their initial state unconditionally would undo the
// operations since. A trial therefore compares a migration's writes with those of version 0 on an empty state (spec X17).
//
// A key may still have its initial value in the trial, and another when the version begins. But a migration that only
// rewrites the records that it finds is harmless. The trial tells the two apart by running it again without those keys.

// AllowReset says that this migration is meant to set keys back to the values that version 0 has written. A replica does
// not offer such a version otherwise. Only Config.Migrate may call this method. It stores nothing and changes no result,
// so it needs no new version.
func (tx *Tx) AllowReset() {
	tx.requireMigration("AllowReset")
	tx.mayReset = true
}

// checkReset returns an error if the migration to the block's version would write a part of the initial state again.
func (x *execution) checkReset() error {
	initial := x.initialState()
	if len(initial) == 0 {
		return nil
	}
	repeated := x.repeatedWrites(initial, nil)
	if len(repeated) > 0 && firstChange(repeated) == nil {
		repeated = x.repeatedWrites(initial, repeated)
	}
	if w := firstChange(repeated); w != nil {
		return fmt.Errorf("the migration would set the key %.64q back to its initial value, because Migrate runs for every version; "+
			"skip those writes if tx.Version() >= %d, and leave past versions unchanged; if the reset is meant, call tx.AllowReset",
			w.Key[len(userPrefix):], x.block.Version)
	}
	return nil
}

// initialState returns the application's entries after version 0, or nil if there is no later migration to compare. Rules
// that no longer support version 0 cannot tell it.
func (x *execution) initialState() map[string][]byte {
	cfg := &x.store.cfg
	if cfg.Migrate == nil || cfg.OldestVersion > 0 || x.get(versionKey) == nil {
		return nil
	}
	initial := make(map[string][]byte)
	x.store.onEmptyState(x.block.InitialData, x.foundingLevel(), func(empty *execution) {
		_ = empty.migrateTo(0) // a failure leaves no entries
		for key, value := range empty.Range("", "") {
			initial[userPrefix+key] = value
		}
	})
	return initial
}

// repeatedWrites runs the migration without some keys, and undoes it. It returns the writes that leave an initial value.
func (x *execution) repeatedWrites(initial map[string][]byte, without []statedb.Write) (repeated []statedb.Write) {
	defer x.db().UndoTo(x.db().Mark())
	x.remove(without, initial)
	began := x.db().Mark()
	x.mayReset = false
	if _, err := x.advance(); err != nil || x.mayReset { // the trial itself reports a failure
		return nil
	}
	for _, w := range x.db().Writes(began) {
		if value, ok := initial[w.Key]; ok && w.New != nil && bytes.Equal(w.New, value) {
			repeated = append(repeated, w)
		}
	}
	return repeated
}

// remove deletes the keys of some writes. If they are records of a table, it also deletes their initial entries in its
// indexes, which would refuse a new record. The value of such an entry is the primary key (docs/format.md).
func (x *execution) remove(writes []statedb.Write, initial map[string][]byte) {
	primaries := make(map[string]bool)
	for _, w := range writes {
		x.put(w.Key, nil)
		if _, primary, ok := strings.Cut(w.Key, "/"); ok {
			primaries[primary] = true
		}
	}
	for key, value := range initial {
		if primaries[string(value)] {
			x.put(key, nil)
		}
	}
}

// firstChange returns the first of the writes that changes or adds its entry, or nil.
func firstChange(writes []statedb.Write) *statedb.Write {
	for i, w := range writes {
		if w.Old == nil || !bytes.Equal(w.Old, w.New) {
			return &writes[i]
		}
	}
	return nil
}
