package statedb

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// modelled applies each step to a database and to a map. Its commits are held up until a step lets them pass, so a read
// that waited for one would never return.
type modelled struct {
	*fixture

	random *rand.Rand
	model  map[string]string
	held   chan struct{} // nil unless a commit is held up

	snapshot   []byte
	inSnapshot map[string]string
}

func (m *modelled) key() string { return job(0, m.random.IntN(100)) }

func (m *modelled) write() {
	key := m.key()
	require.Equal(m.t, m.model[key], string(m.get(key)), key)
	if m.random.IntN(3) > 0 {
		m.put(key, nil)
		delete(m.model, key)
		return
	}
	m.model[key] = fmt.Sprint(m.random.Int())
	m.put(key, []byte(m.model[key]))
}

// writeAndUndo must leave no trace.
func (m *modelled) writeAndUndo() {
	mark, before := m.Mark(), maps.Clone(m.model)
	for range 20 {
		m.write()
	}
	m.UndoTo(mark)
	m.model = before
}

// letPass has the commit reach Pebble, without telling the database.
func (m *modelled) letPass() {
	if m.held != nil {
		close(m.held)
		m.held = nil
		<-m.writing.done
	}
}

func (m *modelled) endBlock() {
	m.letPass()
	require.NoError(m.t, m.EndBlock(m.seq+1, nil, false))
}

func (m *modelled) holdCommit() {
	m.endBlock()
	held := make(chan struct{})
	m.Attach(func(message.Seq) error { <-held; return nil })
	m.beginCommit()
	m.held = held
}

// scan compares each step of a range with the model, while its body writes and undoes, and the commit may end.
func (m *modelled) scan(descending bool) {
	from, to := m.key(), m.key()
	remaining := func() []string {
		return slices.DeleteFunc(slices.Collect(maps.Keys(m.model)), func(key string) bool { return key < from || key >= to })
	}
	mark, before := m.Mark(), maps.Clone(m.model)
	walk, next := m.Range, slices.Min[[]string]
	if descending {
		walk, next = m.Descend, slices.Max[[]string]
	}
	require.NoError(m.t, walk(from, to, func(key string, value []byte) bool {
		require.Equal(m.t, m.model[key], string(value), key)
		require.Equal(m.t, next(remaining()), key)
		if descending {
			to = key
		} else {
			from = successor(key)
		}
		switch n := m.random.IntN(30); {
		case n == 0:
			m.letPass()
		case n < 5:
			m.write()
		case n == 5:
			m.UndoTo(mark)
			m.model = maps.Clone(before)
		}
		return true
	}))
	require.Empty(m.t, remaining())
}

// swap restores the last snapshot, after it has taken another.
func (m *modelled) swap() {
	m.endBlock()
	write, err := m.Freeze()
	require.NoError(m.t, err)
	var taken bytes.Buffer
	require.NoError(m.t, write(&taken))
	inTaken := maps.Clone(m.model)
	if m.snapshot != nil {
		require.NoError(m.t, m.Restore(bytes.NewReader(m.snapshot)))
		m.model = m.inSnapshot
	}
	m.snapshot, m.inSnapshot = taken.Bytes(), inTaken
}

func (m *modelled) step() {
	m.filter.capacityMax = 32 // so that it is often rebuilt
	switch n := m.random.IntN(400); {
	case n == 0:
		m.letPass()
		m.restart()
	case n == 1:
		m.swap()
	case n < 20:
		m.holdCommit()
	case n < 80:
		m.scan(n%2 == 0)
	case n < 90:
		m.writeAndUndo()
	default:
		m.write()
	}
}

func TestAgreesWithAMapThroughDelayedCommits(t *testing.T) {
	for seed := range uint64(longtest.Pick(3, 100)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &modelled{fixture: newFixture(t), random: rand.New(rand.NewPCG(seed, 0)), model: map[string]string{}}
			defer m.letPass()

			for range 2000 {
				m.step()
			}

			m.endBlock()
			require.NoError(t, m.Sync())
			require.NoError(t, m.Check())
		})
	}
}
