package patience

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

const (
	// leastTimeouts is the shortest patience. With two, healthy overloads lose views.
	leastTimeouts = 3

	usualFactor = 4
)

// Judge is one replica's opinion of the primaries of an epoch. Members are named by their indexes.
type Judge struct {
	system  *quorum.System
	records []clock.Duration // by member
	clock   ownClock
	wait    wait
}

// New returns a Judge that has seen no primary.
func New(system *quorum.System, members int, now clock.Instant) Judge {
	return Judge{system: system, records: make([]clock.Duration, members), clock: ownClock{read: now}}
}

// Advance lets time pass. The core calls it in each turn, before [Judge.Time].
func (j *Judge) Advance(now clock.Instant, p Position, timeout clock.Duration) {
	passed := j.clock.advance(now, p, timeout)
	if j.wait.running {
		j.wait.length += passed
	}
}

// BeginTurn forgets the record of a member that becomes the primary.
func (j *Judge) BeginTurn(member int) { j.records[member] = 0 }

// Blame raises the primary's record to the present wait.
func (j *Judge) Blame(primary int) { j.records[primary] = max(j.records[primary], j.wait.length) }

// Depose gives the worst record to a primary that is deposed within its term, because nobody knows how long the wait would
// have become. It reports whether the clients have waited so long that they probably have a backlog.
func (j *Judge) Depose(primary int, timeout, term clock.Duration) (backlog bool) {
	backlog = j.records[primary] > (leastTimeouts-1)*timeout
	j.records[primary] = term
	return backlog
}

// Patience returns the longest wait that a primary may cause.
func (j *Judge) Patience(primary, successor int, timeout, term clock.Duration) clock.Duration {
	record := func(member int) clock.Duration {
		switch member {
		case primary:
			return term
		case successor:
			return 0
		}
		return min(j.records[member], term)
	}
	members := make([]int, 0, 16) // a constant capacity keeps it off the heap
	for member := range j.records {
		members = append(members, member)
	}
	count := j.system.Reach(j.system.Weak(), members, func(a, b int) int { return cmp.Compare(record(b), record(a)) })
	return max(leastTimeouts*timeout, usualFactor*record(members[count-1]))
}

// Clone returns an independent copy.
func (j *Judge) Clone() Judge {
	copied := *j
	copied.records = slices.Clone(j.records)
	return copied
}

// Encode passes on every field that can change, for the fingerprint by which a model checker recognizes a state.
func (j *Judge) Encode(num func(...uint64), flag func(...bool), instant func(...clock.Instant)) {
	for _, record := range j.records {
		num(uint64(record))
	}
	num(uint64(j.clock.lost), j.clock.awaited, uint64(j.wait.length), uint64(j.wait.served))
	flag(j.wait.running)
	instant(j.clock.read, j.clock.stopsAt)
}
