package statedb

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestMemoryEqualsPebble(t *testing.T) {
	var histories [2][]string
	for i, dir := range []string{t.TempDir(), InMemory} {
		d, err := Open(dir, Options{})
		require.NoError(t, err)
		random := rand.New(rand.NewPCG(1, 2))
		for block := range message.Seq(100) {
			for range 5 {
				_, err := d.Put(fmt.Sprint("k", random.IntN(30)), [][]byte{nil, nil, {}, {byte(block)}}[random.IntN(4)])
				require.NoError(t, err)
			}
			d.UndoTo(random.IntN(6))
			require.NoError(t, d.EndBlock(block+1, []byte("meta"), false))

			var seen bytes.Buffer
			write, err := d.Freeze()
			require.NoError(t, err)
			require.NoError(t, write(&seen))
			if block == 50 {
				require.NoError(t, d.Restore(bytes.NewReader(seen.Bytes())))
			}
			require.NoError(t, d.Range("k1", "k3", func(key string, value []byte) bool {
				fmt.Fprintf(&seen, "%q %q", key, value)
				return true
			}))
			histories[i] = append(histories[i], seen.String())
		}
		require.NoError(t, d.Close())
	}

	require.Equal(t, histories[0], histories[1])
}
