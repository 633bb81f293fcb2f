package caller

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Defaults of Config.
const (
	WindowMax     = 1024 // the default window of a session (spec X1)
	FrameBytesMax = 256 << 10
	RetryMin      = 250 * clock.Millisecond
	RetryMax      = 5 * clock.Second
)

// Config describes a client. Numbers that are zero take their defaults.
type Config struct {
	Key      message.PublicKey // the client's public key
	Members  *message.Members  // until Caller.SetMembers
	Home     message.PublicKey // the voter whose results need no second reply, or zero (spec H5)
	Unsigned bool              // clients do not sign, so backups cannot forward requests (spec X6)
	Whole    bool              // no request is signed by its digest, because the cluster may stay at level 0 (spec X12)
	Prefer   bool              // the driver sends Output.Prefer, so that only f+1 members reply (spec H1)
	External bool              // the signer may be slow (spec D4)

	QuorumProofs bool // a Certification needs the signatures of a quorum (spec X3)

	Window             int // maximum number of outstanding requests
	Bundle             int // maximum number of operations in a request; default message.BundleMax
	OpBytesMax         int // maximum size of the operations in a request; required
	FrameBytesMax      int
	RetryMin, RetryMax clock.Duration // bounds of the retransmission timeout; the default RetryMax stretches (spec X2)

	// Nonce returns the lowest nonce that the next opening may use. The default returns 1.
	Nonce func() uint64
	// Jitter lengthens a timeout at random by up to a quarter. The default leaves it unchanged.
	Jitter func(clock.Duration) clock.Duration
	// Ended, if it is not nil, is called once for each call that has an outcome. It must not call the Caller.
	Ended func(*Call)
	// Postponed is like Ended, for each request whose operations from Call.Executed on are about to be submitted again.
	Postponed func(*Call)
	// Divided is like Ended, for a queued call that is too large for the window. The operations that it no longer has
	// are about to join the new call rest.
	Divided func(x, rest *Call)
	// Congested, if it is not nil, returns the members whose links have unsent bytes. It must not call the Caller.
	Congested func() []int

	stretches bool // RetryMax is the default
}

func (c Config) withDefaults() Config {
	c.Window = cmp.Or(c.Window, WindowMax)
	c.Bundle = cmp.Or(c.Bundle, message.BundleMax)
	c.FrameBytesMax = cmp.Or(c.FrameBytesMax, FrameBytesMax)
	c.RetryMin = cmp.Or(c.RetryMin, RetryMin)
	c.stretches = c.RetryMax == 0
	c.RetryMax = cmp.Or(c.RetryMax, max(RetryMax, c.RetryMin))
	if c.Nonce == nil {
		c.Nonce = func() uint64 { return 1 }
	}
	if c.Jitter == nil {
		c.Jitter = func(d clock.Duration) clock.Duration { return d }
	}
	if c.Ended == nil {
		c.Ended = func(*Call) {}
	}
	if c.Postponed == nil {
		c.Postponed = func(*Call) {}
	}
	if c.Divided == nil {
		c.Divided = func(_, _ *Call) {}
	}
	if c.Congested == nil {
		c.Congested = func() []int { return nil }
	}
	return c
}
