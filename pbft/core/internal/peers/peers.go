// Package peers keeps what the other members report about themselves, measures the round trips to them, and derives the
// durations of all timers from those (spec S1, S5, T2, T5).
//
// A fixed timeout is either too short for a wide network or too long for a local one. A timeout that follows the primary's
// latency lets a faulty primary choose it. So each replica pings all members, and takes the round trip within which a quorum
// answers. A STATUS is not signed, and a faulty member can report anything in it.
//
// These invariants make the results trustworthy:
//   - A claim counts only if a weak quorum makes it, as in [Table.WeakDecided]. A single member's claim affects how that
//     member is treated, and otherwise only the timing. It can cause the bounded rest of [Table.VoterNeedsRest], let the term of an
//     idle primary run (spec R2), or make the timers wait within the term while it pulls inherited blocks (spec T8).
//   - The timeout lies between the floor and the cap, whatever was measured.
//   - A round trip during which this process was paused is no sample.
package peers

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Table is what a replica knows about the other members and the network.
type Table struct {
	*part.Env

	peers  []peer // by member; this replica's own entry stays empty
	nonce  uint64
	pinged [pingsKept]clock.Instant // by nonce
	armed  clock.Instant            // deadline of the last Output

	backoff, backoffMax int // the exponent k of T3, and its limit

	quorumRTT clock.Duration // Q of T2 as of the last ping, 0 while unknown
	baseRTT   clock.Duration // least recent Q, which queues on the links do not inflate
	syncCost  clock.Duration // 99th percentile of the time to verify and sync, as the driver measured it
	extra     clock.Duration // further time that the driver asks for
	blockTime clock.Duration // moving average of the wait for a decision, counting that of a small block as zero
	busyFrom  clock.Instant  // the last decision, if it left blocks in flight
	distant   bool           // the last PREPAREs took long enough for a sync (spec N7)
}

// Report is what a member has reported about itself, and what was measured of it. Its Status is only a hint (spec S1).
type Report struct {
	Status    message.Status
	Heard     clock.Instant  // when that status arrived
	Answered  clock.Instant  // when its last pong arrived, or else when this core started (spec V9)
	Echo      uint64         // the newest ping that it has answered, or 0
	Least     clock.Duration // its shortest recent round trip
	RoundTrip clock.Duration // smoothed, or 0 while it is unknown
}

type peer struct {
	Report

	variation clock.Duration // of RoundTrip
	trip      clock.Duration // shortest round trip that ended since the last ping, 0 if none
	lag       lag
}

// New returns a table without reports. It keeps the measurements in previous, which is of an earlier epoch or nil.
func New(env *part.Env, previous *Table) *Table {
	t := &Table{Env: env, peers: make([]peer, env.N)}
	for d := t.Floor; d < t.Cap && t.backoffMax < 62; d *= 2 {
		t.backoffMax++
	}
	for i := range t.peers {
		t.peers[i].Answered = t.Now
	}
	if previous != nil {
		t.inherit(previous)
	}
	return t
}

func (t *Table) inherit(old *Table) {
	for i := range t.peers {
		if k := old.Members.Index(t.Members.At(i).ID); k >= 0 {
			p := &old.peers[k]
			t.peers[i] = peer{Answered: p.Answered, Least: p.Least, RoundTrip: p.RoundTrip, variation: p.variation}
		}
	}
	t.syncCost, t.quorumRTT = old.syncCost, t.estimateQuorumRTT()
}

// Of returns what is known of member i.
func (t *Table) Of(i int) Report { return t.peers[i].Report }

// OnStatus records the status of peer i, which must be of this epoch, and measures the round trip of a pong.
func (t *Table) OnStatus(i int, m *message.Status) {
	p := &t.peers[i]
	if m.Echo != 0 {
		p.Answered = t.Now
		t.onPong(p, m.Echo)
	}
	p.Heard = t.Now
	p.Status = *m
	p.Status.Mute = m.Mute && t.Quorums.Power(i) > 0 // an observer has no vote to regain (spec G2)
	t.noteLag(p)
}

// Silent reports whether peer i has answered no ping for a whole timeout. Learners answer none (spec R4).
func (t *Table) Silent(i int) bool { return t.Now.Sub(t.peers[i].Answered) > t.Timeout() }

// Unheard reports whether peer i has sent no status for a whole timeout.
func (t *Table) Unheard(i int) bool { return t.Now.Sub(t.peers[i].Heard) > t.Timeout() }

// Responsive reports whether member i has recently answered a ping.
func (t *Table) Responsive(i int) bool {
	echo := t.peers[i].Echo
	return echo > 0 && t.nonce-echo < pingsKept && t.Now.Sub(t.pinged[echo%pingsKept]) <= 2*t.unit()
}

// Margin returns by how much the voting power of this replica and of the members that recently answered a ping exceeds
// a quorum. Learners do not answer.
func (t *Table) Margin() int64 {
	power := t.Power(func(i int) bool { return t.Responsive(i) || i == t.Self && !t.Learner() })
	return int64(power) - int64(t.Quorums.Quorum())
}

// CutOff reports whether no weak quorum has sent a status for a timeout. Pulls of ranges would then only time out, and
// leave this replica backing off from all members when it returns.
func (t *Table) CutOff() bool {
	return t.PeerPower(func(i int) bool { return !t.Unheard(i) }) < t.Quorums.Weak()
}

// QuorumHeard returns when this replica last had the statuses of a quorum. It is zero while the replica is far behind,
// and so cannot tell whether its requests are still owed (spec T13).
func (t *Table) QuorumHeard() clock.Instant {
	if t.FarBehind() {
		return clock.Instant{}
	}
	heard := func(i int) clock.Instant {
		if i == t.Self {
			return t.Now
		}
		return t.peers[i].Heard
	}
	latestFirst := func(a, b clock.Instant) int { return cmp.Compare(b.Nanos(), a.Nanos()) }
	at, _ := kernel.Quantile(t.Quorums, t.Quorums.Quorum(), func(int) bool { return true }, heard, latestFirst)
	return at
}

// WeakDecided returns the highest seq that a weak quorum of peers reports as decided. At least one of them is correct.
func (t *Table) WeakDecided() message.Seq {
	s, _ := kernel.Quantile(t.Quorums, t.Quorums.Weak(), t.IsPeer, func(i int) message.Seq { return t.peers[i].Status.Decided }, kernel.Descending)
	return s
}

// KnownDecided returns the highest seq that this replica or a weak quorum has decided.
func (t *Table) KnownDecided() message.Seq { return max(t.Decided().Seq, t.WeakDecided()) }

// FarBehind reports whether a weak quorum has decided more than an interval beyond this replica. Silent members do not
// count: their turns are skipped (spec V9), so the views would spin if all others declined in their favour.
func (t *Table) FarBehind() bool {
	return t.PeerPower(func(i int) bool { return !t.Silent(i) && t.peers[i].Status.Decided > t.Decided().Seq+t.Interval }) >= t.Quorums.Weak()
}

// BackupsBehind reports whether no quorum keeps up with the primary's execution. Faulty members alone cannot feign
// that.
func (t *Table) BackupsBehind() bool {
	return t.PeerPower(func(i int) bool { return t.peers[i].Status.Behind && !t.Silent(i) }) >= t.Quorums.Weak()
}
