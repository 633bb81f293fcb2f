package metrics

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// NewReplicaCollector returns a collector of a replica's metrics. It calls current for each scrape, possibly from
// several goroutines, and reports nothing if that returns nil, as it may while the replica starts or restarts. A
// replica that has stopped reports why. Counters begin at 0 with each Replica.
//
// Every metric has the replica's id in the labels "replica" and "replica_id", so one registry can hold the collectors
// of several replicas. To tell the replicas of different clusters apart, register them through
// [prometheus.WrapRegistererWith]. The id is unknown until the replica runs, so the collector is unchecked and cannot
// be unregistered.
func NewReplicaCollector(current func() *pbft.Replica) prometheus.Collector {
	return collector{collect: func(out sink) {
		r := current()
		if r == nil {
			return
		}
		s := replicaScrape{Status: r.Status(), measures: measure.OfReplica(r), members: r.Members(), delays: measure.DelaysOf(r)}
		s.out = sink{out.out, []string{id(s.Replica), id(s.Replica)}}
		s.collectHealth(r.Health() == pbft.Health{})
		s.collectState()
		s.collectRequests()
		s.collectProtocol()
		s.collectPrimaries()
		s.collectMembers()
		s.collectPeers()
		s.collectLinks()
		s.collectDisk()
		s.collectDatabase()
	}}
}

// replicaScrape is one scrape of a replica.
type replicaScrape struct {
	pbft.Status
	measures *measure.Replica
	members  *message.Members
	delays   measure.Delays
	out      sink
}

// stuck reports whether the protocol loop has published nothing for so long that its last values mean nothing.
func (s *replicaScrape) stuck() bool { return s.delays.Loop >= measure.LoopStuck }

// participates reports whether the replica takes part in the protocol. Otherwise it knows nothing of the others.
func (s *replicaScrape) participates() bool { return s.Err == nil && !s.stuck() }

func (s *replicaScrape) collectHealth(passes bool) {
	s.out.flag(ready, passes)
	for kind, text := range s.measures.CurrentProblems() {
		s.out.flag(problem, text != "", measure.ProblemKind(kind).String())
	}
	s.out.value(loopAge, s.delays.Loop.Seconds())
	s.out.value(writeAge, s.delays.Write.Seconds())
	unsigned := func(l transport.Link) bool { return !l.Connected && errors.Is(l.LastErr, crypto.ErrSigner) }
	s.out.flag(signerFails, s.Condition == core.AwaitsSigner || slices.ContainsFunc(s.Links, unsigned))
}

func (s *replicaScrape) collectState() {
	s.out.flag(running, s.Err == nil)
	if s.Err != nil {
		s.out.value(stopped, 1, stopReason(s.Err))
	}
	for c := core.Idle; c <= core.AwaitsSigner; c++ {
		s.out.flag(condition, c == s.Condition && (c == core.AwaitsSigner || !s.stuck()), c.String())
	}
	s.out.flag(isLearner, s.Learner != "")
	s.out.value(level, float64(s.Level.Current))
	s.out.value(appLevel, float64(s.Versions.Played))
}

func stopReason(err error) string {
	switch {
	case errors.Is(err, pbft.ErrClosed):
		return "closed"
	case errors.Is(err, pbft.ErrStateFetched):
		return "state_transfer"
	case errors.Is(err, pbft.ErrRemoved):
		return "removed"
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return "disk_full"
	case errors.Is(err, pbft.ErrDurability):
		return "disk"
	case errors.Is(err, pbft.ErrApplication):
		return "application"
	}
	return "protocol"
}

func (s *replicaScrape) collectRequests() {
	m := s.measures
	s.out.value(operations, float64(m.Operations.Load()))
	s.out.value(postponed, float64(m.Postponed.Load()))
	s.out.value(requests, float64(s.Stats.Requests))
	s.out.value(sourcesHeld, float64(s.Stats.Held))
	s.out.value(bodies, float64(m.BodiesWhole.Load()), "whole")
	s.out.value(bodies, float64(m.BodiesDecoded.Load()), "pieces")
	s.out.value(bodies, float64(s.Stats.Pulled), "pulled")
	s.out.histogram(stages, &m.Propose, "propose")
	s.out.histogram(stages, &m.Agree, "agree")
	s.out.histogram(stages, &m.Wait, "wait")
	s.out.histogram(stages, &m.Execute, "execute")
	s.out.value(pending, float64(s.Pending))
	for i, kind := range readKinds {
		s.out.value(reads, float64(m.Reads[i].Load()), kind)
	}
	s.out.value(viewsOpen, float64(s.Views.Open))
	s.out.value(viewsAwaited, float64(s.Views.Waiting))
	s.out.value(longestQuery, s.Views.Longest.Seconds())
	for i, cause := range interruptionCauses {
		s.out.value(interrupted, float64(m.Interruptions[i].Load()), cause)
	}
	for i, reason := range rejectionReasons {
		s.out.value(rejections, float64(m.Rejections[i].Load()), reason)
	}
	s.out.value(throttled, float64(m.ClientPauses.Load())/1e6)
	s.out.value(paused, float64(m.ClientWaste.Load())/1e9)
	s.out.value(held, float64(m.HeldRequests.Load()))
	s.out.value(busy, s.Busy.Seconds())
	s.out.value(sessions, float64(m.Sessions.Load()))
	s.out.value(sessionsMax, float64(m.SessionsMax))
}

