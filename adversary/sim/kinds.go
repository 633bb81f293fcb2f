package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Fault is a kind of fault that Generate can inject.
type Fault struct {
	Name  string
	Group string // the kinds in a group can be enabled or disabled together
	About string
}

// Faults returns all kinds of faults that Generate can inject.
func Faults() (out []Fault) {
	for i := range toleratedFaults {
		out = append(out, toleratedFaults[i].Fault)
	}
	for i := range replicaFaults {
		out = append(out, replicaFaults[i].Fault)
	}
	for i := range goals {
		out = append(out, goals[i].Fault)
	}
	return out
}

// toleratedFaults are the faults that do not make a replica faulty. percent is the probability of the fault in a run in
// which its group is enabled.
var toleratedFaults = []struct {
	Fault
	percent uint64
	add     func(*gen)
}{
	{Fault{"crowd", "clients", "many clients send requests"}, 25, func(g *gen) { g.s.Clients = 6 + g.upTo("crowd", 0, 6) }},
	{Fault{"wide", "clients", "clients send to all replicas at once"}, 40, func(g *gen) { g.s.Wide = true }},
	{Fault{"reopen", "clients", "clients repeatedly open new sessions and resend old requests"}, 60, func(g *gen) {
		g.s.Reopen = 1 + int(g.draw("reopen", 8))
	}},
	{Fault{"evict", "clients", "the session table is so small that new sessions evict others"}, 50, func(g *gen) {
		g.s.Sessions = 1 + int(g.draw("sessions", uint64(g.s.Clients)))
	}},
	{Fault{"reorder", "delays", "messages on a link are reordered"}, 50, func(g *gen) { g.s.Links.InOrder = false }},
	{Fault{"spread", "delays", "message delays are exponential or heavy-tailed"}, 30, func(g *gen) {
		g.s.Links.Spread = []Spread{Exponential, HeavyTail}[g.draw("spread", 2)]
	}},
	{Fault{"loss", "links", "messages are lost"}, 50, func(g *gen) { g.someMessages(&g.s.Links.LossPercent, Drop, 1+g.draw("loss", 20)) }},
	{Fault{"duplicate", "links", "messages are delivered twice"}, 50, func(g *gen) {
		g.someMessages(&g.s.Links.DuplicatePercent, Duplicate, 1+g.draw("duplicate", 20))
	}},
	{Fault{"slow-links", "links", "some messages are delayed much longer than others"}, 50, func(g *gen) {
		g.someMessages(&g.s.Links.SlowPercent, Delay, 1+g.draw("slow", 15))
	}},
	{Fault{"replay", "links", "old messages are replayed"}, 50, (*gen).replays},
	{Fault{"corrupt", "links", "bits flip in transit, which breaks connections"}, 25, func(g *gen) {
		g.s.Rules = append(g.s.Rules, Rule{Do: Corrupt, Percent: 1 + g.draw("corrupt", 4), Begin: g.catchUp, End: g.time()})
	}},
	{Fault{"mute", "links", "messages of one type are dropped: from one replica, to one replica, among all but one, or among all"}, 40, (*gen).mute},
	{Fault{"faint", "links", "half of all PREPAREs or COMMITs are dropped, even after the network heals"}, 12, func(g *gen) {
		g.s.Rules, g.timed = append(g.s.Rules, Rule{Do: Drop, Kinds: []string{g.vote()}, Percent: 50, Always: true}), true
		g.s.Limit = max(g.s.Limit, 80*clock.Second) // each block may wait for one or two retransmissions, and there may be sixty blocks
	}},
	{Fault{"bandwidth", "links", "a link has limited bandwidth and a bounded queue"}, 25, (*gen).bottleneck},
	{Fault{"partition", "links", "the network is split into two sides"}, 35, func(g *gen) { g.cut(Cut{Side: g.replicas(40)}) }},
	{Fault{"one-way", "links", "a partition blocks messages in one direction only"}, 25, func(g *gen) { g.cut(Cut{Side: g.replicas(40), OneWay: true}) }},
	{Fault{"bridge", "links", "two sides of a partition can both reach one replica"}, 20, (*gen).bridge},
	{Fault{"star", "links", "all replicas can reach only one central replica"}, 15, (*gen).star},
	{Fault{"leader", "links", "the current primary is partitioned from the others"}, 20, func(g *gen) { g.cut(Cut{Leader: true, OneWay: g.draw("one-way", 2) == 1}) }},
	{Fault{"flap", "links", "links repeatedly go down and come back up"}, 25, func(g *gen) { g.cut(Cut{Side: g.replicas(40), Flap: 1 + g.duration()/8}) }},
	{Fault{"clog", "links", "a partition holds messages until it ends"}, 25, func(g *gen) { g.cut(Cut{Side: g.replicas(40), Clog: true}) }},
	{Fault{"swizzle", "links", "replicas are disconnected one by one and reconnected in a different order"}, 20, (*gen).swizzle},
	{Fault{"crash", "processes", "processes crash and restart with torn logs"}, 50, func(g *gen) {
		for range 1 + g.draw("crashes", 3) {
			g.crash(Crash{Replica: g.replica(), At: g.time()})
		}
	}},
	{Fault{"effect", "processes", "processes crash between two writes, syncs or sends"}, 50, func(g *gen) {
		for range 1 + g.draw("crashes", 2) {
			g.crash(Crash{Replica: g.replica(), Effect: 1 + int(g.draw("effect", 300))})
		}
	}},
	{Fault{"stop", "processes", "processes shut down gracefully and restart"}, 20, func(g *gen) {
		for range 1 + g.draw("crashes", 3) {
			g.crash(Crash{Replica: g.replica(), At: g.time(), Orderly: true, Handover: true})
		}
	}},
	{Fault{"power", "processes", "a power failure stops all processes at once"}, 15, func(g *gen) { g.crash(Crash{Replica: g.replica(), At: g.time(), All: true}) }},
	{Fault{"pause", "processes", "processes are paused"}, 50, func(g *gen) {
		for range 1 + g.draw("pauses", 2) {
			p := Pause{Replica: g.replica(), From: g.time()}
			p.To = p.From + 2*g.duration()
			g.s.Pauses = append(g.s.Pauses, p)
		}
	}},
	{Fault{"slow-disk", "disks", "disk syncs are slow"}, 100, func(g *gen) {
		d := Disk{Replica: g.replica(), Fault: Slow, From: g.time(), By: clock.Duration(1+g.draw("by", 100)) * clock.Millisecond}
		d.To = d.From + g.duration()
		g.s.Disks = append(g.s.Disks, d)
	}},
	{Fault{"skew", "clocks", "clocks run fast or slow"}, 50, func(g *gen) {
		g.clocks(func(c *Clock) { c.Skew = int64(g.draw("skew", 400_001)) - 200_000 })
	}},
	{Fault{"drift", "clocks", "clocks change their rate over time"}, 50, func(g *gen) {
		g.clocks(func(c *Clock) {
			c.Drift, c.Period = int64(1+g.draw("drift", 200_000)), clock.Duration(20+g.draw("period", 500))*clock.Millisecond
		})
	}},
	{Fault{"grain", "clocks", "clocks have a coarse resolution"}, 50, func(g *gen) {
		g.clocks(func(c *Clock) { c.Grain = clock.Duration(1+g.draw("grain", 16)) * clock.Millisecond })
	}},
	{Fault{"late", "clocks", "timers fire late"}, 50, func(g *gen) {
		g.clocks(func(c *Clock) { c.Late = clock.Duration(1+g.draw("late", 100)) * clock.Millisecond })
	}},
	{Fault{"wall", "clocks", "wall clocks jump forward or back"}, 50, func(g *gen) {
		g.clocks(func(c *Clock) {
			by := clock.Duration(int64(g.draw("wall", 1<<32))-1<<31) * clock.Millisecond
			c.Wall = append(c.Wall, Step{At: g.time(), By: by, Over: g.duration() * clock.Duration(g.draw("slew", 2))})
		})
	}},
	{Fault{"step", "processes", "processes crash right after logging a view change or a stable checkpoint"}, 30, func(g *gen) {
		for range 1 + g.draw("crashes", 4) {
			g.crash(Crash{Replica: g.replica(), Step: 1 + int(g.draw("step", 6))})
		}
	}},
	{Fault{"slow-app", "execution", "execution is slow and falls behind consensus"}, 10, func(g *gen) {
		g.s.ExecMax = clock.Duration(5+g.draw("exec", 25)) * clock.Millisecond
	}},
	{Fault{"bundle", "bundles", "clients send several operations in one request"}, 15, (*gen).bundles},
	{Fault{"delay", "clients", "some clients have a high latency to all replicas"}, 60, (*gen).far},
	{Fault{"swap", "programs", "replicas restart with another release of the application"}, 18, (*gen).swaps},
	{Fault{"keep", "states", "logs are compacted, so lagging replicas need state transfer"}, 100, (*gen).cutLogs},
	{Fault{"break", "states", "processes crash while saving, downloading or installing a snapshot"}, 25, (*gen).crashBetweenWrites},
	{Fault{string(BadState), "states", "the newest snapshot is unreadable at startup"}, 12, func(g *gen) {
		for range 1 + g.draw("bad", 2) {
			g.loseStates(g.replica(), BadState)
		}
	}},
	{Fault{"mend", "programs", "the application has a bug that is fixed while the cluster runs"}, 8, (*gen).mistakes},
	{Fault{string(RottenState), "states", "a running replica finds that a snapshot is damaged"}, 12, func(g *gen) {
		for range 1 + g.draw("rotten", 2) {
			g.loseStatesWhileRunning(g.replica(), RottenState)
		}
	}},
	{Fault{"rise", "levels", "the cluster begins at a lower feature level, and rises during the run"}, 25, func(*gen) {}}, // see drawLevels
	{Fault{"session-flood", "levels", "an attacker fills the session table and replays members' requests"}, 8, (*gen).flood},
	{Fault{"members", "members", "members are added, removed and replaced, with crashes around each switch"}, 20, (*gen).disturbChanges},
	{Fault{"prefer", "repliers", "each client asks only f+1 replicas to reply, and Byzantine replicas fail it"}, 15, func(g *gen) {
		g.s.Prefer, g.s.Until = true, max(g.s.Until, g.s.Decisions, 30) // preferences matter only after a while
	}},
	{Fault{"reads", "reads", "clients also read without ordering, and Byzantine replicas attack the reads"}, 22, (*gen).withReads},
	{Fault{"home", "home", "each client accepts the results of one correct replica alone"}, 22, func(g *gen) { g.s.Home = true }},
	{Fault{"watch", "watch", "clients watch events, and Byzantine replicas lie about them"}, 5, func(g *gen) { g.s.Watch = 1 << g.draw("retention", 8) }},
	{Fault{"dispersal", "dispersal", "blocks are sent in pieces, which Byzantine primaries and relays attack"}, 20, (*gen).withDispersal},
	{Fault{"budget", "budget", "operations use up the budgets of their blocks, and the reply cache is small"}, 15, (*gen).withBudget},
	{Fault{"avoid", "processes", "operators list members that should not lead"}, 25, (*gen).avoid},
	{Fault{"defer-writes", "processes", "durable applications execute before the log has the certificate, and store afterwards"}, 40, func(g *gen) { g.s.DeferWrites = true }},
	{Fault{"proofs", "proofs", "clients have each result certified, and try to get false proofs"}, 7, (*gen).withProofs},
	{Fault{"lost-replies", "links", "up to half of all replies to clients are lost"}, 30, func(g *gen) {
		g.timed = true
		g.s.Rules = append(g.s.Rules, Rule{Do: Drop, Kinds: []string{message.KindReply.String()}, Percent: 20 + g.draw("loss", 31)})
	}},
	{Fault{"small-pool", "pools", "the request pools are so small that they fill up"}, 75, func(g *gen) { g.s.Pool = 2 << g.draw("pool", 4) }},
	{Fault{"request-flood", "pools", "an attacker competes with the clients for space in pools and blocks"}, 75, (*gen).crowd},
	{Fault{"lag", "lags", "a replica falls behind, and load and faults go on while it catches up"}, 12, (*gen).fallBehind},
	{Fault{"greed", "pools", "one client floods a replica with bundles, ordered queries or reads"}, 30, (*gen).greed},
	{Fault{"member-reads", "member-reads", "replicas read for themselves too, and Byzantine ones lie about read points"}, 60, (*gen).withMemberReads},
	{Fault{"query-views", "query-views", "replicas answer reads from views of the state, which a faulty client tries to hold"}, 40, (*gen).withViews},
	{Fault{"calls", "calls", "users cancel and resolve operations and close their clients, whose links and signers fail"}, 25, func(g *gen) { g.s.Calls = 5 << g.draw("calls", 4) }},
	{Fault{"quiet", "quiet", "the clients submit nothing for so long that their sessions and the timeouts age"}, 3, (*gen).withQuiet},
	{Fault{"wrap", "wrap", "windows and the reply cache are small, and a client skips request numbers"}, 25, (*gen).withWrapping},
	{Fault{"real-log", "real-log", "replicas also write the real log, on a disk that fails in the middle of its work"}, 12, (*gen).withRealLog},
	{Fault{"accomplice", "accomplice", "two Byzantine replicas attack the same mechanism in different roles"}, 7, func(*gen) {}}, // see planAccomplice
}

