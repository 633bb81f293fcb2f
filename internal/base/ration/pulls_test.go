package ration

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pullAll takes equal answers until the ration is empty, and returns the number of their blocks.
func pullAll(p *Pulls, now clock.Instant, log Log, blockBytes, perAnswer int) (blocks message.Seq) {
	for p.Allows(now, log) {
		p.Charge(perAnswer*blockBytes, perAnswer, 128-perAnswer)
		blocks += message.Seq(perAnswer)
	}
	return blocks
}

// A lagging member can pull the whole log from one source at once, and then keep up with its growth (spec N9).
func TestPullsCoverTheLogAndItsGrowth(t *testing.T) {
	const blocks = 100_000
	for blockBytes, perAnswer := range map[int]int{100: 128, 8 << 10: 8, 64 << 10: 8, 1 << 20: 1} {
		var p Pulls
		bytes := uint64(blocks * blockBytes)
		log := Log{First: 5 * blocks, Last: 6 * blocks, Size: bytes}

		first := pullAll(&p, clock.At(1), log, blockBytes, perAnswer)
		log.First, log.Last, log.Written = 6*blocks, 7*blocks, bytes
		then := pullAll(&p, clock.At(1), log, blockBytes, perAnswer)

		require.InEpsilon(t, 2*blocks, int(first), 0.02, "blocks of %d bytes", blockBytes)
		require.InEpsilon(t, blocks, int(then), 0.01, "blocks of %d bytes", blockBytes)
	}
}

// A member that has used up its ration gets few answers from an idle replica, however small they are. Waiting earns it no
// more than a full ration (spec N9).
func TestRepeatedPullsAreLimited(t *testing.T) {
	var p Pulls
	now, log := clock.At(1), Log{Last: 1000, Size: 1 << 20}
	full := pullAll(&p, now, log, 100, 1)

	inTenSeconds := pullAll(&p, now.Add(10*clock.Second), log, 100, 1)
	inADay := pullAll(&p, now.Add(86400*clock.Second), log, 100, 1)

	require.InDelta(t, 76, int(inTenSeconds), 1)
	require.Equal(t, full, inADay)
}
