// Package node is the pure state machine around the consensus core that performs one iteration, or turn, of a replica's
// event loop. It owns the core, holds a newcomer's early messages, changes epochs, makes the member's statements and
// reservations, proposes filler blocks, hands over, and signs and steps the replica's own votes. The real replica
// (pbft/internal/engine) and every simulator drive the core through it.
//
// A [Node] is a state machine without goroutines, locks, clocks or I/O. A turn looks like this:
//
//	n.Step(now, v)     // for each verified message
//	n.Executed(now, e) // for each executed block
//	err := n.Begin(now, in)
//	for more := true; more; {
//		out, more, err = n.Output(now) // out goes to core.Release
//	}
//	work := n.Pieces(now)
//
// The next turn is due when there is input, and at the latest at [Node.Deadline].
package node

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/internal/protocol/statements"
	"github.com/twothirds-bft/twothirds/internal/protocol/waste"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// Config is what a Node works with.
type Config struct {
	Core core.Config // of the epoch in which the replica starts

	// Sign and SignRequest sign in place with the replica's key. They may block. After an error the replica must stop.
	Sign        func(message.Signed) (message.Verified, error)
	SignRequest func(*message.Request) error

	// Validator returns the validator of the newest known epoch. The driver replaces it as soon as it gets a
	// certificate, so that the next message on the same link is checked for the new epoch (spec G7).
	Validator func() *message.Door
	// Advance gives the driver the certificate with which the core has ended its epoch. It is nil if the members never
	// change.
	Advance func(*message.EpochCert) error

	// Known reports whether this member reserves a session for a client if the table is full (spec X13). It may be nil.
	Known func(client message.PublicKey) bool
	// Arriving is the argument of core.Core.Arriving. It may be nil.
	Arriving func(from message.ReplicaID) bool

	Statements Statements
	Observer   Observer      // may be nil
	Sharing    waste.Sharing // needed if other goroutines use the result of Node.Waste
}

// Observer follows a Node. It must not call the Node, except for Core.
type Observer interface {
	// Stepping is called just before the core gets a message, unless that is a vote that the replica has just signed.
	Stepping(now clock.Instant, v message.Verified)
	// Ticking is called just before the core learns that its deadline has passed.
	Ticking(now clock.Instant)
	// Switched is called when the core of a later epoch has replaced old.
	Switched(old *core.Core)
	// LevelHeld is called when this member gives up the next feature level, because its request is not valid.
	LevelHeld(why error)
}

// Node is the protocol state of one replica's process. It is not safe for concurrent use.
type Node struct {
	cfg  Config
	core *core.Core
	key  message.PublicKey

	early    []message.Verified // messages that came before this replica takes part
	own      []message.Verified // the votes of the last output, which the core has yet to get back
	deadline clock.Instant      // of the core
	fill     message.Seq        // see Input.Fill
	filler   message.Request
	signed   bool // filler has its signature

	statements *statements.Member
	broadcast  []message.Request // statements for the next output
	level      Level
	reserver   reserver
	pieces     dispersal.Table
	waste      *waste.Ledger
}

// earlyMax bounds the messages that a newcomer holds. The core gets further ones at once, and drops most of them.
const earlyMax = 1024

// New returns a node that goes on from what the log holds. Its first turn is due at once.
func New(cfg Config, from core.Restored) (*Node, error) {
	c, err := core.New(cfg.Core, from)
	if err != nil {
		return nil, err
	}
	if cfg.Observer == nil {
		cfg.Observer = unobserved{}
	}
	members := c.Members()
	key := members.At(members.Index(cfg.Core.Self)).Key
	n := &Node{cfg: cfg, core: c, key: key, filler: transfer.Filler(key), reserver: reserver{queued: map[message.PublicKey]bool{}}}
	n.waste = n.newLedger(from.Now)
	n.resetStatements(from.Now)
	return n, nil
}

// Core returns the core of the current epoch, for its status and for the record of a graceful stop.
func (n *Node) Core() *core.Core { return n.core }

// Step handles a message. A replica with a new log does not take part yet (spec R6). It holds the messages that it
// receives until then, and would otherwise have to fetch the first blocks. The zero Verified only takes up a place
// among those.
func (n *Node) Step(now clock.Instant, v message.Verified) {
	if v.Epoch() > n.core.Members().Epoch() {
		n.followEpoch(now)
	}
	m := v.Message()
	if n.core.Newcomer() && len(n.early) < earlyMax && (m == nil || !core.Greets(m.Kind())) {
		n.early = append(n.early, v)
		return
	}
	pooled := n.core.Pooled()
	if p, ok := m.(*message.Piece); ok {
		n.movePieces()
		n.pieces.Add(v.From(), p)
	} else if m != nil && !n.hear(now, v) {
		n.step(now, v)
	}
	n.chargeLink(now, v, pooled)
	if len(n.early) > 0 && !n.core.Newcomer() {
		list := n.early
		n.early = nil
		for _, v := range list {
			n.Step(now, v)
		}
	}
}

func (n *Node) step(now clock.Instant, v message.Verified) {
	n.cfg.Observer.Stepping(now, v)
	n.core.Step(now, v)
}

// submit gives the core requests that this replica has signed, unless they are invalid.
func (n *Node) submit(now clock.Instant, list []message.Request) error {
	door := n.cfg.Validator()
	v, err := door.For(door.Epochs().Through(n.core.Members().Epoch())).Verify(n.cfg.Core.Self, &message.Requests{List: list})
	if err == nil {
		n.step(now, v)
	}
	return err
}

// Execution is a block that the application has executed, with its times if they are known.
type Execution struct {
	core.Executed

	Times core.Times
}

// Executed reports a block that the application has executed.
func (n *Node) Executed(now clock.Instant, e Execution) {
	n.core.ExecutedIn(now, e.Executed, e.Times)
	n.reserver.executed = e.Seq
	if n.core.Sessions().Level() != n.level.Current {
		n.UpdateLevel(now)
	}
}

// followEpoch replaces the core if a later epoch is known.
func (n *Node) followEpoch(now clock.Instant) {
	old, history := n.core, n.cfg.Validator().Epochs()
	if history.Epoch() == old.Members().Epoch() {
		return
	}
	if n.core = old.Next(now, history); n.core == old {
		return // it has halted
	}
	n.deadline = clock.Instant{}
	n.resetStatements(now)
	n.cfg.Observer.Switched(old)
}

// unobserved is an Observer that does nothing.
type unobserved struct{}

// Stepping implements Observer.
func (unobserved) Stepping(clock.Instant, message.Verified) {}

// Ticking implements Observer.
func (unobserved) Ticking(clock.Instant) {}

// Switched implements Observer.
func (unobserved) Switched(*core.Core) {}

// LevelHeld implements Observer.
func (unobserved) LevelHeld(error) {}
