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
