package core

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// linkRate measures how fast the backups transfer blocks (spec T2). A probe is an ordinary pull of decided blocks that
// this replica already has, so members of every release answer it too. Its time includes the verification of the
// answer.
type linkRate struct {
	perKB     clock.Duration // time that a quorum needs to send 1 KB to all other members; 0 while unknown
	onePerKB  clock.Duration // the same to one member
	probed    clock.Duration // onePerKB by the probes alone
	decided   peakPace       // bytes per second in this view
	dispersed bool           // perKB is the rate with dispersal
	largest   int            // bytes of the largest recent request
	disputed  bool           // the backup that decides the rate is much slower than another, and the difference matters
	large     bool           // a block was decided in this turn that is enough for a probe
	full      bool           // the flight limit has delayed something in this turn
	heldUp    clock.Instant  // since when it has or, while the rate is unknown, bodies are missing; otherwise zero
	wanted    bool           // that has lasted too long for a fast link, so the next large block starts a round

	step  int            // probes sent in this round; 0 between rounds
	asked int            // the member that got the newest one
	next  clock.Instant  // no probe is sent earlier, unless that member answers
	spent clock.Duration // transfer time of this round
}

// probes is what a replica has measured of one peer.
type probes struct {
	from  message.Point // of the unanswered probe
	sent  clock.Instant // zero if there is none
	perKB [2 * probesEach]clock.Duration
	bytes int           // of the first of these samples
	at    clock.Instant // when the probe of the newest sample was sent
}

const (
	probesEach     = 2        // in a row to one peer: the first one takes TCP through slow start
	probeBytes     = 32 << 10 // a probe asks for this much at least, if the recent blocks have it
	probeBytesMin  = 8 << 10  // the transfer time of less would be hidden by jitter
	probePause     = 5 * clock.Second
	probePauseGain = 20 // the pause after a round is at least this multiple of its transfer time
	disputeRatio   = 4
	probeLifetime  = 120 * clock.Second
	perKBMax       = 100 * clock.Millisecond // to one peer, or about 80 kbit/s
)

// best returns the shortest recent time per KB, or 0. Packet loss and other traffic only lengthen a sample.
func (p *probes) best(now clock.Instant) (least clock.Duration) {
	if p.at.IsZero() || now.Sub(p.at) > probeLifetime {
		return 0
	}
	for _, d := range p.perKB {
		if d > 0 && (least == 0 || d < least) {
			least = d
		}
	}
	return least
}

// note records a sample. A much larger probe replaces the earlier ones, because the burst that a traffic shaper lets
// through makes a small probe look too fast.
func (p *probes) note(now clock.Instant, took clock.Duration, bytes int) {
	if p.best(now) == 0 || bytes >= 2*p.bytes {
		clear(p.perKB[:])
		p.bytes = bytes
	}
	perKB := took * 1024 / clock.Duration(bytes)
	copy(p.perKB[1:], p.perKB[:])
	p.perKB[0], p.at = min(max(perKB, 1), perKBMax), now
}

// transfer returns how long a quorum needs to send so many bytes to all other members, or 0 if that is unknown.
func (l *linkRate) transfer(bytes int) clock.Duration { return l.perKB * clock.Duration(bytes) / 1024 }

// unprobedPerKB is the time per KB of a link that no probe has measured: 100 Mbit/s.
const unprobedPerKB = 82 * clock.Microsecond

// wholeTime returns how long it is thought to take to send so many bytes to each other member.
func (c *Core) wholeTime(bytes int) clock.Duration {
	return cmp.Or(c.timing.link.onePerKB, unprobedPerKB) * clock.Duration(bytes) / 1024 * clock.Duration(c.n-1)
}

// carries returns how many bytes a quorum sends to all other members in a time, or 0 if that is unknown.
func (l *linkRate) carries(d clock.Duration) int {
	if l.perKB == 0 {
		return 0
	}
	return int(min(min(d, 3600*clock.Second)*1024/l.perKB, 1<<29))
}

// noteBlock tracks the largest request, because a block cannot be smaller than one request. Nor is a block divided
// below some size, so that counts too.
func (l *linkRate) noteBlock(n *node, undivided int) {
	l.large = n.header.PayloadSize >= probeBytesMin
	l.largest = max(l.largest-l.largest/16, min(int(n.header.PayloadSize), undivided))
	if n.payload == nil || int(n.header.PayloadSize) <= l.largest {
		return
	}
	for i := range n.payload.Requests {
		l.largest = max(l.largest, n.payload.Requests[i].Size())
	}
}

