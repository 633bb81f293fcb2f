package misuse

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Fault is an application with one fault.
type Fault struct {
	Name string // what it does wrong
	Miss string // why the adversary cannot find it; empty: it does
	New  func() pbft.Application
}

// All returns the faults in the order of the table.
func All() []Fault { return slices.Concat(memory, chance, outside, snapshots, input) }

// Operation draws what clients of these applications ask for: to put a value under one of a few keys, to get it, to
// take it away, or to list all.
func Operation(draw func(label string, n uint64) uint64) []byte {
	key := string('a' + rune(draw("key", 6)))
	switch draw("verb", 8) {
	case 0, 1, 2, 3:
		return fmt.Appendf(nil, "put %s %s", key, strings.Repeat(string('0'+rune(draw("value", 10))), 1+int(draw("length", 4))))
	case 4, 5:
		return fmt.Appendf(nil, "get %s", key)
	case 6:
		return fmt.Appendf(nil, "cut %s", key)
	}
	return []byte("list")
}

// table is what most of the applications keep.
type table map[string]string

// do executes an operation as it should be. It refuses invalid UTF-8, which snapshots in JSON would not preserve.
func (t table) do(op []byte) string {
	f := strings.Fields(string(op))
	switch {
	case !utf8.Valid(op):
	case len(f) == 3 && f[0] == "put":
		t[f[1]] = f[2]
		return "ok"
	case len(f) == 2 && f[0] == "get":
		return t[f[1]]
	case len(f) == 2 && f[0] == "cut":
		delete(t, f[1])
		return "ok"
	case len(f) == 1 && f[0] == "list":
		return t.String()
	}
	return "refused"
}

// String lists the table in the order of its keys.
func (t table) String() string {
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(t)) {
		fmt.Fprintf(&b, "%s=%s;", k, t[k])
	}
	return b.String()
}

// machine is an application made of functions. Those that are nil are as they should be, for the table.
type machine struct {
	table table
	do    func(op []byte) []byte
	state func() string // what Digest covers
}

func (m *machine) Execute(b *pbft.Block) [][]byte {
	out := make([][]byte, len(b.Ops))
	for i := range b.Ops {
		out[i] = m.do(b.Ops[i].Data)
	}
	return out
}

func (m *machine) Digest() pbft.Digest {
	if m.state == nil {
		return sha256.Sum256([]byte(m.table.String()))
	}
	return sha256.Sum256([]byte(m.state()))
}

// saved is a machine that writes snapshots.
type saved struct {
	machine
	save func(io.Writer) error
	load func(io.Reader) error
}

func (s *saved) Snapshot(w io.Writer) error {
	if s.save == nil {
		return json.NewEncoder(w).Encode(s.table)
	}
	return s.save(w)
}

func (s *saved) Restore(r io.Reader) error {
	if s.load == nil {
		return json.NewDecoder(r).Decode(&s.table)
	}
	return s.load(r)
}

// Correct is what all of them would be without their faults.
func Correct() pbft.Application {
	t := table{}
	return &saved{machine: machine{table: t, do: func(op []byte) []byte { return []byte(t.do(op)) }}}
}

// part returns a word of an operation, in the operation's own memory, or nil.
func part(op []byte, i int) []byte {
	if f := bytes.Fields(op); i < len(f) {
		return f[i]
	}
	return nil
}
