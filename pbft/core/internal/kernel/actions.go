package kernel

import "github.com/twothirds-bft/twothirds/pbft/message"

// Actions is what the policy may ask the kernel to do. Each action checks its own preconditions, and does nothing if they
// do not hold. So the actions are safe at any time and in any order.
type Actions struct{ c *Kernel }

// Suspect broadcasts a SUSPECT for the target view and returns it, or nil if this replica signs nothing. A SUSPECT binds
// its signer to nothing, so the replica continues to vote (spec V1).
func (a Actions) Suspect() *message.Suspect {
	c := a.c
	c.beginCall()
	defer c.endCall()
	if c.mode.role != roleVoter {
		return nil
	}
	m := &message.Suspect{Epoch: c.epoch, View: c.target, Decided: c.decided.Seq, Signer: c.cfg.Self}
	c.sign(m)
	c.broadcast(m)
	return m
}

// Leave leaves the views below to. why has the messages that make the peers follow, or is nil for a resignation (spec V1).
func (a Actions) Leave(to message.View, why *message.Leave) {
	c := a.c
	c.beginCall()
	defer c.endCall()
	if c.participates() {
		c.leaveFor(to, why)
	}
}

// Propose appends a block with reqs to the local chain, sends it and returns it. It returns nil unless MayPropose and
// WindowOpen hold. disperse chooses how the body is sent (spec B2, B4, P2).
func (a Actions) Propose(reqs []message.Request, disperse func(*Block) bool) *Block {
	c := a.c
	c.beginCall()
	defer c.endCall()
	if !c.mayPropose() || !c.windowOpen() {
		return nil
	}
	n := c.appendBlock(reqs)
	c.sendBlock(n, disperse(n))
	return n
}

// Pulled processes the answer to a pull, and returns the number of new bodies. Only the validator can make a Verified, so
// the policy cannot invent a certificate. keep gets the part of the answer that lies in the window, with its last point, and
// says whether Keep should apply to it (spec N9, C4).
func (a Actions) Pulled(v message.Verified, keep func(*message.Blocks, message.Point) bool) (bodies int) {
	c := a.c
	c.beginCall()
	defer c.endCall()
	m, ok := v.Message().(*message.Blocks)
	if !ok || !c.counts(v) || !c.participates() {
		return 0
	}
	return c.applyAnswer(m, keep)
}

// Keep protects the known blocks above floor that lead to top from being dropped. That costs only memory (spec D1, V5).
func (a Actions) Keep(top message.Point, floor message.Seq) {
	c := a.c
	c.beginCall()
	defer c.endCall()
	blocks, _ := c.knownSuffix(top, floor)
	c.keepInherited(blocks)
}
