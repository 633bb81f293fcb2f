package table

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// A scan skips each record that cannot have its entry, and stores the record's primary key in the space index.skipped. The
// key there has the hashes of the wanted entry and of the primary key, because the two together may exceed state.KeyMax.
// So the duplicates of one entry are neighbours, and a write finds a given one or the first in constant time.

// unfit stands for the entry of a record that cannot have any.
const unfit = "?"

// Skipped returns a page of the records that keep a new index from being ready, in no useful order. Such a record repeats
// another's key in a unique index, has a key that is too long, or makes a function of the index panic. It may also fail to
// match its Go type, and then has only the fields that do match. [Table.Put] or [Table.Delete] corrects it.
//
// Of two duplicates, you may correct either. A Put that keeps the record's key succeeds, and the record stays skipped.
//
// If a record does not match its Go type, a write finds its entries in the other indexes from the fields that do match. If
// one of those indexes has no such entry, the write fails, and you must restore the type.
func (x *Index[K, R]) Skipped(v Reader, c Cursor) (Page[R], error) {
	return x.index.skipped.page(v, c, nil, nil)
}

func (x *index[R]) decodeSkipped(v Reader, stored []byte, r *R) { _ = x.parse(v, stored, r) }

// tryEntry is like entry for a record that may be older than the index.
func (x *index[R]) tryEntry(primary string, r *R) (entry string) {
	defer func() {
		if recover() != nil { // the functions get only the record, so this hides no failure of the store
			entry = unfit
		}
	}()
	if key := x.entry(primary, r); len(key) <= state.KeyMax {
		return key
	}
	return unfit
}

// ownerOf returns the primary key that is stored under a key, or "".
func ownerOf(v Reader, key string) string {
	if key == "" || key == unfit {
		return ""
	}
	return string(v.Get(key))
}

func hashed(key string) string { return encodeKey(sha256.Sum256([]byte(key))) }

func (x *index[R]) skippedPrefix(entry string) string { return x.skipped.at(hashed(entry)) }

func (x *index[R]) skippedKey(entry, primary string) string {
	return x.skippedPrefix(entry) + hashed(primary)
}

// hasSkipped reports whether a skipped record wants an entry.
func (x *index[R]) hasSkipped(v Reader, entry string) bool {
	access.Of(v).BeginUpkeep()
	defer access.Of(v).EndUpkeep()
	prefix := x.skippedPrefix(entry)
	for range v.Range(prefix, prefix+afterTags) {
		return true
	}
	return false
}

// promote gives an entry that has become free to a duplicate, and reports whether there was one.
func (x *index[R]) promote(tx *state.Tx, entry string) bool {
	for key, primary := range tx.Prefix(x.skippedPrefix(entry)) {
		tx.Delete(key)
		tx.Set(entry, primary)
		return true
	}
	return false
}

const examplesMax = 3

// The reasons for which a record is unfit.
const (
	mismatchesType = "does not match its Go type"
	lacksKey       = "has a key that is too long or causes a panic"
)

// Examples implements access.Index.
func (x *index[R]) Examples(view any) (examples []string) {
	v := view.(Reader)
	for key, primary := range v.Range(x.skipped.at(""), x.skipped.at(afterTags)) {
		examples = append(examples, x.recordName(string(primary))+" "+x.whySkipped(v, key, string(primary)))
		if len(examples) == examplesMax {
			break
		}
	}
	return examples
}

func (x *index[R]) whySkipped(v Reader, key, primary string) string {
	var r R
	mismatch := x.parse(v, v.Get(x.table.at(primary)), &r)
	switch {
	case mismatch != nil:
		return mismatchesType
	case strings.HasPrefix(key, x.skippedPrefix(unfit)):
		return lacksKey
	}
	return "has the key of " + x.recordName(ownerOf(v, x.tryEntry(primary, &r)))
}

func (x *index[R]) recordName(primary string) string {
	fields, _ := formatKey(primary)
	return fmt.Sprintf("%s%.100s", x.table.name, fields)
}
