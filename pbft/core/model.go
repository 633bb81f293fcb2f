package core

import (
	"crypto/sha256"

	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/fingerprint"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file serves model checkers. A running replica calls nothing in it.

// Aspect is a set of parts of a core's state, with one bit for each part.
type Aspect uint8

// The aspects. Every field of Core belongs to one of them, except for the configuration, counters and caches, and the
// data that Output drains.
const (
	// AspectChain covers the views, this replica's votes, the blocks, and the certified and decided points. It does not
	// cover who signed the certificates.
	AspectChain Aspect = 1 << iota
	// AspectHeard covers the peers' votes, VIEW-CHANGEs, SUSPECTs and CHECKPOINTs, and the evidence. All of these may
	// be delivered again (spec N9).
	AspectHeard
	// AspectSigners covers which members' votes make up the stored certificates and the NEW-VIEW.
	AspectSigners
	// AspectPool covers the pending requests and the sessions.
	AspectPool
	// AspectTime covers the timers, measurements, peer statuses and pulls.
	AspectTime
	// AspectSaid covers this replica's own messages that are counted and retransmitted, and the last written hard
	// state.
	AspectSaid

	AspectAll Aspect = 1<<iota - 1
)

// Fingerprint returns a digest of the state between turns. Two cores with the same configuration and fingerprint react
// identically to every input. Times are encoded relative to the core's clock, so the same state has the same
// fingerprint at a later time.
func (c *Core) Fingerprint() message.Digest { return sha256.Sum256(c.AppendState(nil, AspectAll)) }

// AppendState appends a canonical encoding of the given aspects to b. The encoding may change between releases.
//
// order lists the member indices in the order in which AspectHeard is encoded; the default is ascending. It lets a
// model checker recognize states that differ only by a permutation of the members.
func (c *Core) AppendState(b []byte, what Aspect, order ...int) []byte {
	has := func(a Aspect) bool { return what&a != 0 }
	e := &fingerprint.Encoder{
		Bytes: b, Now: c.env.Now, Order: order,
		Chain: has(AspectChain), Heard: has(AspectHeard), Signers: has(AspectSigners), Pool: has(AspectPool), Time: has(AspectTime), Said: has(AspectSaid),
	}
	for i := len(order); i < c.env.N; i++ {
		e.Order = append(e.Order, i)
	}
	c.kernel.Encode(e)
	c.peers.Encode(e)
	c.pulls.Encode(e)
	c.pool.Encode(e)
	c.pacemaker.Encode(e)
	if e.Time {
		c.flow.Encode(flow.Encoder{Num: e.Num, Flag: e.Flag, Instant: e.Instant})
		c.throughput.Encode(e)
		e.Instant(c.retryAt, c.statusAt, c.repeatAt)
	}
	return e.Bytes
}

// Clone returns an independent core in the same state: given the same inputs, both produce the same outputs. The two
// share messages, payloads and certificates, which are immutable once signed. Call Clone only after the messages in the
// last Output.Sign have been signed. Model checkers use it to branch.
func (c *Core) Clone() *Core {
	d, env := *c, *c.env
	d.kernel = c.kernel.Clone((*policy)(&d))
	d.env, env.Handles = &env, d.kernel.Handles()
	d.peers = c.peers.Clone(d.env)
	d.pulls = c.pulls.Clone(d.env, d.peers)
	d.pool = c.pool.Clone(d.env, d.peers)
	d.pacemaker = c.pacemaker.Clone(d.env, d.peers, d.pool)
	d.flow = c.flow.Clone()
	return &d
}

// Expire fires the running progress or NEW-VIEW timer (spec T1, V6) at once, whatever would defer it, and calls Tick
// without advancing the clock. It lets a model checker treat a timeout as a choice.
func (c *Core) Expire() {
	c.pacemaker.Expire()
	c.Tick(c.env.Now)
}

// Forget drops what peers have sent (AspectHeard), as if it were still in flight: votes, SUSPECTs, VIEW-CHANGEs and
// evidence. All of it may be delivered again (spec N9). The effects that these messages already had remain.
//
// Votes that will still have an effect without further input are kept. These are the primary's PREPARE that signs the
// local chain above the base (spec N8) and, during a view change, the votes of a PC that is not built yet (spec V2).
func (c *Core) Forget() {
	c.kernel.Forget()
	c.pacemaker.Forget()
}
