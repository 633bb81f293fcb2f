package replicasim

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

var disperseFlag = flag.Bool("disperse", false, "TestSeeds generates schedules in which primaries disperse their blocks")

// dispersedBytes is the size of operations in schedules with dispersal.
const dispersedBytes = 33 << 10

const (
	reachDecoded       = "(block decoded from pieces)"
	reachDecodedView   = "(all backups decoded after a view change)"
	reachDecodedEpoch  = "(all backups decoded after a change of members)"
	reachDecodedLie    = "(all backups decoded beside a lying relay)"
	reachInvalidPieces = "(primary replaced for invalid pieces)"
)

var pieceMilestones = []string{"check-pieces", reachDecoded, reachDecodedView, reachDecodedEpoch, reachDecodedLie, reachInvalidPieces}

// generateDispersal returns a schedule whose operations are dispersed. Two seeds of three change the members.
func generateDispersal(seed uint64) schedule {
	s, g := generate(seed, seed%3 > 0), &generator{Rand: rand.New(rand.NewPCG(seed, 50))}
	c := &s.config
	c.Padding, c.Level, c.Hold, c.Relay = dispersedBytes, message.NewestLevel(), nil, pick(g, 0, 3, 30, 200)
	c.Segment, c.Keep = 16*c.Segment, 16*c.Keep
	if c.Byzantine == nil && (c.Wrong == nil || len(c.Wrong) == c.Replicas) && g.percent(70) {
		c.Byzantine, c.Behaviour = []int{g.IntN(2)}, pick(g, liar.Dispersing...).Name // one of the first two primaries
		if c.Behaviour != "lying-relays" {
			c.Behaviour = "compose(lying-relays," + c.Behaviour + ")"
		}
	}
	check := []action{{Do: "settle"}, {Do: "check-pieces", N: 3}}
	s.actions = slices.Concat(check, s.actions, check)
	return s
}

// sendPiece delays the pieces on each link by another time, so that they cross votes, pulls, views and epochs.
func (e processEndpoint) sendPiece(to transport.Peer, f transport.Frame) bool {
	n, c := e.p.node, e.p.node.cluster
	n.piecesSent.Add(1)
	if c.promptPieces.Load() {
		return e.Endpoint.Send(to, f)
	}
	link := rand.New(rand.NewPCG(c.config.Seed, uint64(n.id<<16+c.machine(to).id)))
	return sendLate[*message.Piece](e.Endpoint, to, f, int64(link.IntN(c.config.Relay+1))*int64(time.Millisecond))
}

// sendWhole delays a large body as a narrow link would, so that the primary finds pieces faster (spec P2). Only the
// slowest relays can make it prefer whole blocks.
func (e processEndpoint) sendWhole(to transport.Peer, f transport.Frame) bool {
	c := e.p.node.cluster
	delay := 20 * time.Millisecond
	if !c.promptPieces.Load() {
		delay += time.Duration(min(2*c.config.Relay, 230)) * time.Millisecond
	}
	return sendLate[*message.Body](e.Endpoint, to, f, int64(delay))
}

// checkPieces submits N operations to a cluster that has settled. If a correct primary disperses them, then every
// correct backup must decode each block, whatever the Byzantine relays do (spec P3).
func checkPieces(c *cluster, a action) bool {
	c.promptPieces.Store(true)
	defer c.promptPieces.Store(false)
	c.pass(2 * time.Second) // the delayed pieces arrive, and so do the statuses of replicas that have caught up
	if !c.served() || !c.converged() {
		return false
	}
	correct := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.byzantine })
	before, decoded := correct[0].running().replica.Status(), map[*process]uint64{}
	for _, n := range correct {
		decoded[n.running()] = n.running().decoded()
	}
	primary := c.machines[before.Primary]
	sent := primary.piecesSent.Load()
	load(c, a)
	blocks := (primary.piecesSent.Load() - sent) / uint64(len(c.nodes)-1)
	for p := range decoded {
		if primary.faulty() || blocks == 0 || p.over() || p.replica.Status().Target != before.View {
			return false
		}
	}
	for p, earlier := range decoded {
		if got := p.decoded() - earlier; p.node != primary && got != blocks {
			c.fail("pieces", "%v has dispersed %d blocks, but %v has decoded %d:\n%s", primary, blocks, p.node, got, c.describe())
		}
	}
	lying := c.count(func(n *node) bool { return n.byzantine && n.piecesSent.Load() > 0 }) > 0 && strings.Contains(c.config.Behaviour, "lying-relays")
	for what, reached := range map[string]bool{reachDecodedView: before.View > 0, reachDecodedEpoch: c.history.Epoch() > 0, reachDecodedLie: lying} {
		if reached {
			c.reach(what)
		}
	}
	return true
}

func (p *process) decoded() uint64 { return measure.OfReplica(p.replica).BodiesDecoded.Load() }

// checkBlame checks that a process, which may be nil, has blamed only faulty primaries for invalid pieces (spec P3).
func (c *cluster) checkBlame(p *process) {
	if p == nil || measure.OfReplica(p.replica).ViewChanges[core.CausePieces].Load() == 0 {
		return
	}
	for _, l := range p.replica.Status().Left {
		if l.Cause != core.CausePieces {
			continue
		}
		c.reach(reachInvalidPieces)
		if !c.machines[l.Primary].faulty() {
			c.fail("pieces", "%v blames a correct primary: %v", p.node, l)
		}
	}
}

// A primary whose pieces form no code word is replaced, and goes on as a lying relay. The backups still decode every
// block, also after a power failure and with other members (spec P3).
func TestDispersalBesideAByzantineMember(t *testing.T) {
	longtest.Slow(t)
	settle, check := action{Do: "settle"}, action{Do: "check-pieces", N: 3}
	s := schedule{
		config{
			Seed: 1, Replicas: 4, Interval: 4, Segment: 256 << 10, App: appVolatile, Padding: dispersedBytes, Level: message.PieceLevel,
			Relay: 3, Byzantine: []int{0}, Behaviour: "compose(lying-relays,invalid-pieces)",
		},
		[]action{
			{Do: "load", N: 2}, settle, check,
			{Do: "power-failure", On: []int{1}, N: 3}, {Do: "load", N: 3}, {Do: "add-voters"}, settle, {Do: "load", N: 2}, settle, check,
		},
	}
	if r := run(t, s); passed(t, s, r) {
		for _, what := range pieceMilestones {
			require.Contains(t, r.reached, what)
		}
	}
}

// TestDispersal runs a sample of the schedules that TestSeeds generates with -disperse.
func TestDispersal(t *testing.T) {
	longtest.Slow(t)
	runSeeds(t, longtest.Pick[uint64](1, 4), &totals{changes: true, disperse: true})
}
