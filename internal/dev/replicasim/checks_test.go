package replicasim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Milestones that the default range of seeds must reach, in addition to every action.
const (
	reachHeads         = "(heads of each block)"
	reachCompaction    = "(compaction)"
	reachStateTransfer = "(state transfer)"
	reachFallback      = "(fallback from the newest snapshot)"
	reachCrashInStart  = "(crash during a start)"
	reachFullDisk      = "(stop on a full disk)"
	reachByzantine     = "(Byzantine replica)"
	reachLearner       = "(learner)"
	reachViewChange    = "(view change)"
	reachNewVersion    = "(new version)"
	reachNewLevel      = "(new feature level)"
	reachAgain         = "(Again raised)"
	reachDiscard       = "(durable state discarded)"
	reachAccept        = "(snapshot accepted)"
	reachNewResults    = "(changed results accepted)"
	reachOrderedQuery  = "(ordered query)"
	reachLoggedQuery   = "(start from a log with an ordered query)"
	reachAuditedQuery  = "(audit of a log with an ordered query)"
	reachLocalWrite    = "(local query after Submit)"
	reachAllRenumbered = "(all addresses changed at once)"

	reachNotReady        = "(change refused, because members were not ready)"
	reachRemoved         = "(stop after removal)"
	reachNoFounder       = "(no founder left)"
	reachByzantineJoiner = "(Byzantine joiner got power)"
	reachByzantineLeaver = "(Byzantine member removed)"
	reachOldSnapshot     = "(transfer of a snapshot that a later epoch certified again)"
	reachDurableAhead    = "(restart in a switch, with a durable state above the stable checkpoint)"
	reachCrashInSwitch   = "(crash in a switch)"
	reachAmnesicLeaver   = "(wiped or rolled-back member removed)"
	reachObserverRead    = "(read from an observer)"
	reachRecordsOutdated = "(all addresses changed after a change of members)"
)

var changeMilestones = []string{
	reachNotReady, reachRemoved, reachNoFounder, reachByzantineJoiner, reachByzantineLeaver, reachAmnesicLeaver,
	reachOldSnapshot, reachDurableAhead, reachCrashInSwitch, reachObserverRead, reachRecordsOutdated, reachProvenLater,
}

var milestones = []string{
	reachHeads, reachCompaction, reachStateTransfer, reachFallback, reachCrashInStart, reachFullDisk, reachByzantine, reachLearner,
	reachViewChange, reachNewVersion, reachNewLevel, reachAgain, reachDiscard, reachAccept, reachOrderedQuery,
	reachLoggedQuery, reachAuditedQuery, reachLocalWrite, reachAllRenumbered, reachHome, reachExpired, reachHandover,
	reachDeadline, reachFirstTime, reachIndex, reachRepeat, reachLongAnswer, reachProvenAnswer, reachProvenByDevices, reachProvenEvents,
	reachMemberRead, reachQueryBeside, reachDisplaced,
}

// settleTime is how long the cluster may take for each step of its recovery.
const settleTime = scrubTime + 5*time.Minute

// checkStart checks a replica that has just started. offered lists the snapshots that it had.
func (c *cluster) checkStart(p *process, offered []message.Seq) {
	n, status := p.node, p.replica.Status()
	c.logf("%v has started at block %d with snapshots %v, and its log begins at %d", n, status.Executed, offered, status.Room.First)
	if len(offered) > 0 && !c.config.App.durable() && p.app.restored < slices.Max(offered) && n.snapshotsDamaged {
		c.reach(reachFallback)
	}
	if status.Learner != "" {
		c.reach(reachLearner)
		if !n.amnesic {
			c.fail("learner", "%v is a learner although it has lost no vote", n)
		}
	}
	if !n.byzantine {
		c.checkBlocks(p, status.Room.First)
		c.checkViewChanges(p)
		c.checkPauses(p)
	}
}

// checkBlocks checks that a replica has the blocks that it claims to have, up to those that it has executed.
func (c *cluster) checkBlocks(p *process, first message.Seq) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // Blocks yields what it has read, and then does not wait
	for next, before := first, message.Seq(0); next > before; {
		before = next
		for b, err := range p.replica.Blocks(ctx, next-1) {
			switch {
			case err == nil:
				next = b.Block.Header.Seq + 1
				if slices.ContainsFunc(b.Block.Payload.Requests, func(r message.Request) bool { return r.Type == message.RequestQuery }) {
					c.reach(reachLoggedQuery)
				}
			case errors.Is(err, context.Canceled), p.dead.Load(), p.replica.Err() != nil:
			case p.replica.Status().Room.First == first:
				c.fail("claimed blocks", "%v claims all blocks from %d on, but reading block %d fails: %v", p.node, first, next, err)
			}
		}
	}
}

// firstBlock returns Status.Room.First of the running or the last process.
func (n *node) firstBlock() message.Seq {
	if p := n.running(); p != nil {
		return p.replica.Status().Room.First
	}
	return n.first
}

