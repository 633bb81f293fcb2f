package core_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// busy runs a core among faulty peers and calls look after each step. Over enough steps, every field of the core gets a
// value.
func busy(t *testing.T, seed uint64, steps int, look func(*chaos)) {
	rnd := rand.New(rand.NewPCG(seed, 5))
	c := newChaos(func(n uint64) uint64 { return rnd.Uint64N(n) })
	for range steps {
		require.NoError(t, c.step())
		if c.h.core != nil {
			look(c)
		}
	}
}

// A clone is equal in every field and shares no mutable memory. The test uses reflection, so it fails for a new field
// that Clone omits.
func TestCloneIsDeep(t *testing.T) {
	w := walker{t: t, filled: map[string]bool{}, fields: map[string]bool{}}
	for seed := range uint64(6) {
		step := 0
		busy(t, seed, 1000, func(c *chaos) {
			step++
			if step%longtest.Pick(48, 8) != 0 {
				return
			}
			full := c.h.core.Clone()
			require.Equal(t, c.h.core.Fingerprint(), full.Fingerprint())
			lengthen(field(full, "kernel", "out"))
			record := field(full, "kernel", "out", "Persist")
			record.Index(record.Len() - 1).FieldByName("Forgotten").Set(reflect.ValueOf(&core.ForgottenError{}))
			record.Index(record.Len() - 1).FieldByName("Forked").Set(reflect.ValueOf(&core.ForkedError{}))
			lengthen(field(full, "pool"))
			lengthen(field(full, "pool", "complaint"))
			for _, name := range []string{"checkpoints", "computed"} {
				extend(field(full, "kernel", "outbox", name))
			}
			hold(full)
			d := full.Clone()
			w.copies = map[uintptr]uintptr{}
			w.compare("Core", reflect.ValueOf(full), reflect.ValueOf(d))
		})
	}
	for f := range w.fields {
		require.True(t, w.filled[f], "%s was nil or empty all the time: nothing is proved of it", f)
	}
}

// field returns a field of a core or of its parts, for changing it.
func field(c *core.Core, path ...string) reflect.Value {
	v := reflect.ValueOf(c).Elem()
	for _, name := range path {
		v = reflect.Indirect(reach(v.FieldByName(name)))
	}
	return v
}

// ours reports whether a type belongs to package core or to one of its parts.
func ours(t reflect.Type) bool {
	return strings.HasPrefix(t.PkgPath(), reflect.TypeFor[core.Core]().PkgPath())
}

// lengthen appends an element to every slice of a struct, because random runs rarely fill some of them.
func lengthen(v reflect.Value) {
	for _, field := range v.Fields() {
		if field.Kind() == reflect.Slice {
			extend(field)
		}
	}
}

func extend(v reflect.Value) {
	f := reach(v)
	f.Set(reflect.Append(f, reflect.Zero(f.Type().Elem())))
}

// hold gives a core a prefetched segment, which random runs never produce.
func hold(c *core.Core) {
	held := field(c, "pulls", "prefetch", "segments")
	x := reflect.New(held.Type().Elem()).Elem()
	reach(x.FieldByName("blocks")).Set(reflect.ValueOf(&message.Blocks{}))
	held.Set(reflect.Append(held, x))
	c.Avoid([]message.ReplicaID{1})
}

// A run in which the core is replaced by its clone after every step behaves like the original run.
func TestCloneGoesOn(t *testing.T) {
	for seed := range longtest.Pick[uint64](1, 4) {
		var trace []message.Digest
		busy(t, seed, 300, func(c *chaos) { trace = append(trace, c.h.core.Fingerprint()) })
		busy(t, seed, 300, func(c *chaos) {
			old := c.h.core
			c.h.core = old.Clone()
			require.Equal(t, trace[0], old.Fingerprint())
			trace = trace[1:]
		})
	}
}

// A clone does not change when the original continues to run.
func TestCloneStays(t *testing.T) {
	type pair struct {
		clone *core.Core
		was   []byte
	}
	for seed := range longtest.Pick[uint64](1, 3) {
		var kept []pair
		busy(t, seed, 300, func(c *chaos) {
			d := c.h.core.Clone()
			kept = append(kept, pair{d, d.AppendState(nil, core.AspectAll)})
		})
		for _, p := range kept {
			require.Equal(t, p.was, p.clone.AppendState(nil, core.AspectAll))
		}
	}
}

