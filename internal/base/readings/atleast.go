package readings

import "time"

// atLeastForm is the layout of a reading of package agreed. It is text, so that it is legible wherever operations are shown.
const atLeastForm = "agreed.Time is at least 2006-01-02T15:04:05.000000000Z"

// AtLeast returns the operation by which a member tells package agreed that the time is at least at.
func AtLeast(at time.Time) []byte { return Time(Nanos(at)).AppendFormat(nil, atLeastForm) }

// ParseAtLeast accepts only the exact layout. What time.Parse accepts may differ between the members' versions of Go.
func ParseAtLeast(op []byte) (ns uint64, ok bool) {
	if len(op) != len(atLeastForm) {
		return 0, false
	}
	for i, c := range op {
		if f := atLeastForm[i]; c != f && (f < '0' || f > '9' || c < '0' || c > '9') {
			return 0, false
		}
	}
	at, err := time.Parse(atLeastForm, string(op))
	return Nanos(at), err == nil
}
