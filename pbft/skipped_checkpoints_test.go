package pbft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// skipCheckpoints restarts the cluster so that some links lose the votes and certificates of every second checkpoint,
// except in answers to pulls.
func (c *compacting) skipCheckpoints(loses func(from, to int) bool) {
	period := 2 * c.genesis.Interval
	ids := map[transport.Peer]int{}
	for id, key := range c.keys {
		ids[key.Public()] = id
	}
	skipped := func(frame []byte) bool {
		m, _ := wire.Decode(frame)
		switch m := m.(type) {
		case *message.Checkpoint:
			return m.Seq%period == 0
		case *message.CheckpointCert:
			return m.Seq%period == 0
		}
		return false
	}
	c.tune = func(cfg *pbft.Config) {
		c.configure(cfg)
		connect, self := cfg.Connect, int(cfg.Self)
		cfg.Connect = func(handle transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return connect(func(from transport.Peer, frame []byte) {
				if !loses(ids[from], self) || !skipped(frame) {
					handle(from, frame)
				}
			}, up)
		}
	}
	for i := range c.reps {
		c.restart(i)
	}
}

// A member that skips checkpoints while another is offline cannot make the rest give up what that one needs (spec C5).
func TestSkippedCheckpointsLeaveAWayBack(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newFaithful, every: 16}
	c.run(t, func(t *testing.T) {
		c.skipCheckpoints(func(from, to int) bool { return from == 2 || to == 2 })
		require.NoError(t, c.reps[3].Close())
		c.blocks(0, 60)
		require.NoError(t, c.reps[2].Close())

		c.start(3, false)
		later(time.Minute)

		require.Empty(t, c.reps[3].Status().Problems)
		require.Equal(t, c.reps[0].Status().Executed, c.reps[3].Status().Executed)
		c.submit(0, "three members go on")
	})
}

// A member that skips checkpoints cannot stop compaction because the votes of a distant member come too late. That
// member has the certificates, and the others ask for them (spec C5).
func TestSkippedCheckpointsAreFetched(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newFaithful, every: 16}
	c.run(t, func(t *testing.T) {
		c.skipCheckpoints(func(from, to int) bool { return from >= 2 || to == 2 })

		for seq := message.Seq(4); seq <= 60; seq += 8 { // a pause at a skipped checkpoint would let the core pull its certificate
			c.blocks(0, seq)
			later(time.Second)
		}

		require.Greater(t, c.reps[0].Status().Room.First, message.Seq(1))
		require.NotEmpty(t, c.files(0, "checkpoint-"))
	})
}
