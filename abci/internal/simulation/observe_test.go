package simulation

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Events of the schedule. They are counted once for each block, whichever replica executes it first.
const (
	reachOutOfTurn     = "the attacker proposes out of turn"
	reachLie           = "the attacker reports another state"
	reachFaultyUsed    = "the attacker uses a turn"
	reachFaultyLate    = "the attacker uses a turn in its last step"
	reachFaultyExpired = "a turn of the attacker expires"
	reachExpired       = "a turn of a correct validator expires"
	reachManyParts     = "a correct proposal spans blocks"
	reachVotersInTurn  = "the voters change during a turn"
)

// betweenParts is the point after a block that leaves a proposal incomplete.
const betweenParts = "between the parts of a proposal"

// hasParts reports whether a snapshot has an incomplete proposal.
func hasParts(snapshot []byte) bool { return bytes.Contains(snapshot, []byte(`"Assembly"`)) }

// observe notes what a block has done to the schedule.
func (p *process) observe(b *pbft.Block, before, after *chain.View, first bool) {
	if after.Own.Label != before.Own.Label {
		p.verdict(after.Own.Verdict, inTurn)
	}
	count := func(what string, happened bool) {
		if first && happened {
			p.c.reach(what)
		}
	}
	attacker, was, is := p.c.machines[faulty].key.Public(), before.Turns, after.Turns
	for _, op := range b.Ops {
		r, isReport := turns.ParseReport(op.Data)
		part, isPart := turns.ParsePart(op.Data)
		count(reachLie, op.Client == attacker && isReport && r.Proposals == after.Report.Proposals && r.State != after.Report.State)
		count(reachOutOfTurn, op.Client == attacker && isPart && (part.Turn != was.Turn || !was.Lets(attacker)))
		if isPart && part.Turn == was.Turn && part.Turn == is.Turn && is.Lets(op.Client) {
			count(reachManyParts, op.Client != attacker)
			_ = p.at(betweenParts) // a dead process fails at its next point
		}
	}
	holder := was.Holder()
	if holder == nil || is.Voter(holder.Key) == nil {
		return
	}
	attacks, used := holder.Key == attacker && p.c.attacking.Load(), is.Proposals > was.Proposals
	expired := is.Voter(holder.Key).Misses > holder.Misses
	count(reachFaultyUsed, attacks && used)
	count(reachFaultyLate, attacks && used && turns.Wait(was.Steps(&was.Voters[0])) >= turnTimeout/2)
	count(reachFaultyExpired, attacks && expired)
	count(reachExpired, !attacks && expired)
	count(reachVotersInTurn, is.Quorum != was.Quorum)
	if first && expired {
		p.c.logf("turn %d of replica %d expires", was.Turn, b.Ops[0].Members.IndexOfKey(holder.Key))
	}
}

const inTurn = " in a turn"

func (p *process) verdict(v chain.Verdict, rules string) {
	p.c.reach(fmt.Sprint(v, rules))
	if !p.live.Load() {
		p.c.reach(fmt.Sprint("recalled as ", v, rules))
	}
}

// turnTimeout is the time after which a turn expires, unless f+1 have missed turns.
const turnTimeout = 3200 * time.Millisecond
