package core_test

import (
	"cmp"
	"container/list"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// unnamed lists the fields that the fingerprint does not cover, and why.
var unnamed = map[string]string{
	"Core.cfg": "configuration", "Kernel.cfg": "configuration", "Pool.cfg": "configuration", "Puller.cfg": "configuration",
	"Kernel.members": "configuration", "Kernel.sys": "configuration", "Kernel.n": "configuration", "Kernel.epoch": "configuration",
	"Kernel.self": "configuration", "Env.Members": "configuration", "Env.Quorums": "configuration", "Env.N": "configuration",
	"Env.Self": "configuration", "Env.ID": "configuration", "Env.Epoch": "configuration", "Env.Root": "configuration",
	"Env.Interval": "configuration", "Env.Floor": "configuration", "Env.Cap": "configuration", "Table.backoffMax": "configuration",
	"Pacemaker.termConfigured": "configuration", "checkpoints.members": "configuration", "tally.needed": "configuration",
	"avoidance.listed": "configuration",

	"Table.quorumRTT": "follows from the estimates of peers",

	"Kernel.out":       "drained by the last Output",
	"Kernel.withheld":  "follows from a log that is new",
	"Kernel.busy":      "false between calls",
	"Env.Stats":        "counters, which no rule reads",
	"Pacemaker.causes": "explanations, which no rule reads",
	"Block.parent":     "named by the chain digest",
	"Block.link":       "named by the chain digest",
	"Block.header":     "named by the chain digest",
	"Notes.Work":       "follows from the payload",
	"Pool.groups":      "follows from the clients",
	"Pool.sources":     "follows from the clients",
	"Pool.learned":     "saves looking again",
	"Notes.Pooled":     "saves looking again",
	"Request.digest":   "saves hashing again",
	"segment.verified": "the same answer as segment.blocks",
	"vote.sig":         "follows from what is signed and by whom",

	"Judge.system":          "configuration",
	"Meter.floor":           "configuration",
	"shortTerm.complainant": "an explanation, which no rule reads",
	"pending.earlier":       "follows from the links in the other direction",
	"arrivals.last":         "follows from the links in the other direction",

	"Pool.earlyCensus":    "saves counting again",
	"Pool.deferredCensus": "saves counting again",
}

// isLink reports whether a field belongs to pool.fromClients. No walk follows those, because they form cycles.
func isLink(path string) bool {
	return slices.Contains([]string{"pending.earlier", "pending.later", "arrivals.first", "arrivals.last"}, path)
}

// isWiring reports whether a field points to another part, which a walk reaches from the Core. TestCloneIsDeep checks those.
func isWiring(path string) bool {
	return slices.Contains([]string{
		"Core.previous", "Kernel.policy", "Env.Handles", "Table.Env", "Puller.Env", "Puller.peers", "Pool.Env", "Pool.peers",
		"Pacemaker.Env", "Pacemaker.peers", "Pacemaker.pool",
	}, path)
}

// Two cores that differ in any one field have different fingerprints. The test alters each field in turn by reflection,
// so it fails for a new field that AppendState omits, unless the field is listed in unnamed.
func TestFingerprintCoversEveryField(t *testing.T) {
	seen, noticed := map[string]int{}, map[string]bool{}
	stride := longtest.Pick(20, 1)
	settled := func(path string) bool {
		if _, listed := unnamed[path]; listed && seen[path] >= longtest.Pick(3, 100) {
			return true
		}
		return noticed[path] || seen[path] >= 100
	}
	for seed := range uint64(16) {
		step := 0
		busy(t, seed, 400, func(c *chaos) {
			step++
			if step%stride != 0 {
				return
			}
			for k := 0; ; {
				d := c.h.core.Clone()
				lengthen(field(d, "pool"))
				extend(field(d, "kernel", "outbox", "computed"))
				hold(d)
				was := d.Fingerprint()
				a := alterer{left: k, skip: settled}
				a.walk("Core", reflect.ValueOf(d).Elem())
				if a.path == "" {
					return
				}
				seen[a.path]++
				if noticed[a.path] = was != fingerprint(d); !noticed[a.path] {
					k++
				}
			}
		})
	}
	for path := range seen {
		_, listed := unnamed[path]
		require.Equal(t, !listed, noticed[path], path)
	}
	for _, path := range leaves("Core", reflect.TypeFor[core.Core]()) {
		require.Positive(t, seen[path], "%s was never altered: nothing is proved of it", path)
	}
	for path := range unnamed {
		require.Positive(t, seen[path], "%s is no field any more", path)
	}
}

// leaves returns the paths of all leaf fields of a type.
func leaves(path string, t reflect.Type) []string {
	if isWiring(path) {
		return nil
	}
	if _, listed := unnamed[path]; listed || isLink(path) {
		return []string{path}
	}
	switch t.Kind() {
	case reflect.Struct:
		if t == reflect.TypeFor[clock.Instant]() {
			break
		}
		var out []string
		for field := range t.Fields() {
			out = append(out, leaves(t.Name()+"."+field.Name, field.Type)...)
		}
		return out
	case reflect.Pointer:
		if e := t.Elem(); ours(e) && !frozen(e) {
			return leaves(e.Name(), e)
		}
	case reflect.Slice, reflect.Array, reflect.Map:
		if t.Elem().Kind() != reflect.Uint8 {
			return leaves(path, t.Elem())
		}
	}
	return []string{path}
}

// The same state at a later time has the same fingerprint.
func TestFingerprintForgetsTheHour(t *testing.T) {
	busy(t, 1, 200, func(c *chaos) {
		d := c.h.core.Clone()
		later(reflect.ValueOf(d).Elem())
		require.Equal(t, c.h.core.Fingerprint(), d.Fingerprint())
	})
}

// later moves every instant in v.
func later(v reflect.Value) {
	switch v = reach(v); {
	case v.Type() == reflect.TypeFor[clock.Instant]():
		v.Set(reflect.ValueOf(v.Interface().(clock.Instant).Add(3600 * clock.Second)))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if path := v.Type().Name() + "." + v.Type().Field(i).Name; !isLink(path) && !isWiring(path) {
				later(v.Field(i))
			}
		}
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		for i := range v.Len() {
			later(v.Index(i))
		}
	case v.Kind() == reflect.Map:
		for _, k := range v.MapKeys() {
			later(v.MapIndex(k))
		}
	case v.Kind() == reflect.Pointer && ours(v.Type().Elem()) && !v.IsNil() && !frozen(v.Type().Elem()):
		later(v.Elem())
	}
}

