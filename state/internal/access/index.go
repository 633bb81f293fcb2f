package access

import "github.com/twothirds-bft/twothirds/state/result"

// ErrNotReady is table.ErrNotReady.
const ErrNotReady result.Error = "table: the index is not built yet"

// Index has the methods of a table.Index that the store needs. Their arguments are a *state.Tx or a *state.View.
type Index interface {
	// Name returns TABLE.INDEX.
	Name() string
	// Unique reports whether the index refuses duplicates.
	Unique() bool
	// Siblings returns all indexes of the table, including this one.
	Siblings() []Index
	// Begin begins the scan if the index's version has come and it has had none. It reports whether the scan is running.
	Begin(tx any) (running bool)
	// Scanning reports whether the scan has begun and not ended.
	Scanning(view any) bool
	// Step continues the scan. It returns the size of the records that it has read, as state.WritesMax would count them.
	Step(tx any) (read int, done bool)
	// Status reads no range.
	Status(view any) IndexStatus
	// Examples describes a few skipped records in printable ASCII.
	Examples(view any) []string
	// Survey looks for unfit records in a bounded part of the table, and writes nothing.
	Survey(view any) Survey
	// Anchor notes in r how its record is stored, which may differ from what a survey has seen after a migration.
	Anchor(view any, r *Unfit)
	// Recheck reports whether a record is unchanged or still unfit, and brings r up to date.
	Recheck(view any, r *Unfit) bool
}

// Survey is what Index.Survey has found.
type Survey struct {
	Unfit []Unfit
	Read  int  // records
	Whole bool // it has reached the end of the table
}

// Unfit is a record that a scan would skip even if it were the only one.
type Unfit struct {
	Primary  string
	Checksum uint32 // of the stored value
	Absent   bool   // no value is stored, because the migration creates the record
	Text     string // as in Index.Examples
}

// IndexStatus says why an index does not become ready by itself.
type IndexStatus struct {
	AwaitsBuild bool // in edition 0: its version has begun, but the rules have not called Build

	// These are zero in edition 0.
	Dormant bool   // its version has begun, but its scan has not
	Skipped uint64 // the records to correct, once the scan has ended
}

// Sealed is implemented only by the types that embed a Seal.
type Sealed interface{ unseal() Index }

// Seal lets package table pass an Index through the application, without any exported method.
type Seal struct{ sealed Index }

// NewSeal returns the Seal of an Index.
func NewSeal(x Index) Seal { return Seal{x} }

func (s Seal) unseal() Index { return s.sealed }

// Unseal returns the argument of NewSeal.
func Unseal(s Sealed) Index { return s.unseal() }
