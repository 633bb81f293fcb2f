package verdict

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/server/record"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var (
	key = message.PublicKey{1}
	op  = []byte("all operations are equal")
)

// block executes one request, with an operation for each letter of results.
func block(seq, number uint64, results string) record.Block {
	b := record.Block{Seq: seq, Chain: number}
	for i, r := range []byte(results) {
		b.Ops = append(b.Ops, record.Op{Number: number, Index: uint64(i), Client: record.Hash(key[:]), Data: record.Hash(op), Result: record.Hash([]byte{r})})
	}
	return b
}

// pieces serves a file in pieces that end within lines.
func pieces(file []byte) func(int64) ([]byte, error) {
	return func(offset int64) ([]byte, error) { return file[offset:min(int(offset)+7, len(file))], nil }
}

func TestViolations(t *testing.T) {
	type blocks = []record.Block
	failures := map[byte]error{'?': &client.UnknownOutcomeError{}, '!': client.ErrForgotten, '-': client.ErrTooLarge}
	a := block(1, 1, "a")
	for name, test := range map[string]struct {
		executed  blocks
		told      string // a result or a key of failures for each operation
		want      error
		unchecked int
	}{
		"replayed":               {blocks{a, a, block(2, 65, "ab"), a}, "aba", nil, 0},
		"fork":                   {blocks{a, block(1, 2, "a")}, "a", ErrFork, 0},
		"other results":          {blocks{block(1, 1, "ab"), block(1, 1, "ba")}, "ab", ErrResults, 0},
		"other state":            {blocks{{Seq: 1}, {Seq: 1, Before: 1}, {Seq: 1}, {Seq: 1, Before: 2}}, "", ErrState, 0},
		"state not computed":     {blocks{{Seq: 1}, {Seq: 1, Before: 1}, {Seq: 1}}, "", nil, 0},
		"lost":                   {blocks{a}, "aa", ErrLost, 0},
		"one lost, one repeated": {blocks{a, block(2, 1, "a")}, "aa", ErrTwice, 0},
		"repeated as a new one":  {blocks{a, block(2, 2, "a")}, "a", ErrTwice, 0},
		"wrong result":           {blocks{a}, "b", ErrTold, 0},
		"unknown outcomes":       {blocks{a}, "??", nil, 1},
		"unknown and repeated":   {blocks{block(1, 1, "aa")}, "?", ErrTwice, 1},
		"forgotten":              {blocks{a}, "!", nil, 1},
		"forgotten and lost":     {blocks{a}, "a!", ErrLost, 1},
		"refused but executed":   {blocks{a}, "-", ErrTwice, 0},
		"another client":         {blocks{{Seq: 1, Ops: []record.Op{{Client: 7}}}}, "", nil, 0},
		"no record":              {nil, "a", nil, 1},
		"gap":                    {blocks{block(2, 2, "a")}, "aa", nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			j := New()
			told := j.Client(key)
			for _, r := range []byte(test.told) {
				told(op, []byte{r}, failures[r])
			}
			for replica, b := range test.executed {
				if err := j.Read(replica, pieces(b.Line())); err != nil {
					require.ErrorIs(t, err, test.want)
				}
			}
			s, err := j.Check()
			require.ErrorIs(t, err, test.want)
			require.Len(t, s.Unchecked, test.unchecked)
		})
	}
}

func TestKillWithinALine(t *testing.T) {
	b := block(1, 1, "ab")
	line := b.Line()
	for cut := range len(line) - 1 {
		j := New()
		told := j.Client(key)
		require.NoError(t, j.Read(0, pieces(line[:cut])))
		require.NoError(t, j.Read(0, pieces(slices.Concat(line[:cut], line))))
		told(op, []byte("a"), nil)
		told(op, []byte("b"), nil)
		s, err := j.Check()
		require.NoError(t, err)
		require.Equal(t, Summary{Blocks: 1, Acknowledged: 2}, s)
		require.Empty(t, j.balance, "matched operations take no memory")
	}
}
