package statedb

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// fixture is a database in memory whose errors fail the test.
type fixture struct {
	*DB

	t *testing.T
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{openAt(t, vfs.NewMem(), 0), t}
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	return f
}

func (f *fixture) put(key string, value []byte) {
	_, err := f.Put(key, value)
	require.NoError(f.t, err)
}

func (f *fixture) commitBlock() {
	require.NoError(f.t, f.EndBlock(f.seq+1, nil, false))
	require.NoError(f.t, f.Sync())
}

func (f *fixture) restart() {
	f.commitBlock()
	require.NoError(f.t, f.Close())
	f.DB = openAt(f.t, f.fs, 0)
}

// page returns the first n keys of a range.
func (f *fixture) page(from, to string, n int) (keys []string) {
	require.NoError(f.t, f.Range(from, to, func(key string, _ []byte) bool {
		keys = append(keys, key)
		return len(keys) < n
	}))
	return keys
}

// lastPage returns the last n keys of a range, in descending order.
func (f *fixture) lastPage(from, to string, n int) (keys []string) {
	require.NoError(f.t, f.Descend(from, to, func(key string, _ []byte) bool {
		keys = append(keys, key)
		return len(keys) < n
	}))
	return keys
}

func job(queue, number int) string { return fmt.Sprintf("k%04d/%06d", queue, number) }

func TestQueuesTakeConstantSteps(t *testing.T) {
	longtest.Slow(t)
	for _, test := range []struct{ queues, length, rounds int }{
		{1, 1, 2000}, {1, 2000, 2000}, {20, 3, 100}, {longtest.Pick(100, 2000), 1, 60},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			f := newFixture(t)
			for tail := range test.length + test.rounds {
				head := tail - test.length
				for q := range test.queues {
					f.put(job(q, tail), []byte("job"))
					if head >= 0 {
						require.Equal(t, []string{job(q, head)}, f.page(job(q, 0), job(q+1, 0), 1))
						f.put(job(q, head), nil)
					}
				}
				if tail%25 == 0 {
					f.commitBlock()
				}
			}
			require.LessOrEqual(t, f.steps, 5*test.queues*test.rounds)
		})
	}
}

// However ranges approach deleted keys, they pass each of them once, and then take a few steps for each entry.
func TestDeletedKeysArePassedOnce(t *testing.T) {
	longtest.Slow(t)
	const keys, live, reads = 1000, 4, 200
	places := map[string]func(*fixture){"pending": func(*fixture) {}, "committed": (*fixture).commitBlock, "restarted": (*fixture).restart}
	patterns := map[string]func(f *fixture, i int){
		"whole":         func(f *fixture, _ int) { require.Len(f.t, f.page("k", End, keys), live) },
		"rising start":  func(f *fixture, i int) { f.page(job(0, 5*i), End, 1) },
		"falling start": func(f *fixture, i int) { f.page(job(0, keys-5*i), End, 1) },
		"jumping start": func(f *fixture, i int) { f.page(job(0, 617*i%keys), End, 1) },
		"rising end":    func(f *fixture, i int) { f.page("k", job(0, 5*i), keys) },
		"undone write": func(f *fixture, i int) {
			f.put(job(0, 617*i%keys), []byte{})
			f.page("k", End, 1)
			f.UndoTo(0)
		},
		"descending whole":         func(f *fixture, _ int) { require.Len(f.t, f.lastPage("k", "l", keys), live) },
		"descending rising start":  func(f *fixture, i int) { f.lastPage("k", job(0, 5*i), 1) },
		"descending falling start": func(f *fixture, i int) { f.lastPage("k", job(0, keys-5*i), 1) },
		"descending jumping start": func(f *fixture, i int) { f.lastPage("k", job(0, 617*i%keys), 1) },
		"descending falling end":   func(f *fixture, i int) { f.lastPage(job(0, keys-5*i), "l", keys) },
		"descending undone write": func(f *fixture, i int) {
			f.put(job(0, 617*i%keys), []byte{})
			f.lastPage("k", "l", 1)
			f.UndoTo(0)
		},
	}
	for place, settle := range places {
		for pattern, read := range patterns {
			t.Run(place+"/"+pattern, func(t *testing.T) {
				f := newFixture(t)
				for i := range keys {
					f.put(job(0, i), []byte("job"))
				}
				f.restart()
				for i := range keys {
					if i%(keys/live) != 200 {
						f.put(job(0, i), nil)
					}
				}
				f.Keep()
				settle(f)

				for i := range reads {
					read(f, i)
				}

				perRead := 3 * live
				if strings.HasPrefix(pattern, "descending") { // Pebble has to step past an entry to find its newest value
					perRead *= 2
				}
				require.LessOrEqual(t, f.steps, 2*keys+reads*perRead) // Pebble has the deletion and the old value
			})
		}
	}
}

