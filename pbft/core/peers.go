package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// peer holds what another replica has reported about itself, and what was measured of it. Reports are only hints (spec
// S1).
type peer struct {
	status       message.Status
	heard        clock.Instant
	answered     clock.Instant // when its last pong arrived, or else when this core started (spec V9)
	served       int           // pulls of this peer that were answered in this turn
	built        int           // how much of AnswerBytes the answers from memory have used up in this turn
	sentNewView  bool          // it was sent the NEW-VIEW in this turn
	asked        clock.Instant // when it was last asked for its NEW-VIEW
	lag          lag
	rto          estimator
	echo         uint64         // newest ping that it answered
	trip         clock.Duration // shortest round trip that ended since the last ping, 0 if none
	least        clock.Duration // shortest recent round trip
	pulled       pullSample     // of its last large answer, beyond the round trip
	answerTime   pullSample     // of its last answer to an ordinary pull, from the first attempt
	excusedViews int            // see victimViews
}

// onStatus records a peer's status, answers a ping, and measures the round trip of a pong.
func (c *Core) onStatus(i int, m *message.Status) {
	p := &c.peers[i]
	if i == c.self {
		return
	}
	if m.Epoch != c.epoch {
		c.onOtherEpoch(i, m)
		return
	}
	c.notePeerKeptUp(p, m)
	if m.Echo != 0 {
		p.answered = c.now
		c.timing.onPong(c.now, p, m.Echo)
	}
	p.heard = c.now
	p.status = *m
	p.status.Mute = m.Mute && c.sys.Power(i) > 0 // an observer has no vote to regain (spec G2)
	c.noteLag(p)
	if m.Nonce != 0 && !c.isLearner() { // a learner's round trip says nothing about a quorum's (spec T2)
		s := c.statusMessage()
		s.Echo = m.Nonce
		c.send(i, s)
	}
	if m.Entered > c.view && m.Entered >= c.target {
		c.askView(i, m.Entered)
	}
}

// askView pulls a peer's NEW-VIEW, at most once per retransmission interval.
func (c *Core) askView(i int, v message.View) {
	p := &c.peers[i]
	if p.asked.IsZero() || c.now.Sub(p.asked) >= c.timing.repeatInterval() {
		p.asked = c.now
		c.send(i, &message.FetchView{Epoch: c.epoch, View: v})
	}
}

func (c *Core) statusMessage() *message.Status {
	return &message.Status{
		Epoch: c.epoch, Entered: c.view, Target: c.target, Tip: c.held, Certified: c.prepares.certified(),
		Decided: c.decided.Seq, Stable: c.low.Seq, Mute: c.muted(), Behind: c.behind(),
	}
}

// ping broadcasts this replica's status, and updates the round-trip estimates with the samples since the last ping.
func (c *Core) ping() {
	t := &c.timing
	t.nonce++
	t.pinged[t.nonce%pingsKept] = c.now
	for i := range c.peers {
		if p := &c.peers[i]; p.trip > 0 {
			p.rto.sample(p.trip)
			p.least, p.trip = trackMinimum(p.least, p.trip), 0
		}
	}
	t.quorumRTT = c.quorumRTT()
	t.baseRTT = trackMinimum(t.baseRTT, t.quorumRTT)
	c.updateGrace()
	c.prefetch.shorten(t.rangeTimeout())
	c.noteKeptUp()
	s := c.statusMessage()
	s.Nonce = t.nonce
	c.broadcast(s)
}

// margin returns by how much the voting power of this replica and of the members that recently answered a ping exceeds
// a quorum. Learners do not answer. The margin is only for operators: no rule depends on it.
func (c *Core) margin() int64 {
	power := c.power(func(i int) bool { return c.responsive(&c.peers[i]) || i == c.self && !c.isLearner() })
	return int64(power) - int64(c.sys.Quorum())
}

// responsive reports whether a peer has recently answered a ping.
func (c *Core) responsive(p *peer) bool {
	t := &c.timing
	return p.echo > 0 && t.nonce-p.echo < pingsKept && c.now.Sub(t.pinged[p.echo%pingsKept]) <= 2*t.unit()
}

// PeerReport is what a replica knows of another member. It is for operators: a faulty member can report anything.
type PeerReport struct {
	Replica    message.ReplicaID
	Responsive bool           // it has recently answered a ping, which a learner never does
	RoundTrip  clock.Duration // smoothed, or 0 while it is unknown
	Decided    message.Seq    // the last decided block that it has reported in this epoch
}

// PeerReports describes the other members, in the order of their ids.
func (c *Core) PeerReports() []PeerReport {
	list := make([]PeerReport, 0, len(c.peers))
	for i := range c.peers {
		p := &c.peers[i]
		if i != c.self {
			list = append(list, PeerReport{Replica: c.members.At(i).ID, Responsive: c.responsive(p), RoundTrip: p.rto.srtt, Decided: p.status.Decided})
		}
	}
	return list
}

// outbox holds this replica's newest signed messages, which are retransmitted unchanged (spec S3).
type outbox struct {
	prepare     *message.Prepare
	commit      *message.Commit
	change      *message.ViewChange
	leaves      []*message.Leave         // see addLeave; cleared when a view is entered
	checkpoints []*message.Checkpoint    // above low
	computed    []message.CheckpointBody // the states above low that this process has computed, signed or not
}

func (o *outbox) enter() { o.prepare, o.commit, o.leaves = nil, nil, nil }

// needsRepeat reports whether there is anything to retransmit (spec S3).
func (c *Core) needsRepeat() bool {
	return c.top > c.decided.Seq || c.tip.Seq > c.decided.Seq || c.suspects() || c.changingView() || len(c.outbox.checkpoints) > 0
}

// repeat retransmits the stored messages that a peer's status does not reflect, a constant number per peer (spec S3).
func (c *Core) repeat() {
	for i := range c.peers {
		if i != c.self {
			c.repeatTo(i, &c.peers[i].status)
		}
	}
	if c.suspects() && c.now.Sub(c.timing.suspectedAt) >= c.timing.repeatInterval() {
		c.suspect()
	}
}

func (c *Core) repeatTo(i int, s *message.Status) {
	o := &c.outbox
	if s.Entered < c.view && c.newView != nil {
		c.send(i, c.newView)
	}
	if o.prepare != nil && s.Entered <= c.view && s.Decided < o.prepare.Seq && (s.Entered < c.view || s.Certified < o.prepare.Seq) {
		c.send(i, o.prepare)
	}
	if o.commit != nil && s.Decided < o.commit.Seq {
		c.send(i, o.commit)
	}
	for _, cp := range o.checkpoints {
		if s.Stable < cp.Seq {
			c.send(i, cp)
		}
	}
	if c.changingView() && s.Entered < c.target {
		for _, l := range o.leaves {
			if s.Target < l.View {
				c.send(i, l)
			}
		}
		if c.mode.lostBlocks {
			return
		}
		c.send(i, o.change)
		if c.pc != nil && i == c.primary(c.target) {
			c.send(i, c.pc)
		}
	}
}
