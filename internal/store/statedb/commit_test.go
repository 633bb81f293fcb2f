package statedb

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Blocks are executed while a commit is held up, and see its writes although neither the cache nor Pebble has them.
func TestExecutionOverlapsACommit(t *testing.T) {
	f, held := newFixture(t), make(chan struct{})
	f.put("deleted", []byte("old"))
	f.commitBlock()
	f.Attach(func(message.Seq) error { <-held; return nil })
	f.put("deleted", nil)
	f.put("added", []byte("new"))

	require.NoError(t, f.EndBlock(f.seq+1, make([]byte, commitBytes), false))

	require.Nil(t, f.get("deleted"))
	require.Equal(t, "new", string(f.get("added")))
	f.put("added", []byte("newer"))
	require.NoError(t, f.EndBlock(f.seq+1, []byte("meta"), false))
	close(held)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Check())
}

// The parts that several goroutines hash add up to the hash of the stored entries.
func TestParallelHashMatchesTheEntries(t *testing.T) {
	f, random := cachingFixture(t), rand.New(rand.NewPCG(1, 0))
	for range 4 {
		for range 5 * hashedMin {
			value := fmt.Append(nil, random.Int())
			if random.IntN(4) == 0 {
				value = nil
			}
			f.put(fmt.Sprint(random.IntN(10*hashedMin)), value)
		}
		f.commitBlock()

		require.NoError(t, f.Check())
	}
}

// A queue's keys never reach Pebble unless they exist at a commit, which is delayed for them but not for inserts.
func TestShortLivedKeysAreNotCommitted(t *testing.T) {
	value := make([]byte, 64<<10)
	perCommit := commitBytes / len(value)
	for name, test := range map[string]struct {
		lifetime  int // in blocks; 0 if nothing is deleted
		committed bool
	}{
		"inserts":                         {0, true},
		"a queue within the delayed size": {perCommit * 3 / 2, false},
		"a longer queue":                  {perCommit * 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.delayedBytes = 2 * commitBytes

			for i := range max(3*test.lifetime, perCommit) {
				f.put(job(0, i), value)
				if test.lifetime > 0 {
					f.put(job(0, i-test.lifetime), nil)
				}
				require.NoError(t, f.EndBlock(f.seq+1, nil, false))
			}

			require.Equal(t, test.committed, f.writing != nil)
		})
	}
}

// Writes change their entries in place, except those that an image has.
func TestWritesLeaveImagesAlone(t *testing.T) {
	f := &fixture{openMemory(), t}
	f.put("k", []byte("first"))
	first := f.Image()
	require.Equal(t, "first", string(f.get("k")))

	f.put("k", []byte("second"))
	second := f.Image()
	f.Load(first, 0)
	f.put("k", []byte("third"))

	require.Equal(t, "first", string(first.Get("k")))
	require.Equal(t, "second", string(second.Get("k")))
}
