package caller

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// levelRepeat is the least time between two questions for the feature level. They are rare, because replicas of older
// releases count them as malformed frames.
const levelRepeat = 30 * clock.Second

// wholeBytesMax is the size of a call up to which an external signer may get it whole without a question for the level.
// With the other fields of a request, that stays within the 4,096 bytes that AWS KMS signs.
const wholeBytesMax = 4096 - 256

// levelWait is how long a longer call waits for the answers. Replicas of releases 0.1 and 0.2 never answer.
const levelWait = 2 * clock.Second

// level is what the members have said about the feature level (spec X12).
type level struct {
	reported  uint32        // the highest level that f+1 members have reported
	askAfter  clock.Instant // they are not asked again before this time
	waitUntil clock.Instant // when the wait for the answers to askLevel ends; zero once they have been used
}

// Level returns the highest feature level that the cluster is known to have begun.
func (c *Caller) Level() uint32 {
	known := max(c.cfg.Level, c.level.reported)
	if c.members.Epoch() > 0 {
		return max(known, message.ChangeLevel)
	}
	return known
}

// NoteLevel records the feature level in a member's EPOCH message.
func (c *Caller) NoteLevel(member int, level uint32) {
	c.reports[member].belowDigest = level < message.DigestLevel
	c.reports[member].level = level
	if level <= c.level.reported {
		return
	}
	for _, r := range c.reports {
		if r.level > c.level.reported && c.power(func(i int) bool { return c.reports[i].level >= r.level }) >= c.members.Quorums().Weak() {
			c.level.reported = r.level
		}
	}
}

// NeedLevel reports whether the cluster is known to have begun a feature level. If it is not, the next Output asks the
// members, unless they were asked recently.
func (c *Caller) NeedLevel(level uint32, now clock.Instant) bool {
	if c.Level() >= level {
		return true
	}
	if !now.Before(c.level.askAfter) {
		c.fetchDue, c.level.askAfter = true, now.Add(levelRepeat)
	}
	return false
}

// nextNeedsLevel reports whether the next call could be too long for the signer, unless the members report a level that
// the client does not know of yet (spec X12).
func (c *Caller) nextNeedsLevel() bool {
	x := c.queue.front
	return c.cfg.External && c.session.live() && x != nil && x.size > wholeBytesMax && c.Level() < message.DigestLevel
}

// askLevel asks the members for the level if the next call needs it. If too few have answered the last question, calls
// go on without a new one for levelRepeat.
func (c *Caller) askLevel(now clock.Instant) {
	l := &c.level
	if !c.nextNeedsLevel() || c.cutOff() || !l.waitUntil.IsZero() && now.Before(l.waitUntil.Add(levelRepeat)) {
		return
	}
	c.fetchDue, l.waitUntil, l.askAfter = true, now.Add(levelWait), now.Add(levelRepeat)
	for i := range c.reports {
		c.reports[i].belowDigest = false
	}
}

// awaitsLevel reports whether the next call must wait for the answers to askLevel.
func (c *Caller) awaitsLevel(now clock.Instant) bool {
	return c.nextNeedsLevel() && (c.cutOff() || now.Before(c.level.waitUntil) && !c.belowDigest())
}

// cutOff reports whether too many links have closed to learn the level, or any result.
func (c *Caller) cutOff() bool {
	return c.power(func(i int) bool { return !c.route.members[i].down }) < c.members.Quorums().Weak()
}

// belowDigest reports whether a quorum has answered that requests cannot be signed by digest yet.
func (c *Caller) belowDigest() bool {
	return c.power(func(i int) bool { return c.reports[i].belowDigest }) >= c.members.Quorums().Quorum()
}

// byDigest decides whether a sealed call is signed by its digest (spec X12).
func (c *Caller) byDigest(x *Call, now clock.Instant) bool {
	if !c.level.waitUntil.IsZero() && c.belowDigest() {
		c.level.waitUntil = clock.Instant{} // the level may begin before the next call
	}
	return !c.cfg.Unsigned && x.req.Long() && c.NeedLevel(message.DigestLevel, now)
}

// forgetLevel is called when the cluster has lost its state. A backup may be older than the level.
func (c *Caller) forgetLevel() {
	c.level = level{}
	for i := range c.reports {
		c.reports[i].level = 0
	}
}
