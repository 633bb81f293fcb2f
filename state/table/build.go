package table

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// phase is how far an index has come from edition 1 on, once its version has begun.
type phase byte

const (
	// dormant means that no scan has begun. The index gets no entries and refuses nothing, as before its version. So if it is
	// missing in Config.Indexes, a later release can raise its version without changing the past.
	dormant phase = 0
	// scanning means that the records before progress.next are indexed or skipped. Writes index their own records.
	scanning phase = 's'
	// scanned means that all records are indexed or skipped. The index is ready once none is skipped.
	scanned phase = 'w'
)

// progress is stored under the name of an index that is declared with Since (docs/format.md).
type progress struct {
	phase     phase
	doublings byte   // the binary logarithm of the next step's size
	skipped   uint64 // the number of records
	next      string // the primary key at which the next step begins
}

const (
	built         = "built" // the stored progress of an index that is ready
	progressBytes = 10      // without next
)

// The first step of a build has one record, so that even a small test runs operations between steps. Each further step
// has twice as many, up to these limits. They decide outcomes, and must never change. A step writes at most two keys' bytes
// for each record, which is about half of state.WritesMax.
const (
	doublingsMax   = 10
	stepBytes      = 1 << 20
	recordOverhead = 128 // as state.WritesMax counts
)

func (p progress) ready() bool { return p.phase == scanned && p.skipped == 0 }

// progress takes an unfinished build of edition 0 for dormant, so that its scan begins again.
func (x *index[R]) progress(v Reader) progress {
	if x.since == 0 {
		x.checkAge(v)
		return progress{phase: scanned}
	}
	store := access.Of(v)
	store.BeginUpkeep()
	defer store.EndUpkeep()
	switch b := v.Get(x.space.name); {
	case string(b) == built:
		return progress{phase: scanned}
	case len(b) < progressBytes || b[0] <= doublingsMax:
		return progress{phase: dormant}
	default:
		return progress{phase(b[0]), b[1], binary.BigEndian.Uint64(b[2:]), string(b[progressBytes:])}
	}
}

func (x *index[R]) setProgress(tx *state.Tx, p progress) {
	if p.ready() {
		tx.Set(x.space.name, []byte(built))
		access.Of(tx).NoteReady()
		return
	}
	b := binary.BigEndian.AppendUint64([]byte{byte(p.phase), p.doublings}, p.skipped)
	tx.Set(x.space.name, append(b, p.next...))
}

// Build adds some of the existing records to a new index. From edition 1 on, list the index in Config.Indexes instead. The
// store then builds it, and a call of Build only does one more step.
//
// In edition 0, or if the index is not listed, Build sets a deadline with the given name until it has seen all records. Call
// it from Config.Migrate in the index's first version, and from Config.Expire for that name.
//
// In edition 0, it fails with ErrDuplicate if two records have the same key in a unique index, and exceeds a limit if a key
// is too long. After you have changed or deleted that record, call it again from an operation or a migration.
func (x *Index[K, R]) Build(tx *state.Tx, deadline string) error {
	ix := &x.index
	access.Of(tx).CountRead(0)
	switch {
	case tx.Version() < ix.since:
		return in(ix.space.name, ErrNotReady)
	case access.Of(tx).Edition() == 0:
		return ix.buildInEdition0(tx, deadline)
	}
	access.Of(tx).Notice(ix)
	ix.Begin(tx)
	_, done := ix.Step(tx)
	if !done && !access.Of(tx).Lists(ix) {
		tx.SetDeadline(deadline, time.Time{})
		if o := access.Of(tx).Observer(); o != nil {
			o.Building(ix, deadline)
		}
	}
	return nil
}

// Name implements access.Index.
func (x *index[R]) Name() string { return x.space.name }

// Unique implements access.Index.
func (x *index[R]) Unique() bool { return x.unique }

// Siblings implements access.Index.
func (x *index[R]) Siblings() (all []access.Index) {
	for _, sibling := range *x.siblings {
		all = append(all, sibling)
	}
	return all
}

// Status implements access.Index.
func (x *index[R]) Status(view any) access.IndexStatus {
	v := view.(Reader)
	p := x.progress(v)
	switch {
	case p.phase == scanned:
		return access.IndexStatus{Skipped: p.skipped}
	case p.phase == scanning || v.Version() < x.since:
		return access.IndexStatus{}
	case access.Of(v).Edition() == 0:
		return access.IndexStatus{AwaitsBuild: v.Get(x.space.name) == nil}
	}
	return access.IndexStatus{Dormant: true}
}

// Begin implements access.Index.
func (x *index[R]) Begin(transaction any) (running bool) {
	tx := transaction.(*state.Tx)
	access.Of(tx).BeginUpkeep()
	defer access.Of(tx).EndUpkeep()
	p := x.progress(tx)
	if p.phase == dormant && tx.Version() >= x.since {
		p.phase = scanned
		for range tx.Range(x.table.at(""), x.table.at(afterTags)) {
			p.phase = scanning
			break
		}
		x.setProgress(tx, p)
	}
	return p.phase == scanning
}

// Scanning implements access.Index.
func (x *index[R]) Scanning(view any) bool { return x.progress(view.(Reader)).phase == scanning }

// Step implements access.Index.
func (x *index[R]) Step(transaction any) (read int, done bool) {
	tx := transaction.(*state.Tx)
	access.Of(tx).BeginUpkeep()
	defer access.Of(tx).EndUpkeep()
	p := x.progress(tx)
	if p.phase != scanning {
		return 0, true
	}
	count := 0
	for key, value := range tx.Range(x.table.at(p.next), x.table.at(afterTags)) {
		primary := key[len(x.table.at("")):]
		if count == 1<<p.doublings || read >= stepBytes {
			x.setProgress(tx, progress{scanning, min(p.doublings+1, doublingsMax), p.skipped, primary})
			return read, false
		}
		if !x.scan(tx, primary, value) {
			p.skipped++
		}
		count++
		read += len(key) + len(value) + recordOverhead
	}
	x.setProgress(tx, progress{phase: scanned, skipped: p.skipped})
	return read, true
}

// scan indexes a stored record, or skips it and returns false.
func (x *index[R]) scan(tx *state.Tx, primary string, value []byte) bool {
	var r R
	mismatch := x.parse(tx, value, &r)
	if mismatch == nil && access.Of(tx).FailsOnPanic() {
		x.exposePanic(primary, &r)
	}
	entry := x.tryEntry(primary, &r)
	switch owner := ownerOf(tx, entry); {
	case owner == primary: // a write, or a build in edition 0, has indexed it
		return true
	case mismatch != nil:
		entry = unfit
	case entry == "":
		return true
	case entry != unfit && owner == "":
		tx.Set(entry, []byte(primary))
		return true
	}
	tx.Set(x.skippedKey(entry, primary), []byte(primary))
	return false
}

// exposePanic fails a test in which a replica would skip a record because of a panic.
func (x *index[R]) exposePanic(primary string, r *R) {
	defer func() {
		if p := recover(); p != nil {
			panic(fmt.Sprintf("a function of the index %s panics on the stored record %s: %v", x.space.name, x.recordName(primary), p))
		}
	}()
	x.entry(primary, r)
}
