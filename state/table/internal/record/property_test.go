package record

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// These types have methods that lose information.
type (
	alwaysZero int
	rounded    uint16
	octet      uint8
)

func (alwaysZero) IsZero() bool                { return true }
func (r rounded) MarshalCBOR() ([]byte, error) { return []byte{byte(r / 4096)}, nil }
func (r *rounded) UnmarshalCBOR(b []byte) error {
	*r = rounded(b[0]) * 4096
	return nil
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func drawType(r *rand.Rand, depth int) reflect.Type {
	if depth == 0 || r.IntN(5) == 0 {
		return reflect.TypeOf(pick[any](r, "", true, int8(0), int64(0), byte(0), uint64(0), octet(0), alwaysZero(0), rounded(0),
			time.Time{}, time.Time{}, big.Int{}, big.Int{}))
	}
	switch r.IntN(7) {
	case 0:
		return reflect.PointerTo(drawType(r, depth-1))
	case 1:
		return reflect.SliceOf(drawType(r, depth-1))
	case 2:
		return reflect.ArrayOf(r.IntN(3), drawType(r, depth-1))
	case 3:
		return reflect.MapOf(reflect.TypeOf(pick[any](r, "", int64(0), octet(0))), drawType(r, depth-1))
	}
	fields := make([]reflect.StructField, r.IntN(4))
	for i := range fields {
		tag := fmt.Sprintf(`%s:"%s%d%s"`, pick(r, "json", "cbor"), pick(r, "", "", "z", strings.Repeat("a", 24)), i,
			pick(r, "", "", ",omitzero", ",omitzero", ",omitempty", ",omitempty,omitzero", ",keyasint", ",toarray"))
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: drawType(r, depth-1), Tag: reflect.StructTag(tag)}
	}
	return reflect.StructOf(fields)
}

// drawing fills values. Two drawings with one seed give equal values, but an odd one gives them another form in memory.
type drawing struct {
	*rand.Rand

	odd      bool
	refusals []error // why Encode may refuse the value
}

func (d *drawing) value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	n := pick[uint64](d.Rand, 0, 0, 0, 0, 23, 24, 255, 256, 65535, 65536, 1<<32-1, 1<<32, math.MaxInt64, 1<<63, math.MaxUint64)
	switch k := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(d.time()))
	case t == reflect.TypeFor[big.Int]():
		b := address[big.Int](v)
		if n != 0 || d.odd {
			b.SetInt64(5).Mul(big.NewInt(int64(n)), new(big.Int).SetUint64(n))
		}
	case k == reflect.String:
		v.SetString(pick(d.Rand, "", "b", "aa", "\xff\x00", strings.Repeat("ü", 150)))
	case k == reflect.Bool:
		v.SetBool(n != 0)
	case v.CanInt():
		v.SetInt(int64(n))
	case v.CanUint():
		v.SetUint(n)
	case k == reflect.Struct:
		for i := range v.NumField() {
			v.Field(i).Set(d.value(t.Field(i).Type))
		}
	case k == reflect.Array || n != 0:
		d.fill(v)
	}
	return v
}

func (d *drawing) fill(v reflect.Value) {
	t, n := v.Type(), d.IntN(4)
	switch t.Kind() {
	case reflect.Pointer:
		v.Set(d.value(t.Elem()).Addr())
		if k := t.Elem().Kind(); (k == reflect.Pointer || k == reflect.Slice || k == reflect.Map) && v.Elem().IsNil() {
			d.refusals = append(d.refusals, errPointer)
		}
		return
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range n {
			v.SetMapIndex(d.value(t.Key()), d.value(t.Elem()))
		}
		return
	case reflect.Slice:
		v.Set(reflect.MakeSlice(t, n, n))
	}
	for i := range v.Len() {
		v.Index(i).Set(d.value(t.Elem()))
	}
}

