package message_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// TestBundle (spec X1): a bundle yields the operations from which it was made, without copying them.
func TestBundle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ops := drawOps(t)
		r := Request{Type: RequestBundle, Number: 1, Session: SessionID{Seq: 1}, Op: AppendBundle(nil, ops)}
		require.Len(t, r.Op, BundleSize(ops))
		got, err := ParseFlat(r.AppendFlat(nil))
		require.NoError(t, err)
		require.Equal(t, len(ops), got.Count())
		require.Equal(t, ops, slices.Collect(got.Ops()))
	})
	one := Request{Op: []byte("op")}
	require.Equal(t, 1, one.Count())
	require.Equal(t, [][]byte{[]byte("op")}, slices.Collect(one.Ops()))
	require.Zero(t, (&Request{Type: RequestOpen}).Count())
}

// TestMalformedBundle (spec N1): wrong counts and lengths are refused.
func TestMalformedBundle(t *testing.T) {
	good := AppendBundle(nil, [][]byte{[]byte("op"), {}, []byte("three")})
	for name, op := range map[string][]byte{
		"nothing":          nil,
		"no operations":    make([]byte, 4),
		"count too small":  append([]byte{0, 0, 0, 2}, good[4:]...),
		"count too large":  append([]byte{0, 0, 0, 4}, good[4:]...),
		"count of many":    AppendBundle(nil, make([][]byte, BundleMax+1)),
		"one byte more":    append(bytes.Clone(good), 0),
		"one byte less":    good[:len(good)-1],
		"half a length":    good[:len(good)-7],
		"length beyond it": append([]byte{0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff}, good[8:]...),
	} {
		r := Request{Type: RequestBundle, Number: 1, Session: SessionID{Seq: 1}, Op: op}
		_, err := ParseFlat(r.AppendFlat(nil))
		require.ErrorIs(t, err, ErrBatch, name)
	}
	for name, r := range map[string]Request{
		"no session": {Type: RequestBundle, Number: 1, Op: good},
		"no number":  {Type: RequestBundle, Session: SessionID{Seq: 1}, Op: good},
	} {
		_, err := ParseFlat(r.AppendFlat(nil))
		require.ErrorIs(t, err, ErrBatch, name)
	}
	most := Request{Type: RequestBundle, Number: 1, Session: SessionID{Seq: 1}, Op: AppendBundle(nil, make([][]byte, BundleMax))}
	_, err := ParseFlat(most.AppendFlat(nil))
	require.NoError(t, err)
}

// TestParts (spec X1): every result is returned once and in order, and only a part with a single result may be long.
func TestParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sizes := rapid.SliceOfN(rapid.SampledFrom([]int{0, 1, 8, 1000, 40_000, 64 << 10, 100_000}), 1, 20).Draw(t, "sizes")
		results := make([][]byte, len(sizes))
		for i, size := range sizes {
			results[i] = bytes.Repeat([]byte{byte(i)}, size)
		}
		var got [][]byte
		for parts := AppendParts(nil, results); len(parts) > 0; {
			var part []byte
			part, parts = CutPart(parts)
			from, list, err := ParsePart(part, len(results))
			require.NoError(t, err)
			require.Len(t, got, from)
			require.True(t, len(part) <= 64<<10+8 || len(list) == 1)
			got = append(got, list...)
		}
		require.Equal(t, results, got)
	})
}

// TestPartsFrom (spec X2): a client gets the part with the operation that it asks for and all later ones, and always at
// least one.
func TestPartsFrom(t *testing.T) {
	long := make([]byte, 40_000)
	parts := AppendParts(nil, [][]byte{{}, long, {}, long, {}, {}}) // 0 to 2, 3 to 5
	_, second := CutPart(parts)
	for op, want := range [][]byte{parts, parts, parts, second, second, second, second} {
		require.Equal(t, want, PartsFrom(parts, op), op)
	}
	require.Equal(t, second, PartsFrom(parts, 255))
}

// TestMalformedPart (spec D1): malformed parts from a faulty replica are refused.
func TestMalformedPart(t *testing.T) {
	good := AppendParts(nil, [][]byte{[]byte("op"), {}, []byte("three")})
	with := func(at int, value uint32) []byte {
		b := bytes.Clone(good)
		binary.BigEndian.PutUint32(b[at:], value)
		return b
	}
	for name, part := range map[string][]byte{
		"nothing":           nil,
		"half a head":       good[:7],
		"no results":        with(4, 0)[:8],
		"too many results":  with(4, 4),
		"too few results":   with(4, 2),
		"results beyond":    with(0, 1),
		"from far away":     with(0, 1<<32-1),
		"count without end": with(4, 1<<32-1),
		"length beyond it":  with(8, 1<<32-1),
		"one byte less":     good[:len(good)-1],
		"one byte more":     append(bytes.Clone(good), 0),
	} {
		_, _, err := ParsePart(part, 3)
		require.ErrorIs(t, err, ErrPart, name)
	}
	_, _, err := ParsePart(good, 2)
	require.ErrorIs(t, err, ErrPart)
}

// Blocks contain session openings too, so a loop over the operations of all requests must work for every type.
func TestOpsOfEveryRequestType(t *testing.T) {
	for want, r := range []Request{
		{Type: RequestOpen},
		{Type: RequestOperation},
		{Type: RequestBundle, Op: AppendBundle(nil, [][]byte{nil, {1}})},
	} {
		require.Len(t, slices.Collect(r.Ops()), want)
		require.Equal(t, want, r.Count())
	}
}

// A loop over the operations of a bundle may end early.
func TestOpsStopsWhenTheLoopEnds(t *testing.T) {
	r := Request{Type: RequestBundle, Op: AppendBundle(nil, [][]byte{{1}, {2}})}
	calls := 0

	r.Ops()(func([]byte) bool {
		calls++
		return false
	})

	require.Equal(t, 1, calls)
}

// Ordered queries have the form of a bundle, and belong to a session (spec Q3, N1).
func TestFormOfOrderedQueries(t *testing.T) {
	queries := AppendBundle(nil, [][]byte{[]byte("query")})
	for name, row := range map[string]struct {
		r    Request
		want error
	}{
		"valid":      {Request{Session: SessionID{Seq: 1}, Op: queries}, nil},
		"no bundle":  {Request{Session: SessionID{Seq: 1}, Op: queries[1:]}, ErrBatch},
		"no session": {Request{Op: queries}, ErrBatch},
	} {
		row.r.Type, row.r.Number = RequestQuery, 1

		_, err := ParseFlat(row.r.AppendFlat(nil))

		require.ErrorIs(t, err, row.want, name)
	}
}
