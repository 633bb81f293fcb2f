package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// boot starts the replica from its disk. first is true if the disk is new.
func (h *host) boot(first bool) {
	if h.core != nil || h.stopped {
		return
	}
	h.life++
	h.starts++
	h.noteStartOrStop()
	h.states.installing = false
	h.roundTrips = roundTrips{peers: make([]peerTrips, h.w.sc.Replicas)}
	if h.clock != nil {
		h.clock.reset(h.w.now)
	}
	if !h.disk.mount(h) {
		return
	}
	h.openLog()
	r := h.disk.recover(h.w.root)
	fresh := first || h.disk.fresh()
	r.Now, r.Bootstrap, r.Newcomer = h.now(), fresh, fresh
	h.disk.epochs = nil
	h.dropVersion0()
	if !h.loadEpochs(&r) || !h.restoreExecutor(&r) {
		return
	}
	if err := h.app.ForCore(&r); err != nil {
		panic(err)
	}
	h.release = core.NewRelease(h.id, h.needsCertificate(), &r)
	h.heard = map[message.ReplicaID]support{}
	n, err := node.New(h.nodeConfig(), r)
	if h.refusesToStart(&r, err) {
		return
	}
	if shown := proven(&r); h.durable && !h.faulty && shown < h.highestStored && h.w.sc.Keep == 0 && !h.disk.hasLost() {
		h.w.fail("X7", fmt.Sprintf("the application of replica %d may have stored block %d, but its log shows decisions only up to block %d", h.at, h.highestStored, shown))
	}
	h.node, h.core = n, n.Core()
	h.view = h.w.oracle.epochs[h.epoch()].restored(&r).State.View
	h.w.emit(Event{Kind: EventBoot, Replica: h.at, View: h.view, Point: r.State.Low})
	h.w.oracle.onBoot(h, &r)
	h.states.lostFiles = false
	h.w.oracle.onRecovered(h, &r)
	h.recallAll()
	h.startReads()
	h.startRations()
	h.startTransfer(r.State.Low)
	for _, o := range h.w.hosts {
		h.connect(o)
	}
	missed := len(h.w.oracle.chain) - int(h.app.seq)
	h.w.missed = max(h.w.missed, missed)
	h.w.Sometimes(restarted, !first)
	h.w.Sometimes(missedWindow, missed > 2*h.w.sc.Interval)
	h.w.hashEvent(1, uint64(h.at), uint64(h.life))
	h.w.relinkClients(h)
	h.versions.highest = max(h.versions.highest, h.app.Offer().Awaited())
	h.app.Offered(h.versions.highest)
	h.offerVersion()
	h.turn()
}

// refusesToStart judges the outcome of creating a core from the disk, and reports whether there is none.
func (h *host) refusesToStart(r *core.Restored, err error) bool {
	switch {
	case errors.As(err, new(*core.ForkedError)):
		h.stop(forkRemembered)
	case err != nil && h.faulty:
		h.stop(faultyCannotRestart)
	case err != nil:
		h.w.fail("R1", fmt.Sprintf("replica %d cannot restart: %v", h.at, err))
	case r.Forked != nil && r.Forked.Epoch == h.epoch():
		h.w.setFailure("V4", fmt.Sprintf("replica %d starts again after it has halted at a fork", h.at))
	}
	return err != nil
}

// injectCrash crashes a process, or all processes at once.
func (h *host) injectCrash(c Crash) {
	h.crash(c)
	if !c.All {
		return
	}
	h.w.Sometimes(powerLost, true)
	for _, o := range h.w.hosts {
		if o != h {
			o.crash(Crash{Down: c.Down, Swap: c.Swap, Mend: c.Mend})
		}
	}
}

// crash stops the process and restarts it after c.Down. A random prefix of the unsynced records survives.
func (h *host) crash(c Crash) {
	how := "crashes"
	if c.Orderly {
		how = "stops gracefully"
	}
	h.end(c, how)
}

// end is crash with the words that the trace uses for it.
func (h *host) end(c Crash, how string) {
	if c.Mend {
		h.fixApp()
	}
	if h.core == nil {
		return
	}
	if c.Orderly && c.Handover {
		h.handOver(c)
		return
	}
	h.crashes++
	h.w.Sometimes(crashedProposing, h.proposing())
	st := h.core.Status()
	h.w.Sometimes(viewLost, st.Target > st.View)
	switch {
	case c.Orderly:
		h.stopOrderly()
	case !h.disk.loseUnsaved(h):
		h.tear()
	}
	if c.Amnesia {
		h.w.Sometimes(diskWiped, true)
		h.disk.wipe()
		h.snapshots, h.states.stateFiles = nil, stateFiles{}
	}
	if c.Swap {
		h.w.programs.swap(h.id)
	}
	h.restart(c.Down, c.Amnesia, how+h.nextStart(c))
}

// nextStart says what has changed when a process starts again after c.
func (h *host) nextStart(c Crash) string {
	var with []string
	if c.Amnesia {
		with = append(with, "an empty disk")
	}
	if c.Swap {
		with = append(with, "the next release of its application")
	}
	if c.Mend && h.w.mistaken {
		with = append(with, "the fixed application")
	}
	if len(with) == 0 {
		return ""
	}
	return ", and gets " + strings.Join(with, " and ")
}

