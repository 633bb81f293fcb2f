package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
)

// A running replica never repeats a migration. So a release that adds or removes a call such as AdoptEdition in a past
// version seems to work, until a replica rebuilds its state and diverges. To find that at the first start, a trial runs the
// past migrations on an empty store, and compares the settings that they make with those of the state (spec X17).
//
// A false alarm would withhold every later version. The empty store is the true state only for version 0, so any later
// migration ends at its first read. The settings up to there are certain, and the state must have them. It may have others
// only if some migration has not run to its end.

// pastReadLimit allows no entry.
var pastReadLimit = reads{bytes: 1}

// settings are the choices of migrations that no later one can take back.
type settings struct {
	edition       int
	signed, fresh bool
}

func (v *View) settings() settings {
	return settings{edition: v.edition(), signed: v.deployment() != "", fresh: v.get(freshKey) != nil}
}

// beyond returns a call that has led to s and that other lacks, or "".
func (s settings) beyond(other settings) string {
	switch {
	case s.edition > other.edition:
		return fmt.Sprintf("AdoptEdition(%d)", s.edition)
	case s.signed && !other.signed:
		return "RequireSignatures"
	case s.fresh && !other.fresh:
		return "RequireFreshNow"
	}
	return ""
}

// onEmptyState lends f block 1 of a new store in memory that has the same rules.
func (s *Store) onEmptyState(initialData string, level uint32, f func(*execution)) {
	empty, err := s.cfg.Open(statedb.InMemory)
	s.must(err)
	defer empty.Close()
	empty.indexes.used = nil // what the migrations do here says nothing about the true state
	empty.view(func(v *View) {
		defer empty.db.UndoTo(0)
		f(&execution{View: *v, block: &pbft.Block{Seq: 1, Level: level, InitialData: initialData}})
	})
}

// checkPast returns an error if the rules cannot have made the settings of the state.
func (x *execution) checkPast() (err error) {
	if x.get(versionKey) != nil {
		x.store.onEmptyState(x.block.InitialData, x.foundingLevel(), func(empty *execution) { err = empty.repeatPast(&x.View) })
	}
	return err
}

// repeatPast runs the migrations that an actual state has had, and returns the first difference of the settings.
func (x *execution) repeatPast(actual *View) error {
	x.found()
	version := uint64(x.store.cfg.OldestVersion)
	complete := version == 0
	if !complete {
		version++ // such rules begin with a snapshot of their oldest version, and never migrate to it
	}
	for ; version <= uint64(actual.Version()); version++ {
		if !x.repeatMigration(uint32(version), actual.target()) {
			complete = false
		}
		if call := x.settings().beyond(actual.settings()); call != "" {
			return fmt.Errorf("the rules call %s in version %d, which began without it; "+
				"leave the past migrations as they were, and call it in version %d", call, version, actual.target()+1)
		}
	}
	if call := actual.settings().beyond(x.settings()); call != "" && complete {
		return fmt.Errorf("the rules no longer call %s by version %d, but an earlier release did; "+
			"restore that call in its original version, because new members and restores replay the history with it (docs/editions.md)", call, actual.Version())
	}
	return nil
}

// repeatMigration runs the part of a past migration that does not depend on the state, and reports whether that is all of
// it. A migration that has failed was run again for each target version, up to lastTarget.
func (x *execution) repeatMigration(version, lastTarget uint32) (complete bool) {
	if x.store.cfg.Migrate == nil {
		return true
	}
	for x.block.Version = version; ; x.block.Version++ {
		tx := x.begin(new(pbft.Budget))
		tx.migrating = true
		tx.put(versionKey, binary.BigEndian.AppendUint32(nil, version))
		if version > 0 {
			x.block.Seq++
			tx.readLimit = pastReadLimit
		}
		err := x.attempt(tx, x.store.cfg.Migrate)
		switch {
		case version > 0 && tx.readNow: // that ends no call, so any setting may depend on it
		case err == nil:
			return true
		case version > 0 && tx.read.exceeds(pastReadLimit):
			return false
		}
		x.db().UndoTo(tx.began)
		if !errors.Is(err, ErrPastFailure) || x.block.Version >= lastTarget {
			return false
		}
	}
}