func (d *drawing) time() time.Time {
	at := pick(d.Rand, time.Time{}, time.Time{}, time.Unix(0, 0), time.Unix(1<<31, 1200), firstTime, endOfTime.Add(-1))
	if d.IntN(20) == 0 {
		at = pick(d.Rand, firstTime.Add(-1), endOfTime, time.Unix(math.MaxInt64, 0), time.Unix(math.MinInt64, 0))
		d.refusals = append(d.refusals, errTime)
	}
	zone := time.FixedZone("", pick(d.Rand, -3601, 50000))
	if d.odd {
		return at.In(zone)
	}
	return at.UTC()
}

// eachRecord draws types. Each call of draw returns a pointer to a new, equal value.
func eachRecord(t *testing.T, check func(c *Codec, draw func(odd bool) (any, []error), label string)) {
	for seed := range uint64(longtest.Pick(1000, 100_000)) {
		typ := drawType(rand.New(rand.NewPCG(seed, 0)), 3)
		c, err := New(typ)
		require.NoError(t, err)
		check(c, func(odd bool) (any, []error) {
			d := drawing{Rand: rand.New(rand.NewPCG(seed, 1)), odd: odd}
			v := d.value(typ)
			return v.Addr().Interface(), d.refusals
		}, fmt.Sprintf("seed %d: %v", seed, typ))
	}
}

func zeroLike(pointer any) any { return reflect.New(reflect.TypeOf(pointer).Elem()).Interface() }

func TestRecordComesBackOrIsRefused(t *testing.T) {
	eachRecord(t, func(c *Codec, draw func(bool) (any, []error), label string) {
		want, refusals := draw(false)
		plain, _ := draw(false)
		odd, _ := draw(true)

		value, f := c.Encode(1, plain)
		oddValue, oddFault := c.Encode(1, odd)

		require.Equal(t, f, oddFault, label)
		require.Equal(t, value, oddValue, label)
		if f != nil {
			require.Contains(t, refusals, f.Err, label)
			return
		}
		back := zeroLike(want)
		require.Nil(t, c.Decode(1, value, back), label)
		require.Equal(t, want, back, label)
		require.Equal(t, value[len(mark):], must(encoder.Marshal(Untyped(value))), "package cbor finds it deterministic; %s", label)
		for n := range min(len(value), 40) {
			require.NotNil(t, c.Decode(1, value[:n], zeroLike(want)), label)
		}
	})
}

func TestOldRecordReadsAsBefore(t *testing.T) {
	eachRecord(t, func(c *Codec, draw func(bool) (any, []error), label string) {
		r, _ := draw(true)
		value, f := c.Encode(0, r)
		if f != nil {
			return
		}
		before, after := zeroLike(r), zeroLike(r)

		require.Equal(t, c.Decode(0, value, before), c.Decode(1, value, after), label)
		require.Equal(t, before, after, label)
	})
}

// The fast path must agree with package cbor, which defines edition 0, also on damaged values and those of other types.
func TestExactRecordReadsTheSameInAllEditions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var previous []byte
	eachRecord(t, func(c *Codec, draw func(bool) (any, []error), label string) {
		r, _ := draw(true)
		marked, f := c.Encode(1, r)
		if f != nil {
			return
		}
		require.Equal(t, !c.hasMethod && !c.hasIntName, c.DecodeExact(marked, zeroLike(r)), label)
		old, _ := c.Encode(0, r)
		values := [][]byte{marked, old, previous}
		for range 8 {
			damaged := slices.Clone(marked[len(mark):])
			damaged[random.IntN(len(damaged))] ^= 1 << random.IntN(8)
			values = append(values, damaged)
		}
		previous = old

		for _, value := range values {
			fast := zeroLike(r)
			if !c.DecodeExact(value, fast) {
				require.Equal(t, zeroLike(r), fast, label)
				continue
			}
			for edition := range 2 {
				slow := zeroLike(r)
				require.Nil(t, c.Decode(edition, value, slow), "%x; %s", value, label)
				require.Equal(t, slow, fast, "%x; %s", value, label)
			}
		}
	})
}