// noFaultWeight returns the weight with which a replica that may fail stays correct. With log compaction or a lag,
// another one is already offline, so that most faults stop the cluster until Heal.
func (g *gen) noFaultWeight() int {
	if g.s.Keep > 0 || g.returns > 0 {
		return 90
	}
	return 6
}

// replicaFault is a fault that makes its replica count as one of the f that may fail.
type replicaFault struct {
	Fault
	weight int
	add    func(g *gen, r int)
}

var replicaFaults = []replicaFault{
	{Fault{string(LostBlocks), "disks", "blocks are missing from a log whose hard state is intact"}, 4, (*gen).loseBlocks},
	{Fault{"liar", "liars", "a replica is Byzantine"}, 89, (*gen).corrupt},
	{Fault{"forger", "liars", "a Byzantine replica also forges every field of every message"}, 1, (*gen).corrupt}, // see withForger
	{Fault{"slow-primary", "liars", "a Byzantine primary censors requests or proposes slowly under load"}, 2, (*gen).underLoad},
	{Fault{"outage", "outages", "votes are dropped for a long time, and then a replica is permanently disconnected"}, 2, (*gen).outage},
	{Fault{"twin", "twins", "two processes run with the same replica key"}, 4, (*gen).twin},
	{Fault{"lost", "lost", "a replica is permanently disconnected"}, 5, func(g *gen, r int) {
		g.timed = true
		g.s.Lost = append(g.s.Lost, r)
	}},
	{Fault{"amnesia", "disks", "a disk is replaced with an empty one"}, 3, func(g *gen, r int) {
		g.crash(Crash{Replica: r, At: g.time(), Amnesia: true})
	}},
	{Fault{"flip", "apps", "a bit flips in the state or the results of an application"}, 8, (*gen).flip},
	{Fault{string(LostSync), "disks", "syncs are silently skipped before a power failure"}, 4, diskFault(LostSync)},
	{Fault{string(StaleRead), "disks", "a restart does not see the last log records"}, 3, diskFault(StaleRead)},
	{Fault{string(OldImage), "disks", "a disk is restored from an old backup"}, 4, diskFault(OldImage)},
	{Fault{string(Rot), "disks", "a log record is damaged"}, 2, diskFault(Rot)},
	{Fault{string(Misdirected), "disks", "a write overwrites another log record"}, 2, diskFault(Misdirected)},
	{Fault{string(SyncError), "disks", "a sync fails"}, 2, diskFault(SyncError)},
	{Fault{string(Full), "disks", "a disk is full"}, 2, diskFault(Full)},
	{Fault{"source", "states", "a Byzantine replica sabotages state transfer"}, 160, (*gen).sabotageTransfer},
	{Fault{string(NoStates), "states", "all snapshots of a replica are missing at startup"}, 8, func(g *gen, r int) { g.loseStates(r, NoStates) }},
	{Fault{string(GoneStates), "states", "all snapshots of a running replica are deleted"}, 8, func(g *gen, r int) {
		at := g.loseStatesWhileRunning(r, GoneStates)
		if g.draw("restart", 2) == 1 {
			g.crash(Crash{Replica: r, At: at + g.duration()/8, Orderly: g.draw("orderly", 2) == 1})
		}
	}},
}