// fingerprint returns the fingerprint, or zero if the altered state makes it panic, which also counts as a difference.
func fingerprint(c *core.Core) (d message.Digest) {
	defer func() { _ = recover() }()
	return c.Fingerprint()
}

// alterer changes one field of a core.
type alterer struct {
	skip func(path string) bool // fields that need no further test
	left int                    // fields to pass over before the change
	path string                 // of the one that was changed
}

func (a *alterer) place(path string, change func()) {
	if a.skip(path) {
		return
	}
	if a.left == 0 {
		a.path = path
		change()
	}
	a.left--
}

func (a *alterer) walk(path string, v reflect.Value) {
	if isWiring(path) {
		return
	}
	if isLink(path) {
		if !v.IsNil() {
			a.place(path, reach(v).SetZero)
		}
		return
	}
	if why, listed := unnamed[path]; listed {
		a.place(path, func() {
			if why != "configuration" {
				scribble(v)
			}
		})
		return
	}
	v = reach(v)
	switch x := v.Interface().(type) {
	case clock.Instant:
		a.place(path, func() { v.Set(reflect.ValueOf(clock.At(x.Nanos() + 7))) })
		return
	case *quorum.Votes:
		a.place(path, func() { x.Set(0, x.Value(0)+1) })
		return
	case *session.Table:
		a.place(path, func() { x.Apply(1<<40, 0, &message.Request{Type: message.RequestOpen, Number: 1 << 60}) })
		return
	case *list.List:
		if x.Len() > 0 {
			a.place(path, func() { x.Remove(x.Front()) })
		}
		return
	}
	a.kind(path, v)
}

