package kernel

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Block is a block of which this replica knows at least the header.
type Block struct {
	point   message.Point
	parent  message.Digest
	link    message.Digest
	header  message.Header
	payload *message.Payload // nil while only the header is known
	bytes   int              // memory used by payload and invalid
	invalid []byte           // the raw payload, if it matches the header but does not parse (spec E1)
	logged  bool             // it is in a Persist, and so durable before anything that depends on it is sent
	covered bool             // a signature of its primary or a certificate vouches for it
	votedIn message.View     // newest view in which this replica voted for it, as the base or above (spec V5)

	Notes Notes
}

// Notes is what the policy remembers about a block. No rule of the kernel reads it.
type Notes struct {
	Work   int  // the operations and queries in the payload, or 0 until they have been counted (spec B5)
	Pooled bool // the pool had all its requests when it was decided
	Whole  bool // this replica has proposed it, and sent it without dispersal (spec P2)

	Accepted   clock.Instant // when it became an obligation; zero if it was inherited or pulled (spec T1)
	Dispatched clock.Instant // when it was handed to execution (spec B5)
}

// Point returns the block's seq and chain digest.
func (n *Block) Point() message.Point { return n.point }

// Parent returns the chain digest of the block below.
func (n *Block) Parent() message.Digest { return n.parent }

// Header returns the block's header.
func (n *Block) Header() message.Header { return n.header }

// Size returns the length of the payload, as the header gives it.
func (n *Block) Size() int { return int(n.header.PayloadSize) }

// Payload returns the payload, or nil while only the header is known.
func (n *Block) Payload() *message.Payload { return n.payload }

// Requests returns the requests in the payload. It returns nil if the payload or the block itself is unknown.
func (n *Block) Requests() []message.Request {
	if n == nil || n.payload == nil {
		return nil
	}
	return n.payload.Requests
}