func TestGapsAreBounded(t *testing.T) {
	var s gaps
	long := strings.Repeat("x", KeyMax/2)
	s.add(gap{"k", "l" + strings.Repeat("x", gapBytesMax)})
	for i := range 3000 {
		s.split(job(0, i) + long)
		s.add(gap{job(1, i) + long, job(1, i) + long + "x"})
		s.add(gap{"a" + job(0, i) + long, "a" + job(0, i) + long + "x"})
	}
	held := 0
	for _, g := range s.byEnd.All() {
		held += g.bytes()
	}
	require.Equal(t, held, s.bytes)
	require.LessOrEqual(t, held, gapBytesMax)
	require.Greater(t, held, gapBytesMax/2)
}

// modeled applies random steps to a database and to a map.
type modeled struct {
	*fixture
	*rand.Rand

	entries, kept map[string]string
}

// key returns one of 120 keys, many of which are each other's successors.
func (m *modeled) key() string {
	return fmt.Sprint("k", m.IntN(40)) + strings.Repeat("\x00", m.IntN(3))
}

func (m *modeled) set(key string) {
	m.entries[key] = strings.Repeat("v", m.IntN(4))
	m.put(key, []byte(m.entries[key]))
}

func (m *modeled) remove(key string) {
	delete(m.entries, key)
	m.put(key, nil)
}

// lowest returns the model's first key in a range, or to.
func (m *modeled) lowest(from, to string) string {
	for key := range m.entries {
		if key >= from {
			to = min(to, key)
		}
	}
	return to
}

// walk checks a range in either direction whose body writes, and reads other ranges.
func (m *modeled) walk(from, to string) {
	more := true
	descending := m.IntN(2) == 0
	iterate := m.Range
	if descending {
		iterate = m.Descend
	}
	require.NoError(m.t, iterate(from, to, func(key string, value []byte) bool {
		require.True(m.t, from <= key && key < to)
		require.Contains(m.t, m.entries, key)
		require.Equal(m.t, m.entries[key], string(value))
		if descending {
			require.Equal(m.t, to, m.lowest(successor(key), to))
			to = key
		} else {
			require.Equal(m.t, key, m.lowest(from, to))
			from = successor(key)
		}
		switch n := m.IntN(20); {
		case n < 10:
			m.remove(key)
		case n < 12:
			m.remove(m.key())
		case n < 15:
			m.set(m.key())
		case n < 16:
			m.walk(m.key(), m.key())
		case n < 17:
			more = false
		}
		return more
	}))
	if more {
		require.Equal(m.t, to, m.lowest(from, to))
	}
}

// checkRepeated checks that the steps of a repeated range depend only on the number of its entries.
func (m *modeled) checkRepeated() {
	from := m.key()
	keys := m.page(from, End, 3)
	began := m.steps
	require.Equal(m.t, keys, m.page(from, End, 3))
	require.LessOrEqual(m.t, m.steps-began, (len(keys)+1)*gapSteps)
}

// transact makes some writes and reads, and keeps or undoes them.
func (m *modeled) transact() {
	for range m.IntN(8) {
		m.set(m.key())
	}
	for range m.IntN(4) {
		m.walk(m.key(), m.key())
	}
	m.checkRepeated()
	if m.IntN(3) == 0 {
		m.UndoTo(0)
		m.entries = m.kept
	}
	m.Keep()
	m.kept = maps.Clone(m.entries)
}

func TestRangesMatchAModel(t *testing.T) {
	longtest.Slow(t)
	snapshot := snapshotAt(t, 30)
	for seed := range longtest.Pick[uint64](10, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &modeled{newFixture(t), rand.New(rand.NewPCG(seed, 0)), map[string]string{}, map[string]string{}}
			for range 400 {
				m.transact()
				switch n := m.IntN(200); {
				case n < 1:
					m.restart()
				case n < 2:
					require.NoError(t, m.Restore(bytes.NewReader(snapshot)))
					m.entries = entriesAt(30)
					m.kept = entriesAt(30)
				case n < 5:
					require.NoError(t, m.pebble.Flush())
				case n < 30:
					m.commitBlock()
				}
			}
			m.commitBlock()
		})
	}
}
