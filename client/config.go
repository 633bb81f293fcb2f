package client

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/founding"
	"github.com/twothirds-bft/twothirds/internal/base/nonce"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// Limits and defaults of Config.
const (
	WindowMax            = caller.WindowMax // the default window of a session (spec X1)
	DefaultOpBytesMax    = 64 << 10         // applies if the genesis sets no limit
	DefaultFrameBytesMax = caller.FrameBytesMax
	DefaultRetryMin      = caller.RetryMin
	DefaultRetryMax      = caller.RetryMax
)

// frameSpare is an upper bound on the bytes of a frame with one request, apart from the operation.
const frameSpare = 1 << 10

// ErrConfig is wrapped by every error of Config.Validate.
var ErrConfig = errors.New("client: invalid configuration")

// Endpoint is the part of a [transport.Endpoint] that a Client needs, with the same contract. Send never blocks,
// retains the frame's data, and may be given the same data for several peers. No Handler or OnUp is called after Close
// has returned.
type Endpoint interface {
	Send(to transport.Peer, f transport.Frame) bool
	Close() error
}

// Config describes a client. It is copied by New.
type Config struct {
	// Genesis is the genesis that the replicas were started with. It names the first members and their voting power. If
	// it differs from theirs in any field, including Name and Interval, operations fail with ErrOtherGenesis. Required.
	Genesis message.Genesis

	// Epochs are the certificates of earlier changes of members, oldest first, as Client.Epochs returns them. The
	// client learns later ones from any replica that it can reach (spec G11), so they are needed only if none of the
	// addresses that Connect knows answers any more.
	Epochs []message.EpochCert

	// Key is the client's identity, and must not be a member's key. A key has one session, so only one Client in any
	// process may use it at a time (spec X1, ErrKeyInUse). It may be reused after that Client is closed. For an HSM or
	// a KMS, see crypto.NewExternalSigner. Required.
	Key crypto.Signer

	// Connect creates the client's endpoint. New calls it once, with the Handler and OnUp functions for the transport's
	// configuration. The endpoint must authenticate with Key, and the Client closes it. Refused connections are
	// reported only if the endpoint has the methods Links and Changed, as those of packages tcp and memory do. New
	// members are dialled only if it has Links and SetMembers, as those also do, so a wrapper must pass them on.
	// Required.
	Connect func(h transport.Handler, up func(transport.Peer)) (Endpoint, error)

	// Home gives up the client's protection against one replica, to save a message delay. If that replica is
	// compromised or its memory is corrupted, the client accepts false results, and may believe in a write that never
	// happened. Name only a replica that you trust as much as this process. The default is none.
	//
	// Home is the public key of a voter. The client accepts its results of operations, and of reads that had to be
	// ordered, without waiting for a second reply. Everything else needs as many replicas as without a home, and f+1
	// matching replies still suffice. While no voter has this key, it has no effect, and the client logs one warning
	// (spec H5 to H8).
	Home crypto.PublicKey

	// Window limits the number of outstanding requests and the span of their numbers. Further operations wait in Do. It
	// ranges from 1 to WindowMax, which is the default. If the cluster's sessions have a smaller window, the client
	// adopts that when a request is refused.
	Window int

	// OpBytesMax limits the size of an operation, and the total size of operations that share a request. A longer
	// operation fails with ErrTooLarge. It is capped by Genesis.OpBytes. The default is the largest size that the
	// genesis and FrameBytesMax allow.
	OpBytesMax int

	// Unbundled gives each operation its own request, at the cost of a signature each. Set it if the application
	// rejects operations (pbft.ClientAdmitter), so that none ends with ErrBundleRejected because of another.
	Unbundled bool

	// QueryOperation, unless it is nil, returns an operation that changes nothing and whose result is the answer to a
	// query. Read uses it while the replicas cannot answer or order queries: before feature level 1, or if
	// their application has no Query method yet (spec Q3). It is called concurrently. Read also uses it if an answer is
	// too long, but ReadStale never does. A store of package state always has a Query method, so without
	// state.Config.Query its reads fail with ErrQuery.
	QueryOperation func(query []byte) (op []byte)

	// FrameBytesMax limits the size of the frames that the client sends. It must not exceed the ClientFrameBytesMax of
	// this endpoint or of the replicas, which close a link that carries a larger frame. It must be at least OpBytesMax
	// plus 1 KiB and at most wire.FrameMax. The default is 256 KiB.
	FrameBytesMax int

	// RetryMin and RetryMax bound the timeout after which an unanswered request is sent to all replicas. The first
	// timeout follows the measured latency, as in RFC 6298, and is extended while the chosen replica makes progress.
	// Later ones double, and each gets a random jitter of up to a quarter. All grow in proportion while more bytes are
	// outstanding than usual. The defaults are 250 ms and 5 s. A longer RetryMin also makes the client slower to
	// complain about a primary that keeps it waiting.
	//
	// If RetryMax is zero, timeouts can reach a minute where the size of the requests calls for it, so that
	// copies cannot fill the replicas' links. Any other value does not stretch, which gives up that protection. If
	// several requests are unanswered, their copies are paced, so some wait longer than RetryMax.
	//
	// With a RetryMax of zero, the bound is 5 s, or 4 s for each outstanding KiB if that is more. An outage counts as latency,
	// so a long request soon afterwards can wait for the whole minute. Prompt answers or 20 idle seconds end that.
	//
	// Four times RetryMin is also how long the client lets its requests queue in the cluster (spec X2).
	RetryMin, RetryMax clock.Duration

	// Nonce is the nonce for the first session. Later sessions count up from it (spec X1). Zero means the wall clock in
	// nanoseconds since 1970, plus a count that rises even if the clock has not advanced. If it is too low for this key,
	// the client raises it, as the package documentation explains.
	//
	// Any other value must be higher at every start. A Client that repeats its predecessor's value can get that session,
	// where its operations are not executed, and return the results of earlier ones.
	Nonce uint64

	// Logger receives warnings, for example when too few replicas are connected. The default is slog.Default.
	Logger *slog.Logger

	// QuorumProofs makes DoCertified collect the signatures of a quorum instead of f+1 members, for verifiers that call
	// cert.Members.RequireQuorum. Such a proof is harder to get: with f members down, all others must sign. All other
	// results, including that in an UnprovenError, still rest on f+1 replies.
	QuorumProofs bool
}

