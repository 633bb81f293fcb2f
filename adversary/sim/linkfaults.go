package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	form "github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// This file draws the faults of links.

// someMessages applies an action to a percentage of all messages. A setting of Links does that for the whole run. A
// catch-up gets a rule for the messages to the latecomer, which are few, with twice the percentage.
func (g *gen) someMessages(setting *uint64, do Deed, percent uint64) {
	g.timed = true
	if g.catchUp == 0 {
		*setting = percent
		return
	}
	r := Rule{Do: do, To: []int{g.latecomer}, Percent: 2 * percent, Begin: g.returns}
	if do != Drop {
		r.By = g.duration()
	}
	g.s.Rules = append(g.s.Rules, r)
}

func (g *gen) replays() {
	g.timed = true
	by := g.s.Heal * clock.Duration(1+g.draw("replay-by", 4)) / 2
	g.s.Rules = append(g.s.Rules, Rule{Do: Replay, Percent: 1 + g.draw("replay", 8), Begin: g.catchUp, By: by})
}

// mutedKinds are the kinds of messages that mute draws from.
var mutedKinds = []message.Kind{
	message.KindCheckpoint, message.KindPrepare, message.KindCommit, message.KindCheckpoint, message.KindViewChange, message.KindNewView,
	message.KindPrepareCert, message.KindBody, message.KindPrePrepare, message.KindLeave, message.KindRequests,
}

// catchUpKinds are the kinds of messages that mute also draws from during a catch-up.
var catchUpKinds = []message.Kind{
	message.KindStatus, message.KindFetch, message.KindBlocks, message.KindSnapshot, message.KindHolds, message.KindFetchState, message.KindState,
}

// mute drops all messages of one type: from one replica, to one replica, among all except the first that may fail, or
// among all. Recovery then depends on retransmission (spec S3) and on the rules for fetching missing data.
func (g *gen) mute() {
	kinds := mutedKinds
	if g.catchUp > 0 && chance(g.src, "catch-up", 70) {
		kinds = catchUpKinds
	}
	r := Rule{Do: Drop, Kinds: []string{oneOf(g.src, "kind", kinds...).String()}, Begin: g.time()}
	switch g.draw("whose", 5) {
	case 0:
		r.From = []int{g.replica()}
	case 1:
		r.To = []int{g.replica()}
	case 2:
		r.From = set(slices.Clone(g.mayFail[min(1, len(g.mayFail)-1):]))
		r.To = r.From
	}
	if g.draw("until-heal", 2) == 1 {
		r.End = r.Begin + 2*g.duration()
	}
	g.s.Rules = append(g.s.Rules, r)
}

// bottleneck limits the bandwidth of what one replica sends or receives, or of one link.
func (g *gen) bottleneck() {
	p := Pipe{Rate: 1 << (12 + g.draw("rate", 8)), Queue: 1 << (9 + g.draw("queue", 6)), Begin: g.time()}
	p.End = p.Begin + g.duration()
	if g.catchUp > 0 && g.s.Padding > 0 { // it stretches the whole download to a few seconds
		p.Rate = uint64(g.s.Padding) * form.ChunkBytes / (1 + g.draw("seconds", 3))
		p.Queue = p.Rate << g.draw("queue", 3)
		p.To, p.Begin, p.End = []int{g.latecomer}, g.returns, 0
		g.s.Pipes = append(g.s.Pipes, p)
		return
	}
	at := g.replica()
	switch g.draw("direction", 3) {
	case 0:
		p.From = []int{at}
	case 1:
		p.To = []int{at}
	default:
		p.From, p.To = []int{at}, []int{g.replica()}
	}
	g.s.Pipes = append(g.s.Pipes, p)
}

// cut adds a partition with a random start and duration.
func (g *gen) cut(c Cut) {
	c.From = g.time()
	c.To = c.From + g.duration()
	g.s.Cuts = append(g.s.Cuts, c)
}

// bridge partitions two sides, except for one replica that can reach both.
func (g *gen) bridge() {
	p := permutation(g.src, g.s.Replicas)
	if len(p) < 3 {
		return
	}
	k := 1 + int(g.draw("bridge", uint64(len(p)-2)))
	g.cut(Cut{Side: set(p[1 : 1+k : 1+k]), Others: set(p[1+k:])})
}

// star cuts all links except those of one replica.
func (g *gen) star() {
	p := permutation(g.src, g.s.Replicas)
	if len(p) < 3 {
		return
	}
	around := set(p[1:])
	g.cut(Cut{Side: around, Others: around})
}

// swizzle disconnects replicas one by one and reconnects them in a different order. FoundationDB found more bugs this
// way than with any other partition (Wilson, Testing distributed systems with deterministic simulation, 2014).
func (g *gen) swizzle() {
	from, step := g.time(), 1+g.duration()/clock.Duration(2*g.s.Replicas)
	down := permutation(g.src, g.s.Replicas)
	up := permutation(g.src, g.s.Replicas)
	clog := chance(g.src, "clog", 50)
	for i, r := range down[:1+g.draw("swizzle", uint64(len(down)))] {
		g.s.Cuts = append(g.s.Cuts, Cut{
			Side: []int{r}, Clog: clog,
			From: from + clock.Duration(i)*step, To: from + clock.Duration(len(down)+up[i])*step,
		})
	}
}
