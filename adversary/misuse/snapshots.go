package misuse

import (
	"encoding/gob"
	"encoding/json"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/pbft"
)

// snapshots are applications whose snapshots or digests do not match their state.
var snapshots = []Fault{
	{Name: "omits a field from the snapshot", New: func() pbft.Application {
		t, n := table{}, 0
		return &saved{machine: machine{table: t, state: func() string { return fmt.Sprint(t, n) }, do: func(op []byte) []byte {
			n++ // fault
			return []byte(t.do(op))
		}}}
	}},
	{Name: "omits a field from the snapshot and the digest", New: func() pbft.Application {
		t, n := table{}, 0
		return &saved{machine: machine{table: t, do: func(op []byte) []byte {
			n++ // fault
			return fmt.Append(nil, t.do(op), n)
		}}}
	}},
	{Name: "returns results that depend on a cache", New: func() pbft.Application {
		t, cache := table{}, map[string]bool{}
		return &saved{machine: machine{table: t, do: func(op []byte) []byte {
			cost := 10
			if cache[string(part(op, 1))] {
				cost = 1
			}
			cache[string(part(op, 1))] = true // fault
			return fmt.Append(nil, t.do(op), " cost ", cost)
		}}}
	}},
	{Name: "omits a field from the digest", New: func() pbft.Application {
		t, reads := table{}, map[string]int{}
		s := &saved{machine: machine{table: t, do: func(op []byte) []byte {
			if string(part(op, 0)) == "get" {
				reads[string(part(op, 1))]++ // fault
			}
			return []byte(t.do(op))
		}}}
		s.save = func(w io.Writer) error { return json.NewEncoder(w).Encode([]any{t, reads}) }
		s.load = func(r io.Reader) error { return json.NewDecoder(r).Decode(&[]any{&t, &reads}) }
		return s
	}},
	{Name: "writes a snapshot in map iteration order", New: func() pbft.Application {
		s := Correct().(*saved)
		s.save = func(w io.Writer) error { return gob.NewEncoder(w).Encode(s.table) } // fault
		s.load = func(r io.Reader) error { return gob.NewDecoder(r).Decode(&s.table) }
		return s
	}},
	{Name: "merges a snapshot into its initial state", New: func() pbft.Application {
		t := table{"a": "opening"}
		return &opened{machine{table: t, do: func(op []byte) []byte { return []byte(t.do(op)) }}}
	}},
	{Name: "changes its state in Snapshot", New: func() pbft.Application {
		s, n := Correct().(*saved), 0
		do := s.do
		s.do = func(op []byte) []byte {
			n++
			return fmt.Append(do(op), n)
		}
		s.save = func(w io.Writer) error {
			n = 0 // fault: a new epoch
			return json.NewEncoder(w).Encode(s.table)
		}
		return s
	}},
	{Name: "changes its state in Digest", New: func() pbft.Application {
		t, pending := table{}, 0
		return &machine{table: t, state: func() string { pending = 0; return t.String() }, do: func(op []byte) []byte { // fault
			pending++
			return fmt.Append(nil, t.do(op), " behind ", pending)
		}}
	}},
	{Name: "does not copy its state in Freeze", New: func() pbft.Application { return &unfrozen{*Correct().(*saved)} }},
}

// unfrozen leaves all the work of Freeze to the writer.
type unfrozen struct{ saved }

func (u *unfrozen) Freeze() (func(io.Writer) error, error) {
	return u.Snapshot, nil // fault: the writer sees later blocks
}

// opened has an entry in its initial state.
type opened struct{ machine }

func (o *opened) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(o.table) }

func (o *opened) Restore(r io.Reader) error {
	return json.NewDecoder(r).Decode(&o.table) // fault: the entry reappears if it was deleted
}
