// Package health decides whether a replica is live and ready. It judges only by the replica's own progress and by what
// the protocol loops of its peers have sent, because a connection stays open for seconds after its peer has stopped or
// the network has failed. No rule of the protocol depends on it.
//
// The package owns no goroutine and reads no clock. The loop and the syncer report to a Monitor, and the verdicts are
// computed when somebody asks, so they are right even if those goroutines are stuck.
package health

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The limits of the checks. Each grows with a long minimum timeout, because pings are sent twice in that time.
const (
	silentAfter  = 2500 * clock.Millisecond // a member that has answered no ping for this long is out of contact
	behindAfter  = 5 * clock.Second         // a replica may take this long to get where its peers are
	stalledAfter = 5 * clock.Second         // it may execute nothing for this long, which covers a view change
	stuckAfter   = 60 * clock.Second        // a turn of the loop or a write of the log may take this long
)

// Report has the outcome of each check, which is nil if it passes. See pbft.Health.
type Report struct {
	Running, Loop, Log                     error
	Quorum, CaughtUp, Progress, NonLearner error
	Voting, Reachable, Files               error
}

// Monitor collects what the checks need. Its methods are safe for concurrent use.
type Monitor struct {
	self    message.ReplicaID
	learner bool
	floor   clock.Duration // the minimum timeout
	started clock.Instant

	writing atomic.Int64 // when the syncer began its current operation, or 0

	mu       sync.Mutex
	members  *message.Members
	peers    peers
	own      core.Status
	turned   clock.Instant // the last turn of the loop, or its last attempt to sign
	advanced clock.Instant // the last turn that executed a block or had nothing to do
	catchUp  catchUp
}

// New returns the monitor of a replica that starts now. Observe must be called before Check.
func New(now clock.Instant, cfg *core.Config) *Monitor {
	return &Monitor{self: cfg.Self, learner: cfg.Learner, floor: cfg.TimeoutFloor, started: now, turned: now, advanced: now}
}

// limit returns d, or more if pings are too rare for it.
func (m *Monitor) limit(d clock.Duration) clock.Duration { return max(d, 2*m.floor) }

// Hear records a member's status, which may be the answer to a ping.
func (m *Monitor) Hear(now clock.Instant, from message.ReplicaID, s *message.Status) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if from == m.self {
		return
	}
	if !now.Before(m.peers.contactEnds) { // it must catch up again after it was cut off or paused
		m.catchUp = catchUp{}
	}
	if s.Echo != 0 && m.peers.byID[from].answered.IsZero() && m.members.Votes(from) && now.Sub(m.started) < m.limit(silentAfter) {
		m.catchUp = catchUp{} // the voters that have answered first may be behind too
	}
	m.peers.hear(now, from, s)
	m.peers.summarize(now, m)
}

// Observe records the state of the core after a turn of the loop.
func (m *Monitor) Observe(now clock.Instant, members *message.Members, s *core.Status) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.Applied != m.own.Applied || idle(s) || idle(&m.own) {
		m.advanced = now
	}
	m.own, m.turned = *s, now
	if members != m.members {
		m.members = members
		m.peers.summarize(now, m)
	}
	if !now.Before(m.peers.contactEnds) {
		m.catchUp = catchUp{}
		return
	}
	m.catchUp.observe(now, s, m.peers.front, m.limit(behindAfter))
}

func idle(s *core.Status) bool { return s.Condition == core.Idle && s.Applied >= s.Decided.Seq }

// Writing records when the syncer began its current operation on the log. The zero instant means that it has returned.
func (m *Monitor) Writing(since clock.Instant) { m.writing.Store(since.Nanos()) }

// WriteAge returns how long the current operation on the log has lasted, or 0 if there is none.
func (m *Monitor) WriteAge(now clock.Instant) clock.Duration {
	if began := clock.At(m.writing.Load()); !began.IsZero() {
		return max(now.Sub(began), 0)
	}
	return 0
}

// Signing records that an attempt to sign a vote has ended. The loop is not stuck while it waits for an external signer
// that is slow or fails, and a restart would not repair the signer.
func (m *Monitor) Signing(now clock.Instant) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.turned = now
}

// Check runs all checks except Running, Reachable and Files.
func (m *Monitor) Check(now clock.Instant) (r Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d := now.Sub(m.turned); d > m.limit(stuckAfter) {
		r.Loop = fmt.Errorf("the protocol loop has not run for %v; take a goroutine dump and restart the replica", d.Round(clock.Second))
	}
	if d := m.WriteAge(now); d > stuckAfter {
		r.Log = fmt.Errorf("a write to the log has not returned for %v; check the disk", d.Round(clock.Second))
	}
	if m.learner && m.members.Votes(m.self) {
		r.NonLearner = errors.New("this replica is a learner and counts as failed; to replace it, stop it and run 'twothirds member successor --config node.toml'")
	}
	if m.own.Mute {
		r.Voting = fmt.Errorf("this replica may have forgotten votes of view %d, and votes fully from the next view on, which begins within a term", m.own.View)
	}
	r.Quorum, r.CaughtUp, r.Progress = m.peers.check(now, m), m.catchUp.check(&m.own, m.peers.front), m.checkProgress(now)
	return r
}

// checkProgress allows for four view timeouts without their backoff, which says nothing about a working cluster.
func (m *Monitor) checkProgress(now clock.Instant) error {
	s, d := &m.own, now.Sub(m.advanced)
	if idle(s) || d <= max(stalledAfter, 4*m.floor, 4*(s.Timeout>>s.Backoff)) {
		return nil
	}
	what := s.Explain()
	if s.Applied < s.Decided.Seq {
		what = fmt.Sprintf("the execution of block %d, which is decided", s.Applied+1)
	}
	return fmt.Errorf("no block was executed for %v; waiting for %s", d.Round(clock.Second), what)
}
