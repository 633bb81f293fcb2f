package reads

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Only data that replicas cannot send as an answer needs the equivalent operation (spec Q3).
func TestNeedsOperation(t *testing.T) {
	require.True(t, NeedsOperation(Unsupported(nil)))
	require.True(t, NeedsOperation(Encode(make([]byte, AnswerMax+1), nil)))
	require.False(t, NeedsOperation(Encode([]byte("data"), nil)))
	require.False(t, NeedsOperation(Encode(nil, errors.New("failed"))))
	require.False(t, NeedsOperation(nil))
}

// A replica always answers the first query of a read, and the others while it has space and time (spec Q4).
func TestEvaluate(t *testing.T) {
	for name, tc := range map[string]struct {
		size    int
		hasTime bool
		want    int
	}{
		"short":   {1, true, 3},
		"long":    {frameBytes / 2, true, 2},
		"no time": {1, false, 1},
	} {
		answer := func([]byte) []byte { return make([]byte, tc.size) }

		list := Evaluate(make([][]byte, 3), answer, func() bool { return tc.hasTime })

		require.Len(t, list, tc.want, name)
	}
}

// Only a complete encoding in an answer that is no refusal states a generation (spec W6).
func TestGenerationOf(t *testing.T) {
	want := Generation{Again: 5, Legacy: true}
	encoded := want.Encode()
	silent := []*message.Events{nil, {Refusal: message.WatchDenied, Reason: encoded}}
	for n := range encoded {
		silent = append(silent, &message.Events{Reason: encoded[:n:n]})
	}

	for _, m := range silent {
		_, stated := GenerationOf(m)
		require.False(t, stated, "%+v", m)
	}
	got, stated := GenerationOf(&message.Events{Reason: encoded})
	require.True(t, stated)
	require.Equal(t, want, got)
}

// A client without time gets not even its first ordered query answered, because it could send many requests (spec Q4).
func TestOrderedQueriesNeedTime(t *testing.T) {
	result := EvaluateOrdered(make([][]byte, 2), Unsupported, func() bool { return false })

	require.Equal(t, message.AppendParts(nil, make([][]byte, 2)), result)
}
