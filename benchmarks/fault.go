package benchmarks

import (
	"slices"
	"time"
)

// Failure is a way in which a replica or its links can fail.
type Failure string

// All failures. Every Faulty supports Crash and Silence; a Failing may support the others.
const (
	Crash         Failure = "crash"    // Kill, until Start
	Silence       Failure = "silence"  // Pause, until Resume; like Crash if the system does not support it
	Oblivion      Failure = "oblivion" // Kill, until Forget; requires a Forgetting
	SlowProposals Failure = "slow-proposals"
	Equivocation  Failure = "equivocation"
	Censorship    Failure = "censorship"
	GarbageVotes  Failure = "garbage-votes"
	FetchFlood    Failure = "fetch-flood"
	Isolation     Failure = "isolation" // no frames from or to other replicas
	Muteness      Failure = "muteness"  // no frames to other replicas
	Loss          Failure = "loss"      // random loss of frames to other replicas
	Regions       Failure = "regions"   // frames to other replicas are delayed as between five AWS regions
	StalledDisk   Failure = "stalled-disk"
	ClockStep     Failure = "clock-step"     // the monotonic clock jumps ahead once
	ClientFlood   Failure = "client-flood"   // clients with fresh keys keep connecting to all replicas; the replica itself is correct
	MemberFlood   Failure = "member-flood"   // the replica forwards requests of invented clients
	Replacement   Failure = "replacement"    // a new member takes the replica's place; requires a Replacing
	NoReplies     Failure = "no-replies"     // the replica votes correctly, and sends clients no replies
	LateReplies   Failure = "late-replies"   // the same, but it sends them after ReplyDelay
	FalseReplies  Failure = "false-replies"  // the same, but it sends false ones
	FalsePieces   Failure = "false-pieces"   // the replica votes correctly, and forwards false pieces of dispersed blocks
	InvalidPieces Failure = "invalid-pieces" // as primary, it disperses pieces that form no code word
	Restart       Failure = "restart"        // a graceful shutdown and a start; only cluster.Measure supports it
)

// outage names the fault that no failover can end.
const outage = "outage"

// burst affects the load and no replica.
const burst Failure = "burst"

// ReplyDelay is the delay of LateReplies. It is too short for a client to ask other replicas (spec H3).
const ReplyDelay = 40 * time.Millisecond

// Fault is a schedule. By default, some replicas fail after a third of Load.For, which leaves a period to compare with.
// Most recover after two thirds.
type Fault struct {
	Name, About string
	how         Failure
	who         func(f Faulty) []int
	lasting     bool // the replicas do not recover
	turns       bool // until the fault ends, each replica that becomes primary also fails for a while
	links       bool // the replicas themselves are correct, so that more than f may be affected
}

// needsFailing reports whether Failing.Fail produces the fault.
func (f *Fault) needsFailing() bool {
	return !slices.Contains([]Failure{Crash, Silence, Oblivion, Replacement, Restart, burst}, f.how)
}

// ends reports whether replicas recover at a time that the load sets.
func (f *Fault) ends() bool { return f.turns || !f.lasting }