// weight returns the weight of a fault. Snapshot faults are drawn only in runs with log compaction, in which lost blocks
// are also more frequent.
func (g *gen) weight(k *replicaFault) int {
	switch {
	case k.Group == "states" && g.s.Keep == 0 && !g.has[k.Name]:
		return 0
	case k.Name == "slow-primary" && len(g.o.With) > 0 && !g.has[k.Name]: // it would remove the requested faults
		return 0
	case k.Name == string(LostBlocks) && g.s.Keep > 0:
		return 2 * k.weight
	}
	return k.weight
}

// diskFault draws a disk fault and, for most faults, a crash that exposes it. The crash occurs at a time or after a
// number of effects, which short runs also reach.
func diskFault(f DiskFault) func(*gen, int) {
	return func(g *gen, r int) {
		d := Disk{Replica: r, Fault: f, From: g.time()}
		c := Crash{Replica: r, Effect: 1 + int(g.draw("effect", 300))}
		if g.draw("when", 2) == 1 {
			c.At, c.Effect = d.From+g.duration(), 0
			d.To = c.At
		}
		if f != LostSync && f != OldImage {
			d.To = 0
		}
		g.s.Disks = append(g.s.Disks, d)
		if f != SyncError && f != Full {
			g.crash(c)
		}
	}
}