// settle ends all faults except for the Byzantine replica, completes all deployments, and checks that the cluster
// recovers. Every schedule ends with it.
func settle(c *cluster, _ action) bool {
	c.endFaults()
	c.work(opPlain, 1)
	if !c.awaitHelping(c.served) {
		c.fail("liveness", "operations or reads are not answered:\n%s", c.describe())
	} else if !c.awaitConvergence() {
		c.fail("convergence", "the replicas do not reach the same state:\n%s", c.describe())
	} else if !c.awaitMemberReads() {
		c.fail("liveness", "the reads of the members do not end:\n%s", c.describe())
	} else if !c.awaitHelping(func() bool { return c.converged() && c.count((*node).holding) == 0 }) {
		c.fail("deadline", "a hold does not expire:\n%s", c.describe())
	} else if !c.awaitHelping(func() bool { return c.converged() && c.count((*node).scanning) == 0 }) {
		c.fail("index", "the scan does not end:\n%s", c.describe())
	} else if !c.await(settleTime, func() bool { return c.converged() && c.snapshotsReplaced() }) {
		c.fail("snapshot repair", "a replica with a compacted log has no whole snapshot:\n%s", c.describe())
	} else if !c.await(settleTime, func() bool { return c.converged() && c.strays() == 0 }) {
		c.fail("removal", "a removed replica does not stop:\n%s", c.describe())
	} else if !c.awaitHeads() {
		c.fail("head", "a replica has no head for its last block:\n%s", c.describe())
	}
	if c.failed() {
		return true
	}
	var common state
	for _, n := range c.nodes {
		if !n.byzantine {
			common = n.running().app.state()
			c.checkState(n, common)
			c.checkAncestry(n, common)
			c.noteHealthy(n)
		}
	}
	c.checkReads(common)
	c.checkEpochs()
	c.checkMeasures()
	c.checkWatches(common)
	return true
}

// awaitHelping waits for a step of the recovery. If that takes long, the operator helps a replica that is stranded.
func (c *cluster) awaitHelping(done func() bool) bool {
	if c.await(3*time.Minute, done) {
		return true
	}
	c.helpStranded()
	return c.await(settleTime, done)
}

// awaitConvergence waits for all replicas to reach the same state. If that takes long, the operator looks for advice.
func (c *cluster) awaitConvergence() bool {
	if c.await(time.Minute, c.converged) {
		return true
	}
	c.makeRestorable()
	return c.awaitHelping(func() bool { return c.served() && c.converged() })
}

func (c *cluster) endFaults() {
	override(c, action{})
	heal(c, action{})
	deliverReplies(c, action{})
	for _, n := range c.machines {
		n.crash.Store(nil)
		n.jam.Store(nil)
		n.linkDelay = 0
		n.outage.Store(nil)
		n.aborts.Store(false)
		n.disk.LeaveFree(-1)
		n.disk.FailSync(nil)
		n.held, n.limited = false, false
	}
	c.releaseLevel()
	c.tend()
	c.deployAgain(0)
	for _, n := range c.nodes {
		// Only a start reads the whole log, so damage to it could otherwise outlast the recovery unnoticed.
		if n.program.version < c.version || n.logDamaged {
			n.deployVersion(c.version)
		}
	}
}

func (c *cluster) served() bool { return c.clients.active.Load() == 0 }

// converged reports whether the members have changed as planned, and all but the Byzantine ones run in the newest epoch,
// at the newest feature level and with the same state.
func (c *cluster) converged() bool {
	var states []state
	for _, n := range c.nodes {
		if n.byzantine {
			continue
		}
		p := n.running()
		if p == nil || p.replica.Members().Epoch() != c.history.Epoch() || p.replica.Status().Level.Current < message.NewestLevel() {
			return false
		}
		states = append(states, p.app.state())
	}
	return c.changed() && !slices.ContainsFunc(states, func(s state) bool { return s.digest() != states[0].digest() })
}

// cannotBeSaved reports whether no snapshot of a replica's present state would restore.
func (n *node) cannotBeSaved() bool {
	p := n.running()
	return p != nil && n.cluster.config.Lossy && p.app.state().note == binaryNote
}

func (c *cluster) snapshotsReplaced() bool {
	return c.count(func(n *node) bool {
		if n.byzantine || n.cannotBeSaved() {
			return false
		}
		first := n.firstBlock()
		return c.config.App.snapshots() && first > 1 && len(n.wholeSnapshots(first)) == 0
	}) == 0
}

