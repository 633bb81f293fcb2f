package engine

import (
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/replica/statements"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	statementRepeat = time.Second
	// sessionPeriod is the least time for which a session is safe from eviction after its last operation (spec X11).
	sessionPeriod = 30 * time.Second
)

// resetStatements begins this member's statements anew.
func (e *Engine) resetStatements() {
	cfg := statements.Config{
		Members: e.core.Members(), Self: e.Core.Self, Interval: e.Core.Interval,
		Sign:  func(q *message.Request) error { return e.Door.SignRequest(e.signer.votes, q) },
		Alone: e.Alone, Repeat: statementRepeat, Period: max(sessionPeriod, e.Core.TimeoutCap),
	}
	if !e.holdLevel {
		cfg.Newest = message.NewestLevel()
	}
	e.statements = statements.New(cfg, e.Clock.Now())
}

// makeStatements sends and submits the statements that are due. Only the loop calls it.
func (e *Engine) makeStatements(now clock.Instant) error {
	at := e.core.Marks()
	out, err := e.statements.Step(now, e.core.Sessions(), at.Decided, e.core.Members().Primary(at.View) == e.Core.Self)
	if err != nil {
		return err
	}
	if e.core.Newcomer() {
		return nil
	}
	if out.Broadcast != nil {
		e.Peers.Send(&core.Outgoing{All: true, Msg: &message.Requests{List: out.Broadcast}})
		e.updateLevel()
	}
	if out.Submit == nil {
		return nil
	}
	v, err := e.Door.For(e.pool.Door().Epochs().Through(at.Epoch)).Verify(e.Core.Self, &message.Requests{List: out.Submit})
	if err != nil {
		e.Log.Error("the next feature level cannot begin, because the members' confirmations do not fit into a block", "err", err)
		e.holdLevel = true
		e.resetStatements()
		return nil
	}
	e.core.Step(now, v)
	return nil
}

// updateLevel finds out who holds the next level back. That allocates, so it is not done in every turn.
func (e *Engine) updateLevel() {
	current := e.core.Sessions().Level()
	e.executedLevel.Store(current)
	e.level = Level{Current: current, Supported: message.NewestLevel(), Waits: e.statements.Waits(e.Clock.Now(), current)}
}
