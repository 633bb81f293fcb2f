// Package statements decides when a member announces that it supports the next feature level (spec F2, F3), and that a
// period of the session table has passed (spec X11).
//
// A [Member] is a state machine without goroutines, clocks or I/O. The replica and the simulator both drive it in the
// turns of their protocol loop.
package statements

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Config describes one member.
type Config struct {
	Members  *message.Members
	Self     message.ReplicaID
	Interval message.Seq                  // blocks between checkpoints
	Sign     func(*message.Request) error // signs with the member's key
	Awaits   func(clock.Instant) bool     // whether a request that had arrived by then is still an obligation

	Newest uint32 // the highest level that the member supports

	Cap    clock.Duration // the longest timeout
	Repeat clock.Duration // time between repetitions of a statement
	Period clock.Duration // the least time that a period of the session table lasts
}

// Output is what the driver must do after a step. Both lists have signed requests.
type Output struct {
	Broadcast []message.Request // for all other members, in one REQUESTS message
	Submit    []message.Request // for the local core, as requests of the replica itself
}

// Member is the state of one member's process. It needs no storage: after a restart the member's timers start over.
type Member struct {
	cfg  Config
	self int // index among the members

	lifetime Lifetime
	latest   []received // by member, itself included
	news     bool       // a statement has arrived since the last step
	repeatAt clock.Instant
	early    bool // it has confirmed the level since the last repetition, without waiting for the next
	proposed bool // it has submitted the next level since the last repetition

	period      uint64 // the current one, as of the last step
	periodSince clock.Instant
	tick        message.Request // this member's latest tick
}

// New returns the state of a member whose process has just started.
func New(cfg Config, now clock.Instant) *Member {
	return &Member{
		cfg: cfg, self: cfg.Members.Index(cfg.Self), latest: make([]received, cfg.Members.Len()), repeatAt: now.Add(cfg.Repeat),
		lifetime: NewLifetime(cfg.Interval, max(cfg.Cap, cfg.Repeat)),
	}
}

// Step returns the statements that are due. table must reflect the last executed block, and primary says whether the
// member leads its view. Step is cheap if there is nothing to do.
func (m *Member) Step(now clock.Instant, table *session.Table, decided message.Seq, primary bool) (out Output, err error) {
	m.lifetime.Observe(now, decided)
	repeat := !now.Before(m.repeatAt)
	if repeat {
		m.repeatAt, m.early, m.proposed = now.Add(m.cfg.Repeat), false, false
	}
	if next := table.Level() + 1; next <= m.cfg.Newest && (repeat || m.news) {
		old, _ := m.says(now, m.self, next)
		out.Broadcast, err = m.advertise(now, next, decided, repeat)
		// A backup leaves the first attempt to the primary, so that one block is enough.
		if err == nil && !m.proposed && (primary || repeat && old.Kind == message.StatementConfirms) {
			out.Submit, err = m.propose(now, next, decided)
		}
	}
	m.news = false
	if err == nil && m.tickDue(now, table) && repeat {
		err = m.sign(&m.tick, message.Statement{Kind: message.StatementTick, Number: m.period})
		if table.Admissible(&m.tick) {
			out.Submit = append(out.Submit, m.tick)
		}
	}
	return out, err
}

// Until returns the last block for which the member confirms now, given its last decided one (spec F2, G14).
func (m *Member) Until(decided message.Seq) message.Seq { return m.lifetime.Until(decided) }

// Deadline returns when Step must be called next, or the zero Instant if there is no deadline. A late tick only makes a
// period longer, but a late statement about a level lapses.
func (m *Member) Deadline(table *session.Table) clock.Instant {
	if table.Level() >= m.cfg.Newest {
		return clock.Instant{}
	}
	return m.repeatAt
}

// tickDue reports whether the table is crowded and this process has seen the current period for long enough. The tick
// waits for the requests that had arrived by then, or a primary could delay one until its session is idle (spec X11).
func (m *Member) tickDue(now clock.Instant, table *session.Table) bool {
	period, crowded := table.Period()
	if period != m.period {
		m.period, m.periodSince = period, now
	}
	return crowded && now.Sub(m.periodSince) >= m.cfg.Period && !m.cfg.Awaits(m.periodSince.Add(m.cfg.Period))
}

// sign makes r the signed request for one of this member's statements, unless it is that already.
func (m *Member) sign(r *message.Request, s message.Statement) error {
	if old, ok := r.Statement(); ok && old == s {
		return nil
	}
	*r = s.Request(m.cfg.Members.At(m.self).Key)
	return m.cfg.Sign(r)
}