// walker compares two values field by field.
type walker struct {
	t      *testing.T
	fields map[string]bool     // fields that refer to mutable memory
	filled map[string]bool     // those of them that were seen non-empty
	copies map[uintptr]uintptr // the parts that have been compared, which point to each other
}

func (w *walker) require(ok bool, path, what string) {
	if !ok {
		w.t.Fatalf("%s %s", path, what)
	}
}

// note records a field that must not be shared, and whether it was ever non-empty.
func (w *walker) note(path string, filled bool) {
	w.fields[path] = true
	w.filled[path] = w.filled[path] || filled
}

// frozen reports whether values of a type are immutable, and so may be shared.
func frozen(t reflect.Type) bool {
	return t.PkgPath() == reflect.TypeFor[message.Prepare]().PkgPath() || t == reflect.TypeFor[quorum.System]() || t == reflect.TypeFor[core.HardState]() ||
		t == reflect.TypeFor[core.ForgottenError]() || t == reflect.TypeFor[core.ForkedError]() ||
		t.String() == "session.cluster" || t.String() == "pool.census"
}

// compare requires a and b to be equal and, frozen things apart, not to share memory.
func (w *walker) compare(path string, a, b reflect.Value) {
	switch a.Kind() {
	case reflect.Pointer:
		if isLink(path) { // the fingerprints show that the lists are equal
			w.require(a.IsNil() == b.IsNil() && (a.IsNil() || a.Pointer() != b.Pointer()), path, "differs or is shared")
			return
		}
		w.pointer(path, a, b)
	case reflect.Interface:
		if path == "Kernel.policy" {
			w.pointer(path, a.Elem(), b.Elem())
			return
		}
		w.require(a.Equal(b), path, "differs")
	case reflect.Struct:
		for i := range a.NumField() {
			w.compare(a.Type().Name()+"."+a.Type().Field(i).Name, a.Field(i), b.Field(i))
		}
	case reflect.Slice:
		w.require(a.Len() == b.Len(), path, "has another length")
		if a.Type().Elem().Kind() == reflect.Uint8 {
			w.require(bytes.Equal(a.Bytes(), b.Bytes()), path, "differs")
			return
		}
		w.note(path, a.Len() > 0)
		w.require(a.Cap() == 0 || a.Pointer() != b.Pointer(), path, "is shared")
		for i := range a.Len() {
			w.compare(path, a.Index(i), b.Index(i))
		}
	case reflect.Map:
		w.note(path, a.Len() > 0)
		w.require(a.Len() == b.Len(), path, "has another length")
		w.require(a.IsNil() && b.IsNil() || a.Pointer() != b.Pointer(), path, "is shared")
		for _, k := range a.MapKeys() {
			w.require(b.MapIndex(k).IsValid(), path, "lacks a key")
			w.compare(path, a.MapIndex(k), b.MapIndex(k))
		}
	case reflect.Array:
		for i := range a.Len() {
			w.compare(path, a.Index(i), b.Index(i))
		}
	default:
		w.require(a.Equal(b), path, "differs")
	}
}

// pointer compares the targets of two pointers: field by field for types of the core, and as a whole for other mutable
// types.
func (w *walker) pointer(path string, a, b reflect.Value) {
	if frozen(a.Type().Elem()) {
		w.require(a.Pointer() == b.Pointer(), path, "differs")
		return
	}
	w.note(path, !a.IsNil() || path == "Core.previous") // that is set only within Next
	if a.IsNil() || b.IsNil() {
		w.require(a.IsNil() && b.IsNil(), path, "is nil in one")
		return
	}
	w.require(a.Pointer() != b.Pointer(), path, "is shared")
	switch copied, seen := w.copies[a.Pointer()]; {
	case seen:
		w.require(copied == b.Pointer(), path, "points to another copy")
	case ours(a.Type().Elem()):
		w.copies[a.Pointer()] = b.Pointer()
		w.compare(a.Type().Elem().Name(), a.Elem(), b.Elem())
	case a.Type() == reflect.TypeFor[*session.Table]():
		x, y := reach(a).Interface().(*session.Table), reach(b).Interface().(*session.Table)
		w.require(bytes.Equal(x.AppendSnapshot(nil), y.AppendSnapshot(nil)), path, "differs")
	default:
		w.require(reflect.DeepEqual(reach(a).Interface(), reach(b).Interface()), path, "differs")
	}
}