// noteHealthy returns the fault budget that a recovered replica has used, and counts milestones.
func (c *cluster) noteHealthy(n *node) {
	status := n.running().replica.Status()
	if left := n.snapshots(); len(left) > 1 && left[0] > n.damagedUpTo && status.Room.First > n.damagedUpTo {
		n.snapshotsDamaged = false
	}
	if status.Room.First <= 1 || !n.snapshotsDamaged {
		n.logDamaged, n.dependent = false, false
	}
	if c.config.Untested && status.Room.First > 1 {
		c.fail("compaction", "%v has compacted its log up to block %d, although nothing tests its snapshots", n, status.Room.First)
	}
	n.stops = 0
	for what, reached := range map[string]bool{
		reachCompaction: status.Room.First > 1 && c.config.Keep > 0, reachViewChange: status.View > 0, reachNewVersion: status.Versions.Played > 0,
		reachFixedJoiner: keepsHistory(&c.config) && n.joiner() && n.again > 0 && c.miscomputed.Load(),
		reachNewLevel:    status.Level.Current > c.config.Level, reachHandover: status.Stats.Handovers > 0,
	} {
		if reached {
			c.reach(what)
		}
	}
}

// checkState compares the state of a recovered replica with what the clients were told.
func (c *cluster) checkState(n *node, s state) {
	calls := c.clients.history()
	executed := map[uint32]entry{}
	note, noteBlock, newest := byte(0), message.Seq(0), 0
	for _, e := range s.entries {
		if e.ID == 0 {
			continue
		}
		if earlier, ok := executed[e.ID]; ok {
			c.fail("executed twice", "%v has executed an operation as %+v and as %+v", n, earlier, e)
		}
		executed[e.ID] = e
		call := calls[e.ID-1]
		if newest = max(newest, call.after); call.err == nil && call.order <= newest {
			c.fail("real-time order", "%v has executed %+v after an operation that was submitted after its result", n, e)
		}
		switch {
		case e.Mark == markWrong && e.Block > c.unfixable:
			c.fail("wrong state", "%v keeps the wrong entry %+v, although the fix can undo all after block %d", n, e, c.unfixable)
		case e.Mark == opText:
			note, noteBlock = textNote, e.Block
		case e.Mark == opBinary:
			note, noteBlock = binaryNote, e.Block
		}
	}
	if accepted := note == binaryNote && s.note == mangledNote && noteBlock <= c.accepted; s.note != note && !accepted {
		c.fail("lost write", "%v has the note %q, but block %d has set it to %q", n, s.note, noteBlock, note)
	}
	for _, call := range calls {
		e, ok := executed[call.id]
		c.checkCall(n, call, e, ok)
	}
}

// checkCall compares the outcome of one operation with its entry, if it has one (spec X5).
func (c *cluster) checkCall(n *node, call call, e entry, executed bool) {
	wrong := e
	wrong.Mark = markWrong
	right := e
	right.Mark = call.op
	switch {
	case errors.Is(call.err, errUnexecuted):
		if executed {
			c.fail("false error", "%v has executed %+v, but its caller was told: %v", n, e, call.err)
		}
	case is[*pbft.UnknownOutcomeError](call.err): // Submit has no Resolve
	case errors.Is(call.err, client.ErrSessionExpired) && c.strangers > 0 && call.idle >= 30*time.Second && call.delay >= 10*time.Second: // spec X11
	case is[*client.UnknownOutcomeError](call.err):
		if len(c.config.Byzantine) == 0 {
			c.fail("outcome", "operation %d has failed: %v", call.id, call.err)
		}
	case call.err != nil && !errors.Is(call.err, client.ErrForgotten):
		c.fail("outcome", "operation %d has failed: %v", call.id, call.err)
	case !executed:
		c.fail("lost write", "operation %d was acknowledged, but %v has not executed it", call.id, n)
	case call.err != nil, bytes.Equal(call.result, right.result()):
	case call.op != opTricky || len(c.config.Wrong) <= c.config.f() || !bytes.Equal(call.result, wrong.bytes()):
		c.fail("result", "operation %d has returned %.21x, but %v has executed it as %+v", call.id, call.result, n, e)
	}
}

// describe returns a line about each replica, for the report of a failure.
func (c *cluster) describe() string {
	var lines []string
	if c.config.Changes {
		lines = append(lines, fmt.Sprintf("epoch %d after block %d, %s; %d changes are left; last refusal: %v",
			c.history.Epoch(), c.history.Root().Seq, describeList(c.history.Members()), len(c.planned()), c.refusal))
	}
	for _, n := range slices.Concat(c.nodes, c.former) {
		line := fmt.Sprintf("%v: down after %v", n, n.lastError)
		if p := n.running(); p != nil {
			s := p.replica.Status()
			line = fmt.Sprintf("%v: epoch %d, view %d (target %d), executed %d, decided %d, stable %d, log from %d, state %v, learner %v, waits for %s",
				n, p.replica.Members().Epoch(), s.View, s.Target, s.Executed, s.Decided.Seq, s.Stable.Seq, s.Room.First, p.app.Digest(), s.Learner != "", s.Waiting)
		}
		lines = append(lines, fmt.Sprintf("%s; snapshots %v, of which %v are whole", line, n.snapshots(), n.wholeSnapshots(0)))
	}
	return strings.Join(lines, "\n")
}
