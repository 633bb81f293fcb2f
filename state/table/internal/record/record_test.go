package record

import (
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// reread stores a value in an edition, and reads it in a later or the same one as the type of another value.
func reread(t *testing.T, stored, as any, from, to int) (any, *Fault) {
	in, out := reflect.New(reflect.TypeOf(stored)), reflect.New(reflect.TypeOf(as))
	in.Elem().Set(reflect.ValueOf(stored))
	value, f := must(New(in.Type().Elem())).Encode(from, in.Interface())
	require.Nil(t, f)
	f = must(New(out.Type().Elem())).Decode(to, value, out.Interface())
	return out.Elem().Interface(), f
}

func TestChangedTypeFailsOnlyForNewRecords(t *testing.T) {
	type optional struct {
		B int
		C int `json:",omitzero"`
	}
	for _, c := range [][2]any{
		{struct{ A, B int }{1, 2}, struct{ B int }{}}, {struct{ A, B int }{1, 2}, struct{ A int }{}}, {struct{ A, B int }{1, 2}, optional{}},
		{(*int)(nil), 0}, {(*int)(nil), ""}, {(*int)(nil), false}, {(*int)(nil), big.Int{}}, {(*int)(nil), struct{}{}}, {[]int(nil), [0]int{}},
		{[2]int{1, 2}, [1]int{}}, {[2]int{1, 2}, [3]int{}}, {[2]byte{1, 2}, [1]byte{}}, {[]byte{1}, [2]byte{}},
		{128, int8(0)}, {-129, int8(0)}, {256, byte(0)}, {-1, uint64(0)}, {uint64(1 << 63), int64(0)},
		{5, time.Time{}}, {"soon", time.Time{}}, {"a", []byte{}}, {new(big.Int).Lsh(big.NewInt(1), 70), []byte{}},
		{map[int]int{1: 1}, map[string]int{}}, {0, map[int]int{}},
	} {
		_, f := reread(t, c[0], c[1], 1, 1)
		require.NotNil(t, f, "%T as %T", c[0], c[1])

		before, faultBefore := reread(t, c[0], c[1], 0, 0)
		after, faultAfter := reread(t, c[0], c[1], 0, 1)
		require.Equal(t, faultBefore, faultAfter)
		require.Equal(t, before, after)
	}
}

func TestWiderTypeReads(t *testing.T) {
	for _, c := range [][2]any{
		{int8(-5), int64(-5)}, {5, big.NewInt(5)}, {"a", new("a")}, {[1]int{1}, []int{1}}, {struct{ B int }{1}, struct{ A, B, C int }{B: 1}},
	} {
		got, f := reread(t, c[0], c[1], 1, 1)
		require.Nil(t, f)
		require.Equal(t, c[1], got)
	}
}

func TestRenamedFieldFailsForAllRecords(t *testing.T) {
	stored := struct{ In []struct{ B int } }{[]struct{ B int }{{5000}}}
	for edition := range 2 {
		for _, as := range []any{struct{ In []struct{ A int } }{}, struct{ In []struct{ C int } }{}} {
			_, f := reread(t, stored, as, edition, 1)
			require.NotNil(t, f)
			require.Equal(t, "In.B", f.Field)
		}
	}
}

// An application's own MarshalCBOR may have written the fields in any order.
func TestOldRecordInAnotherOrder(t *testing.T) {
	var r struct{ A, B int }
	require.Nil(t, must(New(reflect.TypeOf(r))).Decode(1, []byte("\xa2\x61B\x02\x61A\x01"), &r))
	require.Equal(t, struct{ A, B int }{1, 2}, r)
}

func TestAdviceForOpaqueTypes(t *testing.T) {
	type date time.Time
	type amount big.Int
	for _, v := range []any{big.Rat{}, netip.Addr{}, date{}, amount{}} {
		_, err := New(reflect.TypeOf(v))
		require.ErrorContains(t, err, "use a string, an integer")
	}
}

func FuzzDecode(f *testing.F) {
	type all struct {
		A map[int8][]*big.Int
		B [2]byte
		C *time.Time
		D map[string]bool
	}
	c := must(New(reflect.TypeFor[all]()))
	value, _ := c.Encode(1, &all{A: map[int8][]*big.Int{-1: {nil, big.NewInt(7)}}, C: new(time.Time), D: map[string]bool{"a": true}})
	f.Add(value)
	f.Add(value[len(mark):])
	f.Add(append(value, 0))
	f.Add([]byte(mark + "\xa1\x61A\xa1\x00\x9b\xff\xff\xff\xff\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, value []byte) {
		if c.Decode(1, value, new(all)) == nil {
			require.NoError(t, decoder.Wellformed(value))
		}
	})
}