// handoverPoll is how often a process that hands over checks whether it may stop.
const handoverPoll = clock.Millisecond

// handOver lets the core retire, and carries out the stop c when it has or the time is up (spec V8).
func (h *host) handOver(c Crash) {
	c.Handover = false
	limit := h.w.now.Add(node.HandoverLimit(h.core.Status().Timeout))
	var poll func()
	poll = func() {
		retired := h.core.Retired()
		if retired && !h.faulty {
			h.w.oracle.onRetired(h)
		}
		if retired || !h.w.now.Before(limit) {
			h.crash(c)
			h.w.unlinkClients(h)
			return
		}
		h.schedule(h.w.now.Add(handoverPoll), poll)
	}
	h.retiring = true
	h.wake(0)
	h.schedule(h.w.now.Add(handoverPoll), poll)
}

// startAgain restarts a process that has halted or failed to start, after c.Down.
func (h *host) startAgain(c Crash, why string) {
	runs := h.core != nil
	h.end(c, "halts, because "+why)
	if !runs {
		h.w.after(c.Down, func() { h.boot(false) })
	}
}

// restart ends the process and starts it again after the duration down. fresh is true if it gets a new disk. how
// is the Note of the EventCrash.
func (h *host) restart(down clock.Duration, fresh bool, how string) {
	h.endProcess()
	h.w.hashEvent(2, uint64(h.at))
	h.w.emit(Event{Kind: EventCrash, Replica: h.at, Until: down, Note: how})
	h.w.after(down, func() { h.boot(fresh) })
}

// stop ends the process permanently, because its disk or its state cannot be trusted (spec R2, R3, C2).
func (h *host) stop(why string) {
	h.stopped = true
	h.endProcess()
	h.w.hashEvent(6, uint64(h.at))
	h.reportFault(why)
}

// endProcess discards everything that a process has in memory.
func (h *host) endProcess() {
	h.life++
	h.noteStartOrStop()
	h.stopTransfer()
	h.node, h.core, h.inbox, h.executed, h.execQueue = nil, nil, nil, nil, nil
	h.filter.marks, h.pieces = core.Marks{}, pieceChecks{}
	h.release, h.unsynced, h.syncing, h.syncTimes = core.Release{}, nil, 0, node.SyncTimes{}
	h.proven, h.deferred = node.Proven{}, nil
	h.barrier = barrier{}
	h.viewer = nil
	h.turning, h.executing, h.retiring = false, false, false
	h.versions.until, h.preferring = 0, preferring{}
	h.tickAt, h.timer, h.pausedTo = clock.Instant{}, events.Timer{}, clock.Instant{}
}

// reportFault counts and reports a fault of this replica.
func (h *host) reportFault(what string) {
	h.w.Sometimes(what, true)
	h.w.emit(Event{Kind: EventFault, Replica: h.at, Note: what})
}

// proposing reports whether the replica may have proposed a block that is not yet durable on its own disk (spec N7).
func (h *host) proposing() bool {
	return slices.ContainsFunc(h.unsynced, func(r core.Record) bool {
		return r.Kind == core.RecordBlock && h.leads(r.Block.Header.View) && r.Block.Header.View == h.view
	})
}

// stopOrderly shuts the replica down gracefully: it writes all pending records and a shutdown record.
func (h *host) stopOrderly() {
	h.w.Sometimes(stoppedOrderly, true)
	h.saveBeforeStop()
	for _, r := range h.unsynced {
		h.write(r)
	}
	if !h.disk.fresh() { // a log stays new until a quorum has answered (spec R6, G10)
		h.write(h.core.Stop())
	}
	h.syncDisk()
}

// tear writes a prefix of the records that no sync has covered.
func (h *host) tear() {
	n := len(h.unsynced)
	keep := int(h.src.Draw("torn", uint64(n+1)))
	h.w.Sometimes(tornLog, keep < n)
	for _, r := range h.unsynced[:keep] {
		h.write(r)
	}
}

// diedAfterEffect counts a write, sync or send. If a crash is scheduled right after it, diedAfterEffect injects the
// crash and returns true.
func (h *host) diedAfterEffect() bool {
	h.effects++
	if len(h.crashesByEffect) == 0 || h.effects < h.crashesByEffect[0].Effect {
		return false
	}
	c := h.crashesByEffect[0]
	h.crashesByEffect = h.crashesByEffect[1:]
	h.injectCrash(c)
	return true
}

// diedAfterRecord is like diedAfterEffect, but counts only view and checkpoint records.
func (h *host) diedAfterRecord(k core.RecordKind) bool {
	return (k == core.RecordChange || k == core.RecordNewView || k == core.RecordStable || k == core.RecordEpochs) && h.diedAfterStep()
}

func (h *host) diedAfterStep() bool {
	if len(h.crashesByStep) == 0 {
		return false
	}
	h.steps++
	for _, c := range h.crashesByStep {
		if c.Step == h.steps {
			h.injectCrash(c)
			return true
		}
	}
	return false
}

// pause suspends the process. World.loop postpones its events until the pause ends.
func (h *host) pause(p Pause) {
	if to := clock.At(1).Add(p.To); to.After(h.pausedTo) { // an overlapping pause may last longer
		h.pausedTo = to
	}
	h.w.disturb(p.To - p.From)
	h.w.emit(Event{Kind: EventPause, Replica: h.at, Until: p.To - p.From})
}
