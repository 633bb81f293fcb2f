package transport

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
)

// ErrConfig is wrapped by every error of a Validate method in package transport and the packages below it.
var ErrConfig = errors.New("transport: invalid configuration")

// Config holds the settings that all kinds of endpoint share.
type Config struct {
	// Members maps the keys of the configured peers to their addresses. The endpoint's own key may be among them and is
	// not a peer, so that one table serves the whole cluster.
	Members map[Peer]string

	// Override, if set, returns the address at which this endpoint dials a member, whatever Members or a later change
	// of members says, or "" for no override. It is asked before each dial, so its answers may change. It is called
	// concurrently, must not block, and must not call the endpoint.
	Override func(Peer) string

	// Handler processes received frames. It is required. Handler and OnUp may be called before the endpoint's
	// constructor has returned.
	Handler Handler

	// OnUp, if set, is called each time a link to a member or client has come up: before the Handler gets that link's
	// first frame, and never concurrently with the Handler for the same peer. It may call Send; the engine uses it to
	// resend its newest messages (spec S2). The peer's frames are received only after OnUp has returned.
	OnUp func(Peer)

	// Admit, if set, decides which keys that are not members may connect as clients. Nil admits all, up to
	// Limits.ClientsMax. It is called concurrently, must not block, and must not call the endpoint.
	Admit func(Peer) bool

	// Limits bounds the memory that peers can make this endpoint use.
	Limits Limits
}

// Validate returns an error that wraps ErrConfig and names the first invalid field.
func (c *Config) Validate() error {
	if c.Handler == nil {
		return fmt.Errorf("%w: no Handler", ErrConfig)
	}
	return c.Limits.Validate()
}

// Limits bounds the memory that peers can make an endpoint use (spec D1). A zero field takes its default. Both frame
// size limits must be the same throughout a cluster, because a receiver ends a link on which it gets an oversize frame.
//
// Even if the peer is hostile, a link holds at most four send queues of QueueBytesMax (ClientQueueBytesMax for a
// client) and three incoming frames of FrameBytesMax (ClientFrameBytesMax). Queued data may be shared with other
// queues. Incoming frames are allocated as their bytes arrive.
type Limits struct {
	// FrameBytesMax bounds a frame to or from a member. Default 4 MiB.
	FrameBytesMax int

	// ClientFrameBytesMax bounds a frame from a client. Default 256 KiB.
	ClientFrameBytesMax int

	// QueueBytesMax bounds each of the four queues to a member: Control, Bulk, and Bulk with Frame.Yields or
	// Frame.Urgent. A frame that does not fit is dropped. It must be at least FrameBytesMax. Default 64 MiB, or
	// FrameBytesMax if that is larger.
	QueueBytesMax int

	// ClientQueueBytesMax bounds each queue to a client, and so the size of a reply. Default 1 MiB.
	ClientQueueBytesMax int

	// ClientBacklogBytesMax is the budget for the unsent and the partly received frames of all clients together. The
	// first 16 KiB of each client in each direction do not count. Beyond the budget, the links of the clients that have
	// stalled for longest end with ReasonStalled, so it should be several times ClientFrameBytesMax.
	//
	// Frames in Handlers are counted separately, and end no link. While they exceed the budget, package tcp reads no
	// further frames of more than 16 KiB from clients, and no shorter ones from a client that has begun such a frame.
	//
	// The default is 256 MiB, or an eighth of the process's limit on memory (on Linux) or of GOMEMLIMIT if that is
	// less. It is at least four times ClientQueueBytesMax and four times ClientFrameBytesMax.
	ClientBacklogBytesMax int

	// QueueFramesMax bounds each queue in frames. Default 4096.
	QueueFramesMax int

	// ClientsMax bounds the number of connected clients. At the limit, a new client either evicts a provisional client
	// (see Frame.Provisional) or is refused. Established clients keep their links. Default 256.
	ClientsMax int
}

// frameBytesCeiling fits into the 31-bit length field of package tcp.
const frameBytesCeiling = 1 << 30

// Validate returns an error that wraps ErrConfig and names the first limit that is negative or contradicts another.
func (l Limits) Validate() error {
	for _, f := range []struct {
		name  string
		value int
	}{
		{"FrameBytesMax", l.FrameBytesMax},
		{"ClientFrameBytesMax", l.ClientFrameBytesMax},
		{"QueueBytesMax", l.QueueBytesMax},
		{"ClientQueueBytesMax", l.ClientQueueBytesMax},
		{"ClientBacklogBytesMax", l.ClientBacklogBytesMax},
		{"QueueFramesMax", l.QueueFramesMax},
		{"ClientsMax", l.ClientsMax},
	} {
		if f.value < 0 {
			return fmt.Errorf("%w: %s is negative", ErrConfig, f.name)
		}
	}
	d := l.WithDefaults()
	switch {
	case d.FrameBytesMax > frameBytesCeiling:
		return fmt.Errorf("%w: FrameBytesMax exceeds 1 GiB", ErrConfig)
	case d.ClientFrameBytesMax > d.FrameBytesMax:
		return fmt.Errorf("%w: ClientFrameBytesMax exceeds FrameBytesMax (%d > %d)", ErrConfig, d.ClientFrameBytesMax, d.FrameBytesMax)
	case d.QueueBytesMax < d.FrameBytesMax:
		return fmt.Errorf("%w: QueueBytesMax is below FrameBytesMax", ErrConfig)
	}
	return nil
}

// WithDefaults returns the limits with every zero field set to its default.
func (l Limits) WithDefaults() Limits {
	l.FrameBytesMax = cmp.Or(l.FrameBytesMax, 4<<20)
	l.ClientFrameBytesMax = cmp.Or(l.ClientFrameBytesMax, min(256<<10, l.FrameBytesMax))
	l.QueueBytesMax = cmp.Or(l.QueueBytesMax, max(64<<20, l.FrameBytesMax))
	l.ClientQueueBytesMax = cmp.Or(l.ClientQueueBytesMax, 1<<20)
	longest := min(max(l.ClientQueueBytesMax, l.ClientFrameBytesMax), math.MaxInt/4)
	l.ClientBacklogBytesMax = cmp.Or(l.ClientBacklogBytesMax, max(limits.ClientBytes(), 4*longest))
	l.QueueFramesMax = cmp.Or(l.QueueFramesMax, 4096)
	l.ClientsMax = cmp.Or(l.ClientsMax, 256)
	return l
}
