package transfer

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file decides when state transfer needs the operator. No report rests on the word of faulty members alone, since
// they could otherwise talk an operator into a consent (spec C7, C8).

const (
	// unconfirmedAfter is how long a lagging replica waits for a checkpoint certificate before it tells its operator.
	unconfirmedAfter = 5 * clock.Second
	// silenceMax is for how many rounds of questions a silent member's last offers count. They end before
	// unconfirmedAfter, because a member that is cut off may have something better by now.
	silenceMax = int(unconfirmedAfter / repeatCheckpoints)
	// shortageAfter is how long a replica waits for a new snapshot before it tells its operator.
	shortageAfter = 30 * clock.Second
)

// condition is the time since which something has been true without a break.
type condition struct{ since clock.Instant }

func (c *condition) note(holds bool, now clock.Instant) {
	switch {
	case !holds:
		c.since = clock.Instant{}
	case c.since.IsZero():
		c.since = now
	}
}

func (c *condition) lasted(d clock.Duration, now clock.Instant) bool {
	return !c.since.IsZero() && now.Sub(c.since) >= d
}

// problems holds the conditions that are reported if they last.
type problems struct {
	unconfirmed condition // see Fetcher.needsConsent
	unserved    condition // see Fetcher.unserved
	scarce      condition // see Machine.scarce
}

func (m *Machine) noteProblems(now clock.Instant) {
	m.problems.unconfirmed.note(m.fetcher.needsConsent(now), now)
	m.problems.unserved.note(m.fetcher.unserved(now), now)
	m.problems.scarce.note(m.scarce(), now)
}

// Unconfirmed returns a snapshot that this replica would download if it had a matching checkpoint certificate. It
// returns nil unless the replica has waited for some time, and has no other way to catch up.
func (m *Machine) Unconfirmed(now clock.Instant) (best *message.SnapshotCert) {
	f := m.fetcher
	if !f.needsConsent(now) || !m.problems.unconfirmed.lasted(unconfirmedAfter, now) {
		return nil
	}
	for _, c := range f.offers(now) {
		if !f.mayBeConfirmed(c) && (best == nil || f.compare(c, best) < 0) {
			best = c
		}
	}
	return best
}

// needsConsent reports whether this replica lacks a checkpoint certificate, and a quorum that includes it has no better
// offer. Each quorum has a correct member that has passed the snapshot, and that keeps either the blocks or a confirmed
// snapshot (spec C5). So faulty members cannot cause this, even if they are the only ones that it hears.
func (f *Fetcher) needsConsent(now clock.Instant) bool {
	if f.target != nil || f.missingSince.IsZero() || len(f.questions) == 0 {
		return false
	}
	return f.quorumWithSelf(func(s *source) bool { return f.exhausted(s, now) })
}

// exhausted reports whether a source has recently said what it has, and that is neither the missing blocks nor a
// snapshot that this replica may yet download without consent.
func (f *Fetcher) exhausted(s *source, now clock.Instant) bool {
	if s.silence > silenceMax || s.offersBlocks(f.next, f.newestCertified) && f.believesOffers(now) {
		return false
	}
	if s.holds == nil {
		return s.heard
	}
	ahead := func(c message.SnapshotCert) bool { return c.Seq >= f.next }
	questioned := func(c message.SnapshotCert) bool { return slices.Contains(f.questions, c.Seq) }
	return !slices.ContainsFunc(s.holds.Snapshots, ahead) || slices.ContainsFunc(s.holds.Snapshots, questioned)
}

// unserved reports whether f+1 members have compacted a block that this replica needs or it cannot execute block 1, and nobody
// offers a snapshot that it can download.
func (f *Fetcher) unserved(now clock.Instant) bool {
	if !f.skipsHistory && !f.weak(func(s *source) bool { return s.holds != nil && s.holds.First > f.next }) {
		return false
	}
	_, offer := f.best(now)
	return offer == nil
}

// scarce reports whether this replica is stranded, and no correct peer is known to have a snapshot either. The log of a
// restored cluster begins above block 1, but its founders have the backup.
func (m *Machine) scarce() bool {
	k := m.keeper
	wholeLog := k.cfg.Members.Epoch() == 0 && k.first <= k.cfg.Root+1
	return m.stranded() && !wholeLog && !m.fetcher.weak((*source).hasSnapshot)
}

// Shortage describes a lasting lack of snapshots, because of which this replica or its peers cannot catch up. It returns
// "" if there is none.
func (m *Machine) Shortage(now clock.Instant) string {
	switch {
	case m.problems.unserved.lasted(shortageAfter, now) && m.fetcher.skipsHistory:
		return "this replica cannot catch up, because its program does not support version 0, and its peers offer no snapshot of a supported version"
	case m.problems.unserved.lasted(shortageAfter, now):
		return "this replica cannot catch up, because its peers have compacted their logs and offer no snapshot that it can use"
	case m.problems.scarce.lasted(shortageAfter, now):
		return "this replica cannot help a lagging peer, because its log is compacted and it has no snapshot that a peer could download"
	}
	return ""
}