// compactLogs enables log compaction. A small run decides its blocks quickly, so that logs are compacted before Heal.
func (g *gen) compactLogs() {
	s := &g.s
	g.timed = true
	s.Keep, s.Interval = 1+g.upTo("keep", 3, 15), 1+g.upTo("interval", 1, 3)
	s.Window = min(s.Window, s.Interval)
	s.Until = max(s.Decisions, 24+s.Keep+6*s.Interval) + g.upTo("until", 10, 100)
	s.Heal = max(s.Heal, 2*clock.Second)
	if !g.large {
		s.Clients, s.Ahead = max(s.Clients, 2), max(s.Ahead, 3)
		s.SyncMax /= 8 // it also determines how long a snapshot takes
		s.Links.DelayMax = min(s.Links.DelayMax, 5*clock.Millisecond)
	}
	if chance(g.src, "padding", 75) && !g.barred["lag"] {
		s.Padding = 2 + g.upTo("chunks", 3, 24)
	}
	s.Limit = max(s.Limit, 2*60*clock.Second) // a peer that serves a snapshot may be silent for a long time
}

// cutLogs enables log compaction, and takes a correct replica offline until the others have compacted the blocks that it
// lacks. Sometimes any other replica is offline for a part of that time.
func (g *gen) cutLogs() {
	s := &g.s
	if s.Keep > 0 {
		return
	}
	g.compactLogs()
	g.separateMistakes()
	leaves := g.time() / 16
	if g.o.Durable {
		leaves += 100 * clock.Millisecond
	}
	g.latecomer, g.returns = g.mayFail[len(g.mayFail)-1], s.Heal
	g.offline(g.latecomer, leaves, g.returns)
	if chance(g.src, "another", 20) {
		from := g.time() / 2
		g.offline(g.replica(), from, from+g.duration())
	}
}

