// Package readings submits the members' clock readings for packages agreed and state, and computes the agreed time of
// package state from them (spec T7, X16). A [Teller] submits a member's readings. The rest serves package state, which
// stores an [Agreement].
package readings

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Reading is a member's report that it had executed a block when it read its clock.
type Reading struct {
	Earliest, Latest uint64 // the true time was between these, in nanoseconds since 1970
	Block            message.Seq
}

// A reading is text, so that it is legible wherever operations are shown.
const (
	prefix = "twothirds clock reading: "
	form   = prefix + "%d to %d ns, after block %d"
)

// BytesMax bounds the length of a reading.
const BytesMax = 128

// Request is the operation with which a member makes all voters read their clocks. Only a store that keeps its time fresh
// knows it (spec X19).
const Request = "twothirds clock request"

// Op returns the operation that carries the reading.
func (r Reading) Op() []byte { return fmt.Appendf(nil, form, r.Earliest, r.Latest, r.Block) }

// Parse accepts exactly what Op returns. What else package fmt accepts may differ between versions of Go.
func Parse(op []byte) (Reading, bool) {
	if len(op) > BytesMax || !bytes.HasPrefix(op, []byte(prefix)) {
		return Reading{}, false
	}
	var r Reading
	_, err := fmt.Sscanf(string(op), form, &r.Earliest, &r.Latest, &r.Block)
	return r, err == nil && bytes.Equal(op, r.Op())
}

// Reserved reports whether package agreed or package state would take a member's op for a message about the time.
func Reserved(op []byte) bool {
	_, forState := Parse(op)
	_, forAgreed := ParseAtLeast(op)
	return forState || forAgreed || string(op) == Request
}

// Latest is the last time that can be represented, in the year 2262.
const Latest = math.MaxInt64

// Nanos returns the nanoseconds from 1970 to at, clamped to the range from 0 to Latest.
func Nanos(at time.Time) uint64 {
	switch s := at.Unix(); {
	case s < 0:
		return 0
	case s >= Latest/int64(time.Second):
		return Latest
	default:
		return uint64(at.UnixNano())
	}
}

// Time is the inverse of Nanos, in UTC.
func Time(ns uint64) time.Time { return time.Unix(0, int64(min(ns, Latest))).UTC() }
