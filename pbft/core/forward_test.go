package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// copies returns the messages that a replica has sent as copies.
func (h *host) copies() []core.Outgoing {
	return slices.DeleteFunc(slices.Clone(h.sent), func(o core.Outgoing) bool { return !o.Copy })
}

// A body that is pulled may only be late, so the answer is a copy (spec N9, D2).
func TestAnswersForUndecidedBlocksAreCopies(t *testing.T) {
	s := play(t, "new n=4 interval=16", "run in=1s", "mute 0->* BODY", "submit 0 a", "run in=200ms", "expect all decided=1")
	require.NotEmpty(t, s.hosts[0].copies())
	require.Len(t, s.hosts[0].copies(), len(s.hosts[0].sentKind(message.KindBlocks)))
}