// offline stops or disconnects a replica for a while.
func (g *gen) offline(r int, from, to clock.Duration) {
	stop := g.draw("how", 2) == 0
	if g.barred["crash"] != g.barred["partition"] {
		stop = g.barred["partition"]
	}
	if stop {
		g.s.Crashes = append(g.s.Crashes, Crash{Replica: r, At: from, Down: to - from, Orderly: g.draw("orderly", 2) == 1})
	} else {
		g.s.Cuts = append(g.s.Cuts, Cut{Side: []int{r}, From: from, To: to})
	}
}

// crashBetweenWrites crashes replicas between two writes of snapshots, views or checkpoints.
func (g *gen) crashBetweenWrites() {
	g.cutLogs()
	for range 1 + g.draw("breaks", 3) {
		g.crash(Crash{Replica: g.replica(), Step: 1 + int(g.draw("step", uint64(g.s.Until)))})
	}
}

// loseStates removes snapshots at a time when the log may already be compacted.
func (g *gen) loseStates(r int, f DiskFault) {
	g.cutLogs()
	at := g.s.Heal * clock.Duration(8+g.draw("late", 8)) / 16
	g.s.Disks = append(g.s.Disks, Disk{Replica: r, Fault: f, From: at})
	g.crash(Crash{Replica: r, At: at, Orderly: g.draw("orderly", 2) == 1})
}