func (a *alterer) kind(path string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			a.walk(v.Type().Name()+"."+v.Type().Field(i).Name, v.Field(i))
		}
	case reflect.Pointer:
		if e := v.Type().Elem(); ours(e) && !frozen(e) {
			a.walk(e.Name(), v.Elem())
			return
		}
		a.place(path, func() { v.Set(other(v)) })
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			a.place(path, func() { v.SetBytes(append([]byte{1}, v.Bytes()...)) })
			return
		}
		if v.Len() > 0 {
			a.place(path, func() { v.SetLen(v.Len() - 1) })
		}
		for i := range min(v.Len(), 2) {
			a.walk(path, v.Index(i))
		}
	case reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			a.place(path, func() { v.Index(5).SetUint(v.Index(5).Uint() ^ 1) })
			return
		}
		for i := range min(v.Len(), 2) {
			a.walk(path, v.Index(i))
		}
	case reflect.Map:
		a.entries(path, v)
	case reflect.Interface:
		a.place(path, func() {
			if v.IsNil() {
				v.Set(reflect.ValueOf(errors.New("stopped")))
			} else {
				v.SetZero()
			}
		})
	case reflect.Bool:
		a.place(path, func() { v.SetBool(!v.Bool()) })
	case reflect.Int, reflect.Int64:
		a.place(path, func() { v.SetInt(v.Int() + 1) })
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		a.place(path, func() { v.SetUint(v.Uint() + 1) })
	default:
		panic(path + ": a kind that the test does not know: " + v.Kind().String())
	}
}

// entries removes one entry of a map, or alters another.
func (a *alterer) entries(path string, v reflect.Value) {
	keys := v.MapKeys()
	if len(keys) == 0 {
		return
	}
	slices.SortFunc(keys, func(a, b reflect.Value) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	a.place(path, func() { v.SetMapIndex(keys[0], reflect.Value{}) })
	last := v.MapIndex(keys[len(keys)-1])
	switch last.Kind() {
	case reflect.Array:
		a.place(path, func() { v.SetMapIndex(keys[len(keys)-1], reflect.Zero(last.Type())) })
	case reflect.Slice:
		a.walk(path, last.Index(0))
	case reflect.Struct:
		altered := reflect.New(last.Type()).Elem()
		altered.Set(last)
		a.walk(path, altered)
		if !reflect.DeepEqual(altered.Interface(), last.Interface()) {
			v.SetMapIndex(keys[len(keys)-1], altered)
		}
	case reflect.Pointer:
		if last.IsNil() {
			return // there is nothing in it
		}
		if !frozen(last.Type().Elem()) {
			a.walk(path, last)
			return
		}
		a.place(path, func() { v.SetMapIndex(keys[len(keys)-1], other(last)) })
	}
}

// scribble changes something in v.
func scribble(v reflect.Value) {
	v = reach(v)
	switch v.Kind() {
	case reflect.Struct, reflect.Array:
		if v.Type() == reflect.TypeFor[clock.Instant]() {
			v.Set(reflect.ValueOf(clock.At(12345)))
		} else if v.Type() == reflect.TypeFor[message.Verified]() {
			scribble(v.FieldByName("from"))
		} else if v.Kind() == reflect.Struct {
			scribble(v.Field(0))
		} else {
			scribble(v.Index(0))
		}
	case reflect.Slice:
		if v.Len() > 0 {
			v.Set(reflect.Append(v, v.Index(0)))
		}
	default:
		one := alterer{skip: func(string) bool { return false }}
		one.kind("", v)
	}
}

// other returns nil for a non-nil pointer, and a new value for a nil one.
func other(v reflect.Value) reflect.Value {
	if v.IsNil() {
		return reflect.New(v.Type().Elem())
	}
	return reflect.Zero(v.Type())
}

// reach lets v be read and changed although its field is not exported.
func reach(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem()
	}
	return v
}
