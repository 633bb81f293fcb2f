package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAnUnacknowledgedWriteMayBeLost(t *testing.T) {
	m := newModel(1)
	old := newEntry(0, 0)

	op, err := m.write(rand.IntN)
	require.NoError(t, err)
	require.NoError(t, m.check(0, old.value()))
	require.NoError(t, m.check(0, entry(op).value()))
	_, err = m.write(rand.IntN)
	require.Error(t, err, "the only key has a write in flight")

	m.acknowledge(op)
	require.NoError(t, m.check(0, entry(op).value()))
	require.Error(t, m.check(0, newEntry(0, 2).value()), "nobody has sent that")

	m.observe(old.key(), old.value())
	m.observe(old.key(), entry(op).value())
	require.ErrorContains(t, m.wrongRead(), "last acknowledged write")
}

func TestVerifyReachesTheLastKey(t *testing.T) {
	m := newModel(pageKeys + 1)
	stored := make([]entry, pageKeys+1)
	scan := func(_ context.Context, from, to string) ([]byte, error) {
		return slices.Concat(stored[indexOf([]byte(from)):indexOf([]byte(to))]...), nil
	}
	require.NoError(t, m.fill(func(page []entry) error {
		copy(stored[indexOf(page[0].key()):], page)
		return nil
	}))
	require.NoError(t, m.verify(t.Context(), scan))

	for message, last := range map[string]entry{
		"hold 0 bytes":            nil,
		"is missing":              newEntry(0, 0),
		"does not have the value": newEntry(pageKeys, 1),
	} {
		stored[pageKeys] = last
		require.ErrorContains(t, m.verify(t.Context(), scan), message)
	}
}

func TestFillDoesNotHideALostInsert(t *testing.T) {
	m := newModel(2)
	next := m.inserts()
	acknowledged, err := next(t.Context())
	require.NoError(t, err)
	failed, err := next(t.Context())
	require.NoError(t, err)
	m.acknowledge(acknowledged)
	var filled []entry

	err = m.fill(func(page []entry) error {
		filled = page
		return nil
	})

	require.NoError(t, err)
	require.Equal(t, []entry{newEntry(indexOf(entry(failed).key()), 0)}, filled)
}

// Of 10,000 keys, the most frequent hundred get half of the choices, and lie far apart.
func TestZipfIsSkewed(t *testing.T) {
	const keys, draws = 10_000, 100_000
	counts := make([]int, keys)
	for range draws {
		counts[zipf(keys)]++
	}

	hottest := 0
	for _, count := range slices.Sorted(slices.Values(counts))[keys-100:] {
		hottest += count
	}
	require.InDelta(t, draws/2, hottest, draws/20)
	first := slices.Index(counts, slices.Max(counts))
	require.Less(t, counts[first+1], counts[first]/10)
}
