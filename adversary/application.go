package adversary

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/clock"
)

// How much of an application is played without a cluster, before there are worlds: rounds of so many blocks, and for
// how long at most.
const (
	soloRounds = 4
	soloBlocks = 50
	soloTime   = 2 * time.Second
)

// tryApplication plays the application without a cluster, on operations that are the same in each run. What it finds
// needs no liar, no lost message and no crash. It tries the workload as it is, and then with arbitrary bytes.
func (c *config) tryApplication(t *testing.T) *solo.Fault {
	if c.app == nil {
		return nil
	}
	for seed := range uint64(soloRounds) {
		if f := solo.Find(t, c.app, c.draw(sim.Seed(seed+1)), soloTime/soloRounds); f != nil {
			return f
		}
	}
	for seed := range uint64(soloRounds) {
		src := sim.Seed(seed + 1)
		if f := solo.Find(t, c.app, withArbitraryBytes(c.draw(src), src), soloTime/soloRounds); f != nil {
			f.Text = arbitraryBytesNote + f.Text
			return f
		}
	}
	return nil
}

// draw draws blocks of operations as clients would.
func (c *config) draw(src Source) (blocks [][]solo.Op) {
	for i := range uint64(soloBlocks) {
		var b []solo.Op
		for k := range 1 + src.Draw("operations", 3) {
			op := solo.Op{Client: int(src.Draw("client", 2))}
			if c.work != nil {
				op.Data = c.work(src)
			}
			if op.Data == nil {
				op.Data = binary.BigEndian.AppendUint64([]byte{byte(op.Client)}, i<<8|k)
			}
			b = append(b, op)
		}
		blocks = append(blocks, b)
	}
	return blocks
}

// faultIn looks for a fault of the application that shows without a cluster, or in one replica alone, on the operations
// of a world. failure is what failed there, or nil.
func (c *config) faultIn(t testing.TB, sc Scenario, failure *Failure) *solo.Fault {
	if c.app == nil {
		return nil
	}
	var told chronicle
	c.play(sc, sim.WithInvariant(&told))
	if len(told.blocks) == 0 {
		return nil
	}
	if f := solo.Find(t, c.app, told.blocks, soloTime); f != nil || failure == nil || !c.concernsApplication(failure) {
		return f
	}
	return c.faultOfOne(told.operations(), failure)
}

// concernsApplication reports whether an invariant is one of what the application does, not of the protocol.
func (c *config) concernsApplication(f *Failure) bool {
	builtIn := slices.ContainsFunc(sim.Oracles(), func(o sim.Oracle) bool { return o.ID == f.Oracle })
	return c.app != nil && (!builtIn || slices.Contains([]string{"I2", "I9", "app"}, f.Oracle))
}

// faultOfOne looks for the fewest operations with which one replica alone, without a fault of any kind, breaks the same
// invariant. If there are none, what failed takes more than the application.
func (c *config) faultOfOne(ops [][]byte, failure *Failure) (found *solo.Fault) {
	wall := clock.System()
	until := wall.Now().Add(c.shrink)
	fails := func(ops [][]byte) bool {
		if len(ops) == 0 || wall.Now().After(until) {
			return false
		}
		var told chronicle
		next := 0
		r := c.play(Scenario{Replicas: 1, Clients: 1, Ahead: 1, OpsBlock: 1, Decisions: len(ops) + 1},
			sim.WithInvariant(&told), sim.WithWorkload(func(Source) []byte {
				next++
				return ops[min(next, len(ops))-1]
			}))
		if r.Failure == nil || r.Failure.Oracle != failure.Oracle {
			return false
		}
		found = &solo.Fault{
			What: fmt.Sprintf("%s: %s", failure.Oracle, r.Failure.What),
			Text: told.text(c.app()) + "\nhow this was found\n     One replica alone comes to it with these operations: no liar, no lost message and no crash is needed.\n",
		}
		return true
	}
	if fails(ops) {
		shrink.Reduce(ops, fails)
	}
	return found
}
