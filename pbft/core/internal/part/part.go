// Package part has what the parts of the policy share: the packages peers, pulls, pool and pacemaker.
package part

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Env is the surroundings of a part. The parts of one core embed the same Env, so their code reads the kernel with calls such
// as c.View(), and acts through c.Post and c.Actions. Members are named by their index unless a name says ID.
type Env struct {
	kernel.Handles

	Members  *message.Members
	Quorums  *quorum.System
	N        int // the number of members
	Self     int
	ID       message.ReplicaID // of Self
	Epoch    message.Epoch
	Root     message.Point
	Interval message.Seq

	Floor, Cap clock.Duration // of the timeout (spec T2)

	Now   clock.Instant // of the last input
	Stats Stats
}

// Stats has the fields of core.Stats.
type Stats struct {
	Prepares, Commits, Suspects, Slow, ViewChanges, Views, Handovers, Fetches, Pulled, Pauses, Requests, Held uint64

	Drops [kernel.DropCount]uint64
}

// Drop counts an ignored message.
func (c *Env) Drop(why kernel.Drop) { c.Stats.Drops[why]++ }

// AdvanceClock sets Now, which never goes back.
func (c *Env) AdvanceClock(now clock.Instant) { c.Now = Latest(c.Now, now) }

// Due reports whether a timer has fired. The zero instant is a timer that is off.
func (c *Env) Due(at clock.Instant) bool { return !at.IsZero() && !c.Now.Before(at) }

// IsPeer reports whether member i is another replica than this one.
func (c *Env) IsPeer(i int) bool { return i != c.Self }

// PeerPower returns the voting power of the other members for which counts is true.
func (c *Env) PeerPower(counts func(i int) bool) uint64 {
	return c.Power(func(i int) bool { return i != c.Self && counts(i) })
}

// AnyPeer reports whether counts is true for another member, even an observer.
func (c *Env) AnyPeer(counts func(i int) bool) bool {
	for i := range c.N {
		if i != c.Self && counts(i) {
			return true
		}
	}
	return false
}

// AcceptedAt returns when the block at s was accepted, or zero if it was inherited or pulled.
func (c *Env) AcceptedAt(s message.Seq) clock.Instant {
	if n := c.Block(s); n != nil {
		return n.Notes.Accepted
	}
	return clock.Instant{}
}

// Earliest returns the earlier of two instants. A timer that is off stays off.
func Earliest(timer, at clock.Instant) clock.Instant {
	if at.Before(timer) {
		return at
	}
	return timer
}

// Latest returns the last of some instants.
func Latest(list ...clock.Instant) (last clock.Instant) {
	for _, t := range list {
		if t.After(last) {
			last = t
		}
	}
	return last
}

// First returns the timer that fires first, or zero if all are off.
func First(timers ...clock.Instant) (first clock.Instant) {
	for _, t := range timers {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

// Btoi returns 1 for true, and 0 for false.
func Btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