// Validate returns an error that wraps ErrConfig for the first invalid field.
func (c *Config) Validate() error {
	history, err := c.history()
	if err != nil {
		return err
	}
	members := history.Members()
	if c.Key == nil || c.Connect == nil {
		return fmt.Errorf("%w: Key and Connect are required", ErrConfig)
	}
	key := c.Key.Public()
	if err := crypto.ValidatePublic(key); err != nil {
		return fmt.Errorf("%w: Key: %w", ErrConfig, err)
	}
	if i := members.IndexOfKey(key); i >= 0 {
		return fmt.Errorf("%w: Key belongs to replica %d; give the client its own key", ErrConfig, members.At(i).ID)
	}
	if c.Home != (crypto.PublicKey{}) {
		if err := crypto.ValidatePublic(c.Home); err != nil {
			return fmt.Errorf("%w: Home: %w", ErrConfig, err)
		}
	}
	d := c.withDefaults()
	switch {
	case d.Window < 1 || d.Window > WindowMax:
		return fmt.Errorf("%w: Window %d is not between 1 and %d", ErrConfig, d.Window, WindowMax)
	case d.OpBytesMax < 1 || d.FrameBytesMax-frameSpare < d.OpBytesMax:
		return fmt.Errorf("%w: OpBytesMax %d does not fit into FrameBytesMax %d", ErrConfig, d.OpBytesMax, d.FrameBytesMax)
	case d.FrameBytesMax > wire.FrameMax:
		return fmt.Errorf("%w: FrameBytesMax %d exceeds %d", ErrConfig, d.FrameBytesMax, wire.FrameMax)
	case d.RetryMin < clock.Millisecond || d.RetryMax < d.RetryMin:
		return fmt.Errorf("%w: RetryMin (%v) must be at least 1ms and at most RetryMax (%v)", ErrConfig, d.RetryMin, d.RetryMax)
	}
	return nil
}

// history verifies Genesis and Epochs.
func (c *Config) history() (*message.Epochs, error) {
	history, err := founding.Epochs(c.Genesis, crypto.Ed25519{}, c.Epochs)
	switch {
	case errors.Is(err, message.ErrCert):
		return nil, fmt.Errorf("%w: Epochs: %w", ErrConfig, err)
	case err != nil:
		return nil, fmt.Errorf("%w: Genesis: %w", ErrConfig, err)
	}
	return history, nil
}

func (c *Config) withDefaults() Config {
	d := *c
	d.Window = cmp.Or(d.Window, WindowMax)
	d.FrameBytesMax = cmp.Or(d.FrameBytesMax, DefaultFrameBytesMax)
	d.OpBytesMax = cmp.Or(d.OpBytesMax, min(d.Genesis.Limits().OpBytes, d.FrameBytesMax-frameSpare))
	d.Logger = cmp.Or(d.Logger, slog.Default())
	d.RetryMin = cmp.Or(d.RetryMin, DefaultRetryMin)
	d.RetryMax = cmp.Or(d.RetryMax, max(DefaultRetryMax, d.RetryMin))
	return d
}

// nonce returns the lowest nonce for the next session. The default also rises across restarts.
func (c *Config) nonce() uint64 { return cmp.Or(c.Nonce, nonce.FromClock()) }
