package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/emu"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// decidedWithColluders returns replica 2 after it has decided a block with members 0 and 1.
func decidedWithColluders(t *testing.T) (*emu.Driver, *emu.Block) {
	d := emu.New(t, emu.Config{Self: 2})
	v := d.View(0)
	b := v.Block(d.Root(), "a")
	v.Propose(b)
	v.Prepare(b.Point, 0, 1)
	v.Commit(b.Point, 0, 1)
	d.RequireDecided(b.Point)
	return d, b
}

// A replica logs a fork with both certificates, and does not start again (spec V4).
func TestForkIsRemembered(t *testing.T) {
	for name, conflict := range map[string]func(*emu.Driver) message.Message{
		"another decision": func(d *emu.Driver) message.Message {
			return d.View(0).CommitCert(d.View(0).Block(d.Root(), "b").Point, 0, 1, 3)
		},
		"a base below the decision": func(d *emu.Driver) message.Message { return d.View(1).NewViewOf(nil, 0, 1, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			d, decided := decidedWithColluders(t)

			require.NoError(t, d.Deliver(1, conflict(d)))
			d.RequireStopped(new(*core.ForkedError))
			_, err := core.New(core.Config{Self: 2, Members: d.Members(), Root: d.Root()}, core.Assemble(d.Disk(), d.Root()))

			var forked *core.ForkedError
			require.ErrorAs(t, err, &forked)
			require.Equal(t, decided.Point, forked.Commit.Point())
			require.Len(t, forked.Messages(), 2)
		})
	}
}

// A peer on another chain gets the blocks and their certificate, so that it notices the fork (spec V4).
func TestPeerOnAnotherChainIsAnswered(t *testing.T) {
	d, first := decidedWithColluders(t)
	v := d.View(0)
	second := v.Block(first.Point, "b")
	v.Propose(second)
	v.Prepare(second.Point, 0, 1)
	v.Commit(second.Point, 0, 1)
	d.Clear()

	require.NoError(t, d.Deliver(3, &message.Fetch{From: v.Block(d.Root(), "c").Point, Bodies: true}))

	answer := d.Require(message.KindBlocks).Msg.(*message.Blocks)
	require.Equal(t, first.Point, answer.From)
	require.Equal(t, second.Point, answer.Commit.Point())
}
