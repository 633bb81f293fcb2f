package state

import (
	"bytes"
	"fmt"
	"maps"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config.Migrate runs for every version, so rules that write their initial state unconditionally would undo the
// operations since, or create that state a second time. A trial looks for both (spec X17).
//
// Comparing the migration's writes with the initial values is not enough, because it may stamp a record with the block,
// add to a balance, or draw the next id. So the trial also runs the migration on an empty state. The entries that it
// creates there just as version 0 does are those that it *initializes*, and it must not change them in the true state.
// Nor may it write one without having read it, because an operation may change that entry before the version begins.

// AllowReset says that this migration is meant to write what version 0 has written. A replica does
// not offer such a version otherwise. Only Config.Migrate may call this method. It stores nothing and changes no result,
// so it needs no new version.
func (tx *Tx) AllowReset() {
	tx.requireMigration("AllowReset")
	tx.mayReset = true
}

// checkReset returns an error if the migration to the block's version would write a part of the initial state again. Rules
// that no longer support version 0 cannot tell that state.
func (x *execution) checkReset() error {
	cfg := &x.store.cfg
	if cfg.Migrate == nil || cfg.OldestVersion > 0 || x.get(versionKey) == nil {
		return nil
	}
	initial := x.entriesFromNothing(x.foundingLevel(), 0)
	if len(initial) == 0 {
		return nil
	}
	initialized := x.initializedKeys(x.foundingLevel(), initial)
	if x.edition() == 0 { // an adoption would change the records' encoding, except in a new cluster
		initialInNew := x.entriesFromNothing(message.FoundingLevel, 0)
		maps.Copy(initialized, x.initializedKeys(message.FoundingLevel, initialInNew))
	}
	writes, read := x.tryWrites()
	for _, w := range writes {
		changes := w.Old == nil || !bytes.Equal(w.Old, w.New)
		value, isInitial := initial[w.Key]
		setsBack := changes && isInitial && bytes.Equal(w.New, value)
		if w.New != nil && (setsBack || initialized[w.Key] && (changes || !read[w.Key])) {
			name, _ := storeprobe.Entry(w.Key[len(userPrefix):], nil)
			return fmt.Errorf("the migration would write the initial state again, such as the key %.100s, because Migrate runs for every version; "+
				"skip those writes if tx.Version() >= %d, and leave past versions unchanged; if the reset is meant, call tx.AllowReset", name, x.block.Version)
		}
	}
	return nil
}

// entriesFromNothing returns the application's entries after the migration to a version has run on an empty state.
func (x *execution) entriesFromNothing(level, version uint32) map[string][]byte {
	entries := make(map[string][]byte)
	x.store.onEmptyState(x.block.InitialData, level, func(empty *execution) {
		empty.block.Version = version
		_ = empty.migrateTo(version) // a failure leaves no entries
		for key, value := range empty.Range("", "") {
			entries[userPrefix+key] = value
		}
	})
	return entries
}

// initializedKeys returns the keys of the initial entries that the migration to the block's version creates too.
func (x *execution) initializedKeys(level uint32, initial map[string][]byte) map[string]bool {
	keys := make(map[string]bool)
	tables := make(map[string]bool) // whether some initial record of each is among the keys
	again := x.entriesFromNothing(level, x.block.Version)
	for key, value := range initial {
		same := again[key] != nil && bytes.Equal(again[key], value)
		keys[key] = same
		if table, _, isRecord := strings.Cut(key, "/"); isRecord {
			tables[table] = tables[table] || same
		}
	}
	// A table's sequence is stored under its name. It is also equal if the two migrations add as many different records.
	maps.DeleteFunc(keys, func(key string, same bool) bool {
		hasRecord, isSequence := tables[key]
		return !same || isSequence && !hasRecord
	})
	return keys
}

// tryWrites runs the migration and undoes it. It returns the writes, and the keys that the rules have read. A migration that
// fails or has called AllowReset has no writes.
func (x *execution) tryWrites() (writes []statedb.Write, read map[string]bool) {
	began := x.db().Mark()
	read = make(map[string]bool)
	x.store.keysRead = read
	defer func() {
		x.store.keysRead = nil
		x.db().UndoTo(began)
	}()
	x.mayReset = false
	if _, err := x.advance(); err != nil || x.mayReset {
		return nil, nil
	}
	return x.db().Writes(began), read
}

// noteRead records a key that the rules have read, if a trial asks for that.
func (v *View) noteRead(key string) {
	if v.store.keysRead != nil && v.upkeep == 0 {
		v.store.keysRead[userPrefix+key] = true
	}
}
