package table

import (
	"hash/crc32"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// unfitMax bounds the memory of a survey, which ends once it has found that many records.
const unfitMax = 1000

// Survey implements access.Index. The replica waits meanwhile, so a survey ends when it has read as much as a migration may.
func (x *index[R]) Survey(view any) (found access.Survey) {
	v := view.(Reader)
	access.Of(v).BeginUpkeep()
	defer access.Of(v).EndUpkeep()
	first := x.table.at("")
	bytes := 0
	for key, value := range v.Range(first, x.table.at(afterTags)) {
		if found.Read == state.ReadEntriesMax || bytes >= state.ReadBytesMax || len(found.Unfit) == unfitMax {
			return found
		}
		found.Read++
		bytes += len(key) + len(value)
		if r, isUnfit := x.inspect(v, key[len(first):], value); isUnfit {
			found.Unfit = append(found.Unfit, r)
		}
	}
	found.Whole = true
	return found
}

// Anchor implements access.Index.
func (x *index[R]) Anchor(view any, r *access.Unfit) {
	value := view.(Reader).Get(x.table.at(r.Primary))
	r.Checksum, r.Absent = crc32.ChecksumIEEE(value), value == nil
}

// Recheck implements access.Index. It is called after each block, and any user may have stored the record. So it decodes
// only a value that has changed.
func (x *index[R]) Recheck(view any, r *access.Unfit) (isUnfit bool) {
	v := view.(Reader)
	value := v.Get(x.table.at(r.Primary))
	switch {
	case value == nil:
		return r.Absent
	case !r.Absent && crc32.ChecksumIEEE(value) == r.Checksum:
		return true
	}
	*r, isUnfit = x.inspect(v, r.Primary, value)
	return isUnfit
}

// inspect describes a stored record if it is unfit.
func (x *index[R]) inspect(v Reader, primary string, value []byte) (_ access.Unfit, isUnfit bool) {
	var r R
	var reason string
	switch {
	case x.parse(v, value, &r) != nil:
		reason = mismatchesType
	case x.tryEntry(primary, &r) == unfit:
		reason = lacksKey
	default:
		return access.Unfit{}, false
	}
	return access.Unfit{Primary: primary, Checksum: crc32.ChecksumIEEE(value), Text: x.recordName(primary) + " " + reason}, true
}
