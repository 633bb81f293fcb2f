package pulls

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Answers to repeated pulls replace each other in the queue, but those to different ranges must not (spec D2).
func TestWhichAnswersAreCopies(t *testing.T) {
	from := message.Point{Seq: 1, Chain: message.Digest{1}}
	want := message.Point{Seq: 9, Chain: message.Digest{9}}
	for name, c := range map[string]struct {
		pull message.Fetch
		copy bool
	}{
		"a named point":      {message.Fetch{From: from, Want: want, Bodies: true}, true},
		"all decided blocks": {message.Fetch{From: from, Bodies: true}, true},
		"a range":            {message.Fetch{From: message.Point{Seq: 1}, Want: message.Point{Seq: 9}, Bodies: true}, false},
		"a checkpoint":       {message.Fetch{From: from}, false},
	} {
		require.Equal(t, c.copy, getsCopy(&c.pull), name)
	}
}
