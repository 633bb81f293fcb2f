package kv

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
)

// The charges decide which operations are executed. They are those of release 0.5, and must never change (spec X14).
func TestFormatOfLevelThree(t *testing.T) {
	command := func(v Verb, args string) string {
		op, err := Append(nil, v, bytes.Fields([]byte(args))...)
		require.NoError(t, err)
		return string(op)
	}
	s, err := New(Config{})
	require.NoError(t, err)
	for _, c := range []struct {
		name, op string
		charge   int
	}{
		{"malformed", "\xff", 0},
		{"write", command(Set, "a "+strings.Repeat("v", 1000)), 0},
		{"read", command(Get, "a"), 1128},
		{"read of an absent key", command(Get, "b"), 128},
		{"write and read", command(Set, "b value") + command(Get, "b"), 261},
		{"too many reads", strings.Repeat(command(Get, "a"), 240), 256 << 10},
	} {
		// The first operation uses up the shared bytes, so the second has only its allowance of 1 MiB.
		b := &pbft.Block{Level: 3, Ops: []pbft.Op{{}, {Data: make([]byte, 16<<10-4)}}}
		b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
			if op.Data == nil {
				budget.Charge(64<<20, 0)
				return nil
			}
			s.do(pbft.Op{Data: []byte(c.op)}, budget)
			require.True(t, budget.Charge(1<<20-c.charge, 0), "%s: the charge has risen", c.name)
			require.False(t, budget.Charge(1, 0), "%s: the charge has fallen", c.name)
			return nil
		})
	}
}