// updateRate takes the highest rate that is reached by backups which form a quorum with this replica. The primary's
// samples can only raise it, and only to the rate of a backup: they outvote a faulty backup that answers slowly.
func (c *Core) updateRate() {
	var buf [16]int // more is allocated
	list, l, primary := append(buf[:0], c.self), &c.timing.link, c.primary(c.view)
	fastest := perKBMax
	for i := range c.peers {
		if d := c.peers[i].probes.best(c.now); d > 0 && i != primary {
			list, fastest = append(list, i), min(fastest, d)
		}
	}
	perKB := c.quorumPerKB(list)
	effective := min(perKB, c.decidedPerKB()) // probes of full links always differ, and the primary has none to spare
	l.disputed = effective > disputeRatio*fastest && effective*probeBytes/1024 > c.timing.floor/32
	if l.disputed && c.peers[primary].probes.best(c.now) > 0 {
		perKB = min(perKB, c.quorumPerKB(append(list, primary)))
	}
	l.probed, l.onePerKB = perKB, min(cmp.Or(perKB, c.awaitedPerKB()), c.decidedPerKB())
	gain := c.dispersalGain()
	l.perKB, l.dispersed = l.onePerKB*clock.Duration(c.n-1)/clock.Duration(gain), gain > 1
}

// awaitedPerKB returns the time per KB that the late probes of this round have taken so far, or 0. On a narrow link,
// the first answer may take longer than the timeout that it should have lengthened (spec T2).
func (c *Core) awaitedPerKB() (perKB clock.Duration) {
	for i := range c.peers {
		p := &c.peers[i]
		took := c.now.Sub(p.probes.sent) - p.least
		if c.timing.link.step > 0 && !p.probes.sent.IsZero() && took >= c.timing.floor/8 && took < probePause {
			perKB = max(perKB, took*1024/probeBytes)
		}
	}
	return perKB
}

// decidedPerKB returns the longest time per KB that explains the fastest recent decisions. A probe that takes longer
// has waited for a processor, or has got only its share of links that are full of pieces (spec P6).
func (c *Core) decidedPerKB() clock.Duration {
	sent := c.timing.link.decided.perSecond * uint64(c.n-1) / uint64(c.dispersalGain())
	return 1024*clock.Second/clock.Duration(sent+1) + 1
}

// quorumPerKB returns the time per KB of the slowest among the fastest members of a list that form a quorum. If the
// list has no quorum, it returns that of the slowest member.
func (c *Core) quorumPerKB(list []int) clock.Duration {
	perKB := func(i int) clock.Duration { return c.peers[i].probes.best(c.now) }
	faster := func(a, b int) int { return cmp.Compare(perKB(a), perKB(b)) }
	if k := c.sys.Reach(c.sys.Quorum(), list, faster); k > 0 {
		return perKB(list[k-1])
	}
	return perKB(slices.MaxFunc(list, faster))
}

// measureRate sends the next probe when one is due. A round begins only if something is delayed, so an idle cluster
// sends none, and one with fast links hardly any.
func (c *Core) measureRate() {
	t, l := &c.timing, &c.timing.link
	if delayed := c.delayed(); l.step == 0 && !delayed || c.now.Before(l.next) {
		return
	}
	want, ok := c.probeBlocks()
	if !ok || l.step == 0 && c.shortestRoundTrip() == 0 { // a round would skip the peers whose round trip is unknown
		return
	}
	l.wanted = false
	for ; l.step < probesEach*(c.n+1); l.step++ {
		i := c.probeTarget(l.step / probesEach)
		p := &c.peers[i]
		silent := l.step%probesEach > 0 && !p.probes.sent.IsZero()
		if i != c.self && p.least > 0 && !silent && c.now.Sub(p.heard) <= t.timeout() {
			p.probes.from, p.probes.sent = want.From, c.now
			l.step, l.asked, l.next = l.step+1, i, c.now.Add(c.probeTimeout())
			c.send(i, &want)
			return
		}
	}
	l.step, l.next, l.spent = 0, c.now.Add(min(max(probePause, probePauseGain*l.spent), probeLifetime/2)), 0
}

