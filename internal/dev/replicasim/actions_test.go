package replicasim

import (
	"slices"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// kind is an entry in the table of actions.
type kind struct {
	name string
	// do performs the action. It returns false if the action had no effect.
	do func(*cluster, action) bool

	// The other fields tell the generator how to use the action.
	weight  int                    // 0: only sequels and functions such as addReads use it
	always  bool                   // every schedule may use it
	needs   func(*config) bool     // nil if it fits every configuration
	on      func(*generator) []int // draws action.On
	n, ms   int                    // upper bounds of action.N and action.Ms
	sequels []string               // sequences of actions that often follow, with spaces between their names
}

// kinds is the table of actions. The comment on each function explains its parameters.
var kinds = []kind{
	{name: "load", do: load, weight: 10, always: true, n: 20},
	{name: "traffic", do: traffic, weight: 4, n: 20},
	{name: "tricky", do: submit(opTricky), weight: 5, always: true, needs: hasWrongProgram, sequels: afterTricky},
	{name: "binary", do: submit(opBinary), weight: 5, always: true, needs: isLossy, sequels: afterBinary},
	{name: "text", do: submit(opText), weight: 1, needs: isLossy},
	{name: "read", do: readMany, always: true, n: 12},
	{name: "hot-key", do: contend, always: true},
	{name: "run-ahead", do: runAhead, always: true, on: one, ms: 40},
	{name: "hold-views", do: holdViews, always: true},
	{name: "greed", do: greed, always: true},
	{name: "wait", do: wait, weight: 4, always: true, ms: 12_000},
	{name: "await-scrub", do: awaitScrub, weight: 1, needs: hasSnapshots},
	{name: "settle", do: settle, weight: 2},
	{name: "status", do: status, always: true},
	{name: "save-backup", do: saveBackup, always: true},
	{name: "check-backup", do: checkBackup, always: true},
	{name: "check-status", do: checkStatus, always: true},
	{name: "check-pieces", do: checkPieces, always: true},

	{name: "stop", do: each(stop), weight: 5, on: few, sequels: whileOffline},
	{name: "start", do: start, weight: 2, always: true},
	{name: "restart", do: restart, weight: 4, always: true, on: some},
	{name: "kill", do: kill, weight: 4, on: some, n: 60, ms: 4000, sequels: underLoad},
	{name: "power-failure", do: powerFailure, weight: 6, on: some, n: 60, ms: 4000, sequels: underLoad},
	{name: "partition", do: partition, weight: 4, on: few, sequels: whileCutOff},
	{name: "heal", do: heal, weight: 3},
	{name: "renumber", do: renumber, always: true, on: some, n: 1},
	{name: "override", do: override, always: true},

	{name: "fill-disk", do: each(fillDisk), weight: 2, on: some, n: 12_000, sequels: underLoad},
	{name: "fail-sync", do: each(failSync), weight: 2, on: few, sequels: underLoad},
	{name: "abort", do: each(abort)},
	{name: "signer-outage", do: each(signerOutage), weight: 12, always: true, needs: hasDevices, on: some, n: 4, ms: 20_000, sequels: duringOutage},
	{name: "delete-snapshots", do: each(damageSnapshots(remove)), weight: 3, needs: hasSnapshots, on: some, n: 9999, sequels: afterDamage},
	{name: "corrupt-snapshots", do: each(damageSnapshots(corrupt)), weight: 3, needs: hasSnapshots, on: some, n: 9999, sequels: afterDamage},
	{name: "delete-segment", do: each(damageSegment(remove)), weight: 2, on: few, n: 9999, sequels: afterDamage},
	{name: "corrupt-segment", do: each(damageSegment(corrupt)), weight: 4, on: few, n: 9999, sequels: afterDamage},
	{name: "delete-newest-segment", do: each(damageNewestSegment(remove)), weight: 1, on: one},
	{name: "delete-open-segment", do: each(deleteOpenSegment), weight: 1, on: one},
	{name: "corrupt-newest-segment", do: each(damageNewestSegment(corrupt)), weight: 1, on: one, n: 9999},
	{name: "back-up", do: backUp, weight: 4, sequels: afterBackup},
	{name: "stale-snapshots", do: each(staleSnapshots), weight: 1, needs: hasSnapshots, on: some},
	{name: "stale-segment", do: each(staleSegment), weight: 1, on: few, n: 9999},
	{name: "roll-back", do: each(rollBack), weight: 1, on: one, n: 1},
	{name: "wipe", do: each(wipe), weight: 1, on: one},
	{name: "discard-database", do: each(discardDatabase), weight: 2, needs: isDurable, on: few},

	{name: "upgrade", do: each(upgrade), weight: 3, on: some, sequels: afterUpgrade},
	{name: "downgrade", do: each(downgrade), weight: 2, on: some},
	{name: "fix", do: each(fix), weight: 3, needs: hasWrongProgram, on: some},
	{name: "hold-level", do: each(toggleHold), weight: 4, always: true, needs: holdsLevel, on: some, sequels: []string{"wait", "load wait kill"}},
	{name: "flood", do: flood, weight: 4, needs: hasSmallTable, n: 12, sequels: []string{"load", "restart flood load", "load power-failure flood"}},

	{name: "add-observer", do: changeTo(addObserver), weight: 2, needs: changes, n: 1, ms: 4000, sequels: duringChange},
	{name: "add-voters", do: changeTo(addVoters), weight: 2, needs: changes, n: 3, ms: 4000, sequels: duringChange},
	{name: "set-power", do: changeTo(setPower), weight: 3, always: true, needs: changes, on: few, n: 5, sequels: duringChange},
	{name: "remove", do: changeTo(removeMembers), weight: 3, needs: changes, on: few, n: 1, sequels: duringChange},
	{name: "replace", do: changeTo(replaceMembers), weight: 3, always: true, needs: changes, on: few, n: 1, ms: 4000, sequels: duringChange},
	{name: "replace-faulty", do: changeTo(replaceFaulty), weight: 2, needs: changes, n: 1, ms: 4000, sequels: duringChange},
	{name: "replace-all", do: changeTo(replaceAll), weight: 2, needs: changes, n: 1, ms: 8000, sequels: duringChange},
	{name: "miss-plan", do: missPlan, weight: 10, always: true, needs: isListed, on: one, n: 3, sequels: []string{"await-change load start"}},
	{name: "await-change", do: awaitChange, weight: 2, needs: changes},
	{name: "kill-in-switch", do: inSwitch(false), needs: changes, on: some, n: 15, ms: 4000},
	{name: "power-failure-in-switch", do: inSwitch(true), needs: changes, on: some, n: 15, ms: 4000},

	{name: "burst", do: burst, needs: hasBursts},
	{name: "lose-replies", do: loseReplies, needs: hasBursts},
	{name: "deliver-replies", do: deliverReplies, needs: hasBursts},
	{name: "interrupt-scan", do: interruptScan},
	{name: "compact", do: compact, needs: hasBursts},

	{name: "await-version", do: awaitVersion, needs: keepsHistory},
	{name: "drop-version-0", do: each(dropVersion0), needs: keepsHistory},

	{name: "get-sessions", do: getSessions, needs: pursuesGoal},
	{name: "unseat", do: unseat, needs: pursuesGoal},
	{name: "catch-up", do: catchUp, needs: pursuesGoal},
	{name: "solicit", do: solicit, needs: pursuesGoal},
	{name: "attack-backup", do: attackBackup, needs: pursuesGoal},
	{name: "decide", do: decide, needs: pursuesGoal},
	{name: "late-links", do: each(lateLinks), needs: pursuesGoal},
	{name: "hold-snapshots", do: holdBack(message.KindState), needs: pursuesGoal},
	{name: "hold-blocks", do: holdBack(message.KindBlocks), needs: pursuesGoal},
}

// The sequels make combinations frequent that independent choices would rarely produce.
var (
	whileOffline = []string{"load start", "load load start", "load load load start wait"}
	whileCutOff  = []string{"load heal", "load load load heal wait", "load wait load heal"}
	underLoad    = []string{"load", "load wait", "restart"}
	duringOutage = []string{"load", "load wait", "load restart", "load kill load", "traffic power-failure load"}
	afterDamage  = []string{"restart", "restart", "restart load", "load restart", "load kill load", "await-scrub power-failure load"}
	afterBackup  = []string{"load stale-segment restart", "load load stale-snapshots", "load roll-back"}
	afterUpgrade = []string{"load", "downgrade", "load downgrade"}
	afterTricky  = []string{"load fix", "load load fix"}
	afterBinary  = []string{"load load restart", "load text load"}
	duringChange = []string{
		"load", "await-change", "kill-in-switch load", "power-failure-in-switch load", "power-failure-in-switch await-change",
		"kill-in-switch await-change", "kill-in-switch traffic await-change", "power-failure-in-switch traffic await-change",
		"traffic power-failure await-change", "stop await-change load start", "partition await-change load heal",
		"traffic upgrade await-change", "back-up await-change roll-back", "await-change wipe replace-faulty",
	}
)

func hasWrongProgram(c *config) bool { return len(c.Wrong) > 0 }
func hasSnapshots(c *config) bool    { return c.App.snapshots() }
func hasDevices(c *config) bool      { return c.Devices }
func hasBursts(c *config) bool       { return c.Bursts }
func isLossy(c *config) bool         { return c.Lossy }
func holdsLevel(c *config) bool      { return len(c.Hold) > 0 }
func hasSmallTable(c *config) bool   { return c.Sessions > 0 }
func changes(c *config) bool         { return c.Changes }
func isListed(c *config) bool        { return c.Listed }
func isDurable(c *config) bool       { return c.App.durable() }

func kindOf(name string) *kind {
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name }); i >= 0 {
		return &kinds[i]
	}
	return nil
}

