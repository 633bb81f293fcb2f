package logstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// An answer ends at the next certificate in the log, and needs every block up to it (spec N9, C4).
func TestMemoryAnswers(t *testing.T) {
	var m Memory
	at := message.Point{Chain: message.Digest{1}}
	for seq := message.Seq(1); seq <= 6; seq++ {
		b := &message.Block{Header: message.Header{Seq: seq}}
		m.Add(&core.Record{Kind: core.RecordBlock, Parent: at.Chain, Block: b})
		at = (message.Point{Seq: seq, Chain: at.Chain.Extend(b.Header.Digest())})
		if seq == 4 || seq == 6 {
			m.Add(new(stableRecord(at)))
		}
	}

	answer := m.Answer(core.Serve{From: 1, Last: 2}, 1)
	require.Len(t, answer.Blocks, 3)
	require.Same(t, m.Certificate(4), answer.Stable)
	require.Nil(t, m.Answer(core.Serve{From: 6, Last: 8}, 1))

	m.RemoveBelow(3)

	require.Nil(t, m.Answer(core.Serve{From: 1, Last: 2}, 1))
	require.Nil(t, m.Decided(1, at))
	require.Equal(t, at, m.Decided(2, at)[3].Point)
}