var faults = []Fault{
	{Name: "silent-backup", About: "a backup stops responding for the rest of the run", how: Silence, who: lastBackups(one), lasting: true},
	{Name: "f-down", About: "f backups are killed and stay down", how: Crash, who: lastBackups(Faulty.Tolerates), lasting: true},
	{Name: "primary-down", About: "the primary is killed and stays down", how: Crash, who: primary, lasting: true},
	{Name: "killed-primary", About: "the primary is killed and restarted", how: Crash, who: primary},
	{Name: "killed-backup", About: "a backup is killed and restarted", how: Crash, who: lastBackups(one)},
	{Name: "wiped-backup", About: "a backup loses its disk and returns as a learner (not in class C)", how: Oblivion, who: lastBackups(one)},
	{Name: "replace-member", About: "a new member joins, catches up and replaces a backup (not in class C)", how: Replacement, who: lastBackups(one), lasting: true},
	{Name: "rolling-restart", About: "each replica in turn shuts down gracefully and restarts (always multi-process)", how: Restart, who: everyone, lasting: true, links: true},
	{Name: "stopped-primary", About: "the primary is paused and resumed", how: Silence, who: primary},
	{Name: "stopped-backup", About: "a backup is paused and resumed", how: Silence, who: lastBackups(one)},
	{Name: "two-primaries", About: "the primary and its successor are killed and stay down (needs 7 replicas)", how: Crash, who: twoPrimaries, lasting: true},
	{Name: "turn-again", About: "the primary stops responding, and each successor is paused in turn (needs 7 replicas)", how: Silence, who: primary, lasting: true, turns: true},
	{Name: "slow-primary", About: "the primary delays each proposal by 95% of the timeout, and may lead until its term ends (not in class C)", how: SlowProposals, who: primary},
	{Name: "equivocating-primary", About: "the primary proposes conflicting blocks and votes for both (not in class C)", how: Equivocation, who: primary},
	{Name: "censoring-primary", About: "the primary ignores one client's requests; with --signed=false, it may lead until its term ends (not in class C)", how: Censorship, who: primary},
	{Name: "garbage-votes", About: "a backup sends bad signatures and votes for nonexistent blocks (not in class C)", how: GarbageVotes, who: lastBackups(one)},
	{Name: "fetch-flood", About: "a backup requests the whole chain 1,000 times a second (not in class C)", how: FetchFlood, who: lastBackups(one)},
	{Name: "silent-replier", About: "a backup votes, but sends no replies for the rest of the run", how: NoReplies, who: lastBackups(one), lasting: true},
	{Name: "slow-replier", About: "a backup delays its replies by 40 ms for the rest of the run", how: LateReplies, who: lastBackups(one), lasting: true},
	{Name: "wrong-replier", About: "a backup sends false replies for the rest of the run", how: FalseReplies, who: lastBackups(one), lasting: true},
	{Name: "lying-relays", About: "f backups forward false pieces of blocks for the rest of the run", how: FalsePieces, who: lastBackups(Faulty.Tolerates), lasting: true},
	{Name: "invalid-pieces", About: "the primary disperses blocks in pieces that form no code word", how: InvalidPieces, who: primary},
	{Name: "client-flood", About: "an outsider keeps opening and using sessions with new keys (not in class C)", how: ClientFlood, who: primary, links: true},
	{Name: "member-flood", About: "a backup floods its peers with requests of fake clients (not with --signed=false or in class C)", how: MemberFlood, who: lastBackups(one)},
	{Name: "partition", About: "the primary is cut off from the other replicas, but not from clients", how: Isolation, who: primary},
	{Name: outage, About: "all replicas are cut off from each other, but not from clients", how: Isolation, who: everyone, links: true},
	{Name: "burst", About: "clients send at ten times the rate (needs --rate)", how: burst, who: nobody},
	{Name: "one-way-cut", About: "the primary's messages to the other replicas are dropped", how: Muteness, who: primary},
	{Name: "loss", About: "1% of the frames between replicas are dropped, without TCP retransmission", how: Loss, who: everyone, links: true},
	{Name: "five-regions", About: "links between replicas get the delays of five AWS regions (not in class C)", how: Regions, who: everyone, links: true},
	{Name: "stalled-disk", About: "syncs of the primary's log hang", how: StalledDisk, who: primary},
	{Name: "clock-step", About: "a backup's clock jumps ahead by 10 s (not in class C)", how: ClockStep, who: lastBackups(one), lasting: true},
	{Name: "clock-step-primary", About: "the primary's clock jumps ahead by 10 s (not in class C)", how: ClockStep, who: primary, lasting: true},
}

// Faults returns all schedules.
func Faults() []Fault { return slices.Clone(faults) }

// FaultNames returns the names of all schedules, for Load.Fault.
func FaultNames() []string {
	var names []string
	for _, f := range faults {
		names = append(names, f.Name)
	}
	return names
}

// most returns the highest number of replicas that fail at the same time.
func (f *Fault) most(s Faulty) int {
	if f.turns {
		return len(f.who(s)) + 1
	}
	return len(f.who(s))
}

func findFault(name string) *Fault {
	if i := slices.IndexFunc(faults, func(f Fault) bool { return f.Name == name }); i >= 0 {
		return &faults[i]
	}
	return nil
}

func one(Faulty) int { return 1 }

func nobody(Faulty) []int { return []int{} }

func primary(f Faulty) []int { return []int{f.Primary()} }

func twoPrimaries(f Faulty) []int {
	p := f.Primary()
	return []int{p, (p + 1) % f.Replicas()}
}

func everyone(f Faulty) []int {
	var who []int
	for i := range f.Replicas() {
		who = append(who, i)
	}
	return who
}

// lastBackups selects the replicas that would become primary last, so that they never do during the run.
func lastBackups(count func(Faulty) int) func(Faulty) []int {
	return func(f Faulty) []int {
		var who []int
		for k := range count(f) {
			who = append(who, (f.Primary()+f.Replicas()-1-k)%f.Replicas())
		}
		return who
	}
}