// loseStatesWhileRunning removes snapshots of a running replica, possibly after the cluster has become idle. It returns
// the time of the fault.
func (g *gen) loseStatesWhileRunning(r int, f DiskFault) clock.Duration {
	g.cutLogs()
	at := g.s.Heal * clock.Duration(4+g.draw("late", 20)) / 16
	g.s.Disks = append(g.s.Disks, Disk{Replica: r, Fault: f, From: at})
	return at
}

// loseBlocks makes a replica lose blocks in a crash. In half of the cases another replica crashes at about the same
// time, so that the cluster needs the votes of the first.
func (g *gen) loseBlocks(r int) {
	at := g.time()
	g.s.Disks = append(g.s.Disks, Disk{Replica: r, Fault: LostBlocks, From: at})
	g.crash(Crash{Replica: r, At: at, Orderly: g.draw("orderly", 4) == 0})
	if g.draw("another", 2) == 1 {
		g.crash(Crash{Replica: g.replica(), At: at + g.duration()/4})
	}
}

// crash adds a crash, and draws how long the replica is down.
func (g *gen) crash(c Crash) {
	c.Down = clock.Millisecond + g.duration()
	g.s.Crashes = append(g.s.Crashes, c)
}

// clocks changes the clocks of some replicas.
func (g *gen) clocks(change func(*Clock)) {
	for _, r := range g.replicas(50) {
		i := 0
		for i < len(g.s.Clocks) && g.s.Clocks[i].Replica != r {
			i++
		}
		if i == len(g.s.Clocks) {
			g.s.Clocks = append(g.s.Clocks, Clock{Replica: r})
		}
		change(&g.s.Clocks[i])
	}
}

// underLoad adds a primary that censors some clients or is too slow for all of them. That is detectable only under
// load, with a bound on the latency of each operation. The network must be healthy from the start, or timeouts may
// already have grown, so all faults that would end at Heal are removed.
func (g *gen) underLoad(r int) {
	if len(g.o.Only) == 0 && len(g.s.Lost)+len(g.s.Twins)+len(g.s.Flips)+len(g.s.Mistakes) == 0 {
		g.timed = false
		g.s.Links.LossPercent, g.s.Links.DuplicatePercent, g.s.Links.SlowPercent = 0, 0, 0
		g.s.Pipes, g.s.Rules, g.s.Cuts, g.s.Crashes, g.s.Pauses, g.s.Disks = nil, nil, nil, nil, nil, nil
		for i := range g.s.Clocks {
			g.s.Clocks[i].Wall = nil
		}
	}
	if !slices.Contains(g.mayFail[:g.f], 0) && len(g.s.Changes)+len(g.s.Heavy) == 0 {
		r = 0 // use the first primary instead
	}
	slow := [...]string{"censor", "creep", "slow-drip", "lure", "overstay", "stretch-term"}
	g.s.Byzantine = append(g.s.Byzantine, Liar{Replica: r, Behaviour: slow[g.draw("slow", uint64(len(slow)))]})
	g.loaded = true
}

// load completes an underLoad scenario that has no other faults. The run ends with the load, and does not wait for more
// blocks than a slow primary decides by then.
func (g *gen) load() {
	g.s.Rules = slices.DeleteFunc(g.s.Rules, isFar) // Limit is too short for distant clients
	g.s.Decisions, g.s.Until = min(g.s.Decisions, 20), 0
	g.s.Load = 3 * clock.Second
	if g.s.Keep == 0 { // state transfer may take longer
		g.s.Limit = 2500 * clock.Millisecond * clock.Duration(len(g.s.Faulty())) // each may lead for a term
	}
	g.s.Burst, g.s.Wide = false, true
	g.s.Clients, g.s.Ahead = 4, 2
	g.s.Sessions = 0 // a full table keeps new clients waiting for as long as its sessions are in use (spec X11)
	g.s.Floods = nil
}

// vote draws PREPARE or COMMIT.
func (g *gen) vote() string {
	return [...]message.Kind{message.KindPrepare, message.KindCommit}[g.draw("vote", 2)].String()
}

// bundles makes clients send several operations per request. It varies the number of operations and the size limit of a
// request.
func (g *gen) bundles() {
	g.s.Bundle = 2 << g.upTo("bundle", 3, 7)
	if !g.large || chance(g.src, "short", 50) {
		g.s.OpBytes = opBytesLeast + int(g.draw("op-bytes", 1<<(1+g.upTo("op-bits", 8, 11))))
	}
}
