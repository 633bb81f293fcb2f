package table

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// An index without Since counts as complete. If a later release has added it to a table with records, its reads would miss
// those, and it would accept their duplicates. If all replicas restart together, they would even agree on that. So each
// process looks for the entries of the table's first records, before it first uses the index.
//
// Whether a replica finds that mistake depends on when it has started, so the finding stops it and is never a result.

// sampleMax is how many records checkAge reads.
const sampleMax = 64

// checkAge stops the replica if the table has a record that is older than an index without Since.
func (x *index[R]) checkAge(v Reader) {
	store := access.Of(v)
	if !store.FirstUse(x) {
		return
	}
	store.BeginUpkeep()
	defer store.EndUpkeep()
	count := 0
	for key, value := range v.Range(x.table.at(""), x.table.at(afterTags)) {
		primary := key[len(x.table.at("")):]
		if x.lacks(v, primary, value) {
			store.Stop(fmt.Errorf("the index %s lacks records that its table has; if you have added or changed the index, "+
				"declare it under a new name with Since(%d), list it in Config.Indexes, and raise NewestVersion", x.space.name, v.Version()+1))
		}
		count++
		if count == sampleMax {
			return
		}
	}
}

// lacks reports whether a stored record wants an entry that it does not have.
func (x *index[R]) lacks(v Reader, primary string, value []byte) bool {
	var r R
	if x.parse(v, value, &r) != nil {
		return false
	}
	entry := x.tryEntry(primary, &r)
	return entry != "" && entry != unfit && ownerOf(v, entry) != primary
}
