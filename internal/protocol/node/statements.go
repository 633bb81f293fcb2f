package node

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/statements"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Statements configures what the member says about feature levels and session periods. See statements.Config. With the
// zero value it stays at feature level 0.
type Statements struct {
	Newest         uint32
	Repeat, Period clock.Duration
}

// Level describes the feature level. See pbft.Level.
type Level struct {
	Current, Supported uint32
	Waits              []message.ReplicaID
}

// Level returns the feature level as of the last call of UpdateLevel.
func (n *Node) Level() Level { return n.level }

// UpdateLevel finds out who holds the next level back. That allocates, so the Node does it only when it has news. A
// driver that reports the level also calls it now and then, because statements lapse.
func (n *Node) UpdateLevel(now clock.Instant) {
	current := n.core.Sessions().Level()
	n.level = Level{Current: current, Supported: max(current, message.NewestLevel()), Waits: n.statements.Waits(now, current)}
}

// resetStatements begins this member's statements anew.
func (n *Node) resetStatements(now clock.Instant) {
	s := &n.cfg.Statements
	n.statements = statements.New(statements.Config{
		Members: n.core.Members(), Self: n.cfg.Core.Self, Interval: n.cfg.Core.Interval, Sign: n.cfg.SignRequest,
		Newest: s.Newest, Repeat: s.Repeat, Period: s.Period, Cap: n.cfg.Core.TimeoutCap,
		Awaits: func(arrived clock.Instant) bool { return n.core.Awaits(arrived) },
	}, now)
	n.UpdateLevel(now)
}

// hear reports whether a message is a member's statement about a level, which is not for the core (spec F2).
func (n *Node) hear(now clock.Instant, v message.Verified) bool {
	if v.FromClient() || v.Epoch() != n.core.Members().Epoch() || !n.statements.Hear(now, v.From(), v.Message()) {
		return false
	}
	n.UpdateLevel(now)
	return true
}

// makeStatements submits the statements that are due, and keeps those for the other members for the next output.
func (n *Node) makeStatements(now clock.Instant) error {
	at, self := n.core.Marks(), n.cfg.Core.Self
	out, err := n.statements.Step(now, n.core.Sessions(), at.Decided, n.core.Members().Primary(at.View) == self)
	if err != nil || n.core.Newcomer() {
		return err
	}
	n.broadcast = out.Broadcast
	if out.Broadcast != nil {
		n.UpdateLevel(now)
	}
	if out.Submit == nil {
		return nil
	}
	if err := n.submit(now, out.Submit); err != nil {
		n.cfg.Statements.Newest = 0
		n.resetStatements(now)
		n.cfg.Observer.LevelHeld(err)
	}
	return nil
}