// each performs an action on each replica that it names.
func each(do func(*node, action) bool) func(*cluster, action) bool {
	return func(c *cluster, a action) (done bool) {
		for _, n := range c.on(a) {
			done = do(n, a) || done
		}
		return done
	}
}

// wait lets Ms pass.
func wait(c *cluster, a action) bool {
	c.pass(a.duration())
	return true
}

// awaitScrub waits until the running replicas have replaced their damaged snapshots, or must have done so.
func awaitScrub(c *cluster, _ action) bool {
	if c.count((*node).atRisk) == 0 {
		return false
	}
	waiting := func(n *node) bool {
		return n.atRisk() && !slices.ContainsFunc(n.wholeSnapshots(0), func(seq message.Seq) bool { return seq > n.damagedUpTo })
	}
	c.await(scrubTime, func() bool { return c.count(waiting) == 0 })
	for _, n := range c.nodes {
		n.exposed = time.Time{}
	}
	return true
}

// stop stops a replica gracefully and keeps it down until the next start action.
func stop(n *node, _ action) bool {
	n.held = true
	n.stop()
	return true
}

// start starts all replicas that stop has kept down.
func start(c *cluster, _ action) bool {
	held := c.count(func(n *node) bool { return n.held })
	for _, n := range c.machines {
		n.held = false
	}
	c.tend()
	return held > 0
}

