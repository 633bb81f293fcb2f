// Package seats is an example of a rolling upgrade: the second release of a small booking application. Version 0 lets
// guests book seats, and version 1 adds cancellation. Its test upgrades clusters that run the first release.
package seats

import (
	"crypto/sha256"
	"encoding/json"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Count is the number of seats.
const Count = 12

// Seats is the replicated state.
type Seats struct {
	Version uint32 `json:",omitempty"` // omitted at version 0, so that digests and snapshots match the first release
	Guest   [Count]string
}

// Versions implements pbft.Versioned.
func (*Seats) Versions() (oldest, newest uint32) { return 0, 1 }

// Execute implements pbft.Application.
func (s *Seats) Execute(b *pbft.Block) [][]byte {
	s.Version = b.Version // a migration would run in the first block of a new version; this state needs none
	out := make([][]byte, len(b.Ops))
	for i := range b.Ops {
		out[i] = []byte(s.apply(string(b.Ops[i].Data)))
	}
	return out
}

// apply executes an operation, such as "book 7 ann" or, from version 1 on, "cancel 7 ann".
func (s *Seats) apply(op string) string {
	words := strings.Fields(op)
	if len(words) != 3 || !utf8.ValidString(op) { // package json would change invalid UTF-8 in a snapshot
		return "refused: malformed"
	}
	seat, err := strconv.Atoi(words[1])
	if err != nil || seat < 0 || seat >= Count {
		return "refused: no such seat"
	}
	guest := &s.Guest[seat]
	switch {
	case words[0] == "book" && *guest != "":
		return "refused: taken"
	case words[0] == "book":
		*guest = words[2]
		return "booked"
	case s.Version == 0 || words[0] != "cancel": // version 0 must keep returning the first release's result
		return "refused: malformed"
	case *guest != words[2]:
		return "refused: not yours"
	}
	*guest = ""
	return "cancelled"
}

// Digest implements pbft.Application.
func (s *Seats) Digest() pbft.Digest {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // these types always encode
	}
	return sha256.Sum256(b)
}

// Snapshot implements pbft.Snapshotter.
func (s *Seats) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(s) }

// Restore implements pbft.Snapshotter.
func (s *Seats) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(s) }
