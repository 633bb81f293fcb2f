package replicasim

import (
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// scrubTime is how long a replica may need to notice and replace a lost snapshot.
const scrubTime = 15 * time.Minute

// injuries records the faults that were injected into one replica. The fault budget is computed from them, and they
// decide which errors of the replica are justified.
type injuries struct {
	byzantine bool
	amnesic   bool // its disk was wiped or rolled back, so it counts against f permanently (spec R4)
	limited   bool // its disk may be full, or a sync or its application may fail

	everDamaged bool // its log or its snapshots

	// These are cleared when the cluster has settled.
	logDamaged       bool // in an older segment
	snapshotsDamaged bool
	damagedUpTo      message.Seq // the newest snapshot that may be damaged
	dependent        bool        // it may be unable to rebuild its state without the others

	// exposed is the time of damage to the snapshots of the running process, which may now hold the only copy of the
	// replica's state. It is zero if there was none.
	exposed time.Time
}

// faulty reports whether a replica counts against f.
func (n *node) faulty() bool {
	wrongAlone := len(n.cluster.config.Wrong) < n.cluster.config.Replicas && n.program.wrong
	return n.byzantine || n.amnesic || wrongAlone
}

func (n *node) atRisk() bool { return !n.exposed.IsZero() && time.Since(n.exposed) < scrubTime }

// noteStop records that the process has ended. A graceful stop saves the state.
func (n *node) noteStop(graceful bool) {
	n.dependent = n.dependent || n.atRisk() && !graceful
	n.exposed = time.Time{}
}

// mayCrash records that the process may end at any time without saving its state.
func (n *node) mayCrash() { n.dependent = n.dependent || n.atRisk() }

// keepsRunning reports whether the replica runs, and no fault that was injected so far can end its process.
func (n *node) keepsRunning() bool {
	// A crash strikes all its victims, including those that a later crash has taken over.
	threatens := func(other *node) bool { c := other.crash.Load(); return c != nil && slices.Contains(c.victims, n) }
	p := n.running()
	return p != nil && !p.over() && !n.limited && !slices.ContainsFunc(n.cluster.machines, threatens)
}

// loseSnapshots records damage to snapshots. The replica can replace them by itself only if it keeps running, and if a
// new snapshot is as good as the old ones, which is not so for a lossy or wrong application.
func (n *node) loseSnapshots() {
	cfg := &n.cluster.config
	n.everDamaged, n.snapshotsDamaged, n.exposed = true, true, time.Now()
	for _, seq := range n.snapshots() {
		n.damagedUpTo = max(n.damagedUpTo, seq)
	}
	if !n.keepsRunning() || cfg.Lossy || len(cfg.Wrong) > 0 {
		n.dependent = true
	}
}

func (n *node) loseBlocks() { n.everDamaged, n.logDamaged, n.dependent = true, true, true }

func (n *node) loseVotes() { n.amnesic = true }

// needsSnapshot reports whether a running replica lags behind the compacted logs of all correct peers that are ahead of it.
// It then lacks the state, and cannot help to certify a snapshot.
func (n *node) needsSnapshot() bool {
	p := n.running()
	if p == nil || p.replica == nil {
		return false
	}
	decided, lags := p.replica.Status().Decided.Seq, false
	for _, other := range n.cluster.nodes {
		if q := other.running(); q != nil && q.replica != nil && !other.faulty() {
			s := q.replica.Status()
			if s.Decided.Seq > decided && s.Room.First <= decided+1 {
				return false
			}
			lags = lags || s.Decided.Seq > decided
		}
	}
	return lags
}

// recoverable reports whether the cluster can recover from all injuries in principle, in every epoch that still
// matters. Either f+1 correct voters have all their files, so that the others can fetch what they lack, or a quorum has
// its state and can certify new snapshots.
func (c *cluster) recoverable() bool {
	return !slices.ContainsFunc(c.lists, func(list *message.Members) bool {
		f := list.Quorums().F()
		impaired := c.power(list, func(n *node) bool { return n.faulty() || n.dependent || n.needsSnapshot() })
		intact := c.power(list, func(n *node) bool { return !n.faulty() && !n.dependent && !n.snapshotsDamaged })
		onlyWrong := !c.config.Changes && c.count(func(n *node) bool { return n.byzantine || n.amnesic }) == 0
		return c.power(list, (*node).faulty) > f && !onlyWrong || intact <= f && (impaired > f || c.outrun)
	})
}

// afford records an injury if the fault budget allows it, and reports whether it does.
func (n *node) afford(injure func(*node)) bool {
	before := n.injuries
	injure(n)
	if !n.cluster.recoverable() {
		n.injuries = before
		return false
	}
	return true
}