func (s *replicaScrape) collectProtocol() {
	s.out.value(decided, float64(s.Decided.Seq))
	s.out.value(executed, float64(s.Executed))
	s.out.value(stable, float64(s.Stable.Seq))
	s.out.flag(disputed, s.Disputed != 0)
	s.out.value(view, float64(s.View))
	s.out.flag(isPrimary, s.participates() && s.View == s.Target && s.Primary == s.Replica)
	s.out.value(viewTimeout, s.Timeout.Seconds())
	s.out.value(handovers, float64(s.Stats.Handovers))
	for cause, reason := range viewChangeReasons {
		s.out.value(viewChanges, float64(s.measures.ViewChanges[cause].Load()), reason)
	}
}

func (s *replicaScrape) collectPrimaries() {
	s.out.value(complaints, float64(s.measures.ClientComplaints.Load()), "client")
	for _, m := range s.members.List() {
		p := s.measures.Under(m.ID)
		s.out.value(complaints, float64(p.Complaints.Load()), id(m.ID))
		if m.Power == 0 {
			continue
		}
		s.out.value(shortTerms, float64(p.ShortTerms.Load()), id(m.ID))
		s.out.value(primaryOperations, float64(p.Operations.Load()), id(m.ID))
		s.out.value(primarySeconds, time.Duration(p.Led.Load()).Seconds(), id(m.ID))
		s.out.value(primaryWait, time.Duration(p.LongestWait.Load()).Seconds(), id(m.ID))
		_, slow := s.measures.Waits.Load().Under(m.ID)
		s.out.flag(primarySlow, slow, id(m.ID))
		s.out.flag(avoided, slices.Contains(s.Avoided, m.ID), id(m.ID))
	}
}

func (s *replicaScrape) collectMembers() {
	s.out.value(epoch, float64(s.members.Epoch()))
	s.out.value(changes, float64(s.measures.ChangesLeft.Load()))
	s.out.value(members, float64(s.members.Len()))
	if i := s.members.Index(s.Replica); i >= 0 {
		s.out.value(power, float64(s.members.At(i).Power))
	}
	s.out.value(tolerated, float64(s.members.Quorums().F()))
	if s.participates() {
		s.out.value(margin, float64(s.Margin))
	}
	proofs := make(map[message.ReplicaID]int)
	if list := s.measures.Evidence.Load(); list != nil {
		for _, o := range *list {
			proofs[o.Culprit]++
		}
	}
	for _, m := range s.members.List() {
		s.out.value(evidence, float64(proofs[m.ID]), id(m.ID))
	}
}

func (s *replicaScrape) collectPeers() {
	list := s.measures.Peers.Load()
	if list == nil || !s.participates() {
		return
	}
	for _, p := range *list {
		if s.members.Index(p.Replica) < 0 {
			continue
		}
		s.out.flag(peerResponsive, p.Responsive, id(p.Replica))
		if p.LagKnown {
			s.out.value(peerLag, float64(p.Lag), id(p.Replica))
		}
		if p.RoundTrip > 0 {
			s.out.value(peerRoundTrip, p.RoundTrip.Seconds(), id(p.Replica))
		}
	}
}

func (s *replicaScrape) collectLinks() {
	connected := 0
	for i := range s.Links {
		l := &s.Links[i]
		if k := s.members.IndexOfKey(l.Peer); k >= 0 {
			peer := id(s.members.At(k).ID)
			s.out.flag(peerConnected, l.Connected, peer)
			s.out.value(peerSent, float64(l.BytesOut), peer)
			s.out.value(peerReceived, float64(l.BytesIn), peer)
			s.out.value(peerPaused, float64(s.measures.MemberWaste(s.members.At(k).ID).Load())/1e9, peer)
		} else if l.Connected {
			connected++
		}
	}
	s.out.value(clients, float64(connected))
	s.out.value(signatures, float64(s.Checked))
	s.out.value(dropped, float64(s.Frames.Refused), "invalid")
	s.out.value(dropped, float64(s.Frames.Stale), "stale")
	for why, n := range s.Stats.Drops {
		s.out.value(dropped, float64(n), strings.ReplaceAll(core.Drop(why).String(), "-", "_"))
	}
}

func (s *replicaScrape) collectDisk() {
	m := s.measures
	s.out.histogram(syncs, &m.Sync)
	s.out.value(logFirst, float64(s.Room.First))
	s.out.value(diskUsed, float64(s.Room.Log), "log")
	s.out.value(diskUsed, float64(s.Room.Snapshots), "snapshots")
	if free, known := leastFree(m); known {
		s.out.value(diskFree, float64(free))
	}
	s.out.histogram(snapshots, &m.Snapshot)
	s.out.histogram(snapshotPauses, &m.SnapshotPause)
	s.out.value(snapshotFailures, float64(m.SnapshotFailures.Load()))
	s.out.flag(snapshotsBlocked, s.Room.Differ != "", "differ")
	s.out.flag(snapshotsBlocked, s.Room.Unrestorable != "", "unrestorable")
	left := uint64(0)
	if f := s.Room.Fetching; f != nil {
		left = f.Of - f.Bytes
	}
	s.out.value(transferLeft, float64(left))
}

func (s *replicaScrape) collectDatabase() {
	db := s.measures.State()
	if db == nil {
		return
	}
	s.out.value(diskUsed, float64(db.UsedBytes()), "state")
	hits, misses := db.Lookups()
	s.out.value(stateLookups, float64(hits), "hit")
	s.out.value(stateLookups, float64(misses), "miss")
	if backlog, known := db.CompactionBacklog(); known {
		s.out.value(stateBacklog, float64(backlog))
	}
}

// leastFree returns the free space of the log's disk or the state's, whichever has less.
func leastFree(m *measure.Replica) (free int64, known bool) {
	free, known = m.FreeBytes()
	db := m.State()
	if db == nil {
		return free, known
	}
	if ofState, ok := db.FreeBytes(); ok && (!known || ofState < free) {
		return ofState, true
	}
	return free, known
}