// restart stops the replicas gracefully, and starts them when all have stopped.
func restart(c *cluster, a action) bool {
	for _, n := range c.on(a) {
		n.stop()
	}
	c.tend()
	return true
}

// kill kills the replicas at the same moment, just before the Nth write that they make from now on, or at once if N is
// 0. The count includes the writes of later processes, so a crash can strike a start. They stay down for Ms.
func kill(c *cluster, a action) bool { return c.arm(&crash{}, a) }

// powerFailure is like kill, but also tears all writes that were not synced.
func powerFailure(c *cluster, a action) bool { return c.arm(&crash{power: true}, a) }

func (c *cluster) arm(cr *crash, a action) bool {
	for _, n := range c.on(a) {
		if n.afford((*node).mayCrash) {
			cr.victims = append(cr.victims, n)
		}
	}
	cr.downtime = a.duration()
	cr.writes.Store(int64(a.N))
	for _, n := range cr.victims {
		n.crash.Store(cr)
	}
	if a.N == 0 {
		cr.strike()
	}
	return len(cr.victims) > 0
}

// partition cuts the links between the named replicas and the others. Clients still reach all replicas.
func partition(c *cluster, a action) bool {
	for _, n := range c.on(a) {
		for _, other := range c.machines {
			if !slices.Contains(c.on(a), other) {
				c.network.Cut(n.key.Public(), other.key.Public())
			}
		}
	}
	return true
}

// heal ends all partitions.
func heal(c *cluster, _ action) bool {
	for i, n := range c.machines {
		for _, other := range c.machines[:i] {
			c.network.Heal(n.key.Public(), other.key.Public())
		}
	}
	return true
}

func (n *node) limitDisk() {
	n.limited = true
	n.mayCrash()
}

// fillDisk leaves N bytes free, until the replica stops for lack of space.
func fillDisk(n *node, a action) bool {
	if !n.afford((*node).limitDisk) {
		return false
	}
	n.disk.LeaveFree(int64(a.N))
	return true
}

// failSync makes the next sync of any file fail.
func failSync(n *node, _ action) bool {
	if !n.afford((*node).limitDisk) {
		return false
	}
	n.disk.FailSync(syscall.EIO)
	return true
}

// abort makes the application call Block.Abort in its next block, which may be one that a start replays.
func abort(n *node, _ action) bool {
	if !n.afford((*node).limitDisk) {
		return false
	}
	n.aborts.Store(true)
	return true
}

// upgrade restarts a replica with a program that supports one more version.
func upgrade(n *node, _ action) bool {
	n.deployVersion(n.program.version + 1)
	n.cluster.tend()
	return true
}

// downgrade restarts a replica with a program that supports one version less.
func downgrade(n *node, _ action) bool {
	if n.program.version == 0 {
		return false
	}
	n.deployVersion(n.program.version - 1)
	n.cluster.tend()
	return true
}

// fix restarts a replica with the fixed program, and gives it a second to catch up.
func fix(n *node, _ action) bool {
	if !n.needsFix() {
		return false
	}
	n.deployFix()
	n.cluster.pass(time.Second)
	return true
}

// toggleHold restarts a replica as if it were upgraded or downgraded. See config.Hold.
func toggleHold(n *node, _ action) bool {
	n.hold = !n.hold
	n.stop()
	n.cluster.tend()
	return true
}
