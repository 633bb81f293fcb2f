package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/history"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// From edition 1 on, the store drives the scans that build new indexes, and package table does their steps (ADR 116).
// Each migration stores the names of the listed indexes that need a scan, and each block ends with a step of those.
// Meanwhile the agenda shows a deadline that is due. So the members of an idle cluster cause further blocks by repeating
// their readings, for which they need no synchronized clocks.

// scans returns the names of the indexes whose scans are running, in order.
func (v *View) scans() []string { return strings.Fields(string(v.get(scansKey))) }

func (v *View) setScans(names []string) {
	switch {
	case slices.Equal(names, v.scans()):
	case len(names) == 0:
		v.put(scansKey, nil)
	default:
		v.put(scansKey, []byte(strings.Join(names, " ")))
	}
}

// beginScans ends a migration.
func (tx *Tx) beginScans() {
	if tx.edition() == 0 {
		return
	}
	var names []string
	for _, index := range tx.store.indexes.listed {
		if index.Begin(tx) {
			names = append(names, index.Name())
			tx.usedTime = true // or the store would not accept the readings
		}
	}
	tx.setScans(names)
}

// checkScans stops a replica whose program cannot continue a scan.
func (x *execution) checkScans() {
	for _, name := range x.scans() {
		if x.store.indexes.find(name) == nil {
			x.block.Abort(fmt.Errorf("the index %s is being built, but state.Config.Indexes lacks it; run a program that lists it", name))
		}
	}
}

// continueScans ends a block.
func (x *execution) continueScans() {
	if names := x.scans(); len(names) > 0 {
		x.setScans(slices.DeleteFunc(names, func(name string) bool { return x.continueScan(x.store.indexes.find(name), x.written) }))
	}
}

// continueScan does one step, or as many as read twice the given bytes. If those are what the block has written, inserts
// cannot outrun the scan. The factor decides outcomes, and must never change.
func (x *execution) continueScan(index access.Index, bytes int64) (done bool) {
	name := index.Name()
	x.store.running.begin(scanCall(index))
	defer x.store.running.end()
	for owed := 2 * bytes; owed >= 0 && !done; {
		tx := x.begin(new(pbft.Budget)) // nobody could submit a step again
		var read int
		err := tx.catch(func() error {
			read, done = index.Step(tx)
			return nil
		})
		if err != nil { // no record can cause this
			x.block.Abort(fmt.Errorf("build the index %s: %w", name, err))
		}
		x.trace(history.Call{Kind: history.Index, Data: []byte(name), Result: outcome(nil)}, tx.began)
		x.db().Keep()
		owed -= int64(read)
	}
	return done
}

// scanCall stands for the calls of an index's functions during its scan.
func scanCall(index access.Index) extension.Call {
	return extension.Call{Function: "Indexes", Data: []byte(index.Name())}
}

// checkListedInTime fails a trial if a past migration would have begun a scan with this list, but has not.
func (x *execution) checkListedInTime() error {
	for _, index := range x.store.indexes.listed {
		if index.Status(&x.View).Dormant {
			return fmt.Errorf("listing the index %s after its version has begun changes the past; docs/indexes.md has the repair", index.Name())
		}
	}
	return nil
}

// tryScans runs a step of each scan for a trial. It fails if a known index would never be built.
func (x *execution) tryScans() error {
	for _, index := range x.store.indexes.listed {
		if !slices.Contains(x.scans(), index.Name()) {
			continue
		}
		if err := x.tryStep(index); err != nil {
			return fmt.Errorf("index %s: %w", index.Name(), err)
		}
	}
	for _, index := range x.store.indexes.known {
		if index.Status(&x.View).Dormant {
			return fmt.Errorf("the index %s would never be built, because state.Config.Indexes lacks it; docs/indexes.md has the repair", index.Name())
		}
	}
	return nil
}

func (x *execution) tryStep(index access.Index) error {
	x.store.running.begin(scanCall(index))
	return x.attempt(x.begin(new(pbft.Budget)), func(tx *Tx) error {
		index.Step(tx)
		return nil
	})
}

// checkBuiltInEdition0 returns an error if the rules rely on the list of indexes without the edition that heeds it. They get
// the benefit of the doubt if they have set a deadline after the given serial number, because that may call Index.Build.
func (x *execution) checkBuiltInEdition0(older uint64) error {
	for _, index := range x.store.indexes.listed {
		if index.Status(&x.View).AwaitsBuild && x.lastSerial() == older {
			return errors.New(listIgnored(index))
		}
	}
	return nil
}

func listIgnored(index access.Index) string {
	return fmt.Sprintf("nothing builds the index %s, as edition 0 ignores state.Config.Indexes; "+
		"call tx.AdoptEdition(%d) in a version that has not begun (docs/editions.md)", index.Name(), newestEdition)
}

// warnOfUniqueScans notes the scans that the migration of a trial has begun, if deadlines could be lost during them. That is
// no error, because the deadlines may leave the table alone, or take care.
func (x *execution) warnOfUniqueScans(begun []*knownIndex) {
	if x.edition() != 1 || x.store.cfg.Expire == nil {
		return
	}
	for _, index := range begun {
		if index.Unique() {
			x.store.indexes.warn("version %d builds the unique index %s in edition 1, which drops a deadline "+
				"that puts a new key during the scan, and in which one duplicate blocks all reads of the index; adopt edition %d in that "+
				"version, or let Expire set its deadline again unless the index is Ready (docs/indexes.md)", x.Version(), index.Name(), newestEdition)
		}
	}
}