// probeTimeout returns how long a round waits for an answer. Until a weak quorum has shown that the links are slow, it
// ignores the rate. Faulty members that are asked first could otherwise postpone the probes that outvote them (spec
// T2).
func (c *Core) probeTimeout() clock.Duration {
	t, slow := c.timing, uint64(0)
	for i := range c.peers {
		if disputeRatio*c.peers[i].probes.best(c.now) >= t.link.onePerKB {
			slow += c.sys.Power(i)
		}
	}
	if slow < c.sys.Weak() {
		t.link.perKB = 0
	}
	return t.timeout()
}

// delayed reports whether something takes so long that a narrow link might be the cause. It runs once per turn.
func (c *Core) delayed() bool {
	t, l := &c.timing, &c.timing.link
	long := !l.heldUp.IsZero() && c.now.Sub(l.heldUp) >= t.floor/16
	switch {
	case !l.full && (l.perKB > 0 || c.held >= c.top):
		l.heldUp = clock.Instant{}
	case l.heldUp.IsZero():
		l.heldUp = c.now
	}
	large := l.large
	l.wanted, l.full, l.large = l.wanted || long, false, false
	return long || l.wanted && large || t.turnaround.late || !t.since.IsZero() && c.now.Sub(t.since) >= t.floor/4+2*t.baseRTT
}

// probeTarget returns the member that has the k-th place in a round, or this replica if nobody has. Each replica begins
// with its successor, so that answers rarely share a link. The primary comes last, and only if the backups disagree,
// because its links carry the proposals.
func (c *Core) probeTarget(k int) int {
	i, primary := (c.self+k)%c.n, c.primary(c.view)
	switch {
	case k == c.n && c.timing.link.disputed:
		return primary
	case i == primary, c.sys.Power(i) == 0: // no observer decides the rate (spec G2)
		return c.self
	}
	return i
}

// probeBlocks returns a pull of the newest decided blocks, or false if they are too small to measure with. It asks for
// what a peer is thought to send in floor/4.
func (c *Core) probeBlocks() (message.Fetch, bool) {
	end := c.decided.Seq
	s, bytes := end, 0
	enough := probeBytes
	if t := &c.timing; t.link.probed > 0 {
		enough = max(enough, int(min(clock.Duration(c.cfg.AnswerBytes), t.floor/4/t.link.probed*1024)))
	}
	for ; s > c.low.Seq && end-s < answerBlocks && bytes < enough; s-- {
		n := c.ownBlock(s)
		if n == nil {
			break
		}
		bytes += int(n.header.PayloadSize)
	}
	if bytes < probeBytesMin {
		return message.Fetch{}, false
	}
	return message.Fetch{From: c.ownPoint(s), Want: message.Point{Seq: end}, Bodies: true}, true
}

// onProbeAnswer takes a sample if m answers the probe that member i got, and reports whether it does. The sample is the
// time of the pull less the shortest round trip.
func (c *Core) onProbeAnswer(i int, m *message.Blocks) bool {
	t, l, p := &c.timing, &c.timing.link, &c.peers[i]
	if p.probes.sent.IsZero() || m.From != p.probes.from || m.Commit == nil && m.Stable == nil {
		return false
	}
	if slices.ContainsFunc(c.prefetch.pullsTo(i), func(q rangePull) bool { return q.open && q.from == m.From.Seq }) {
		return false // it answers an earlier pull, and would look too fast
	}
	sent := p.probes.sent
	took := c.now.Sub(sent)
	if took > p.least { // otherwise all pings were delayed, and the round trip is unknown
		took -= p.least
	}
	p.probes.sent = clock.Instant{}
	if bytes := sizeOf(m); bytes >= probeBytesMin && took > 0 && !t.paused(t.lateness(c.now)) {
		p.probes.note(sent, took, bytes) // an answer that is withheld must not outlast the others of its round
		c.updateRate()
	}
	switch primary := c.primary(c.view); {
	case l.step > 0 && l.asked == i && (c.bodiesFlow() || p.probes.best(c.now) > rateSlack*c.decidedPerKB()):
		if l.next, l.spent = c.now, 0; l.step%probesEach == 0 {
			l.next = c.now.Add(min(probePauseGain*took, probePause))
		}
	case l.step > 0 && l.asked == i:
		l.next, l.spent = c.now, l.spent+took
	case l.step == 0 && l.disputed && i != primary && c.peers[primary].probes.best(c.now) == 0:
		l.step, l.next = probesEach*c.n, c.now // the answer came after its round, and must not stand until the next
	}
	return true
}
