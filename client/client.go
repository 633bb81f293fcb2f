package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/founding"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/protocol/statements"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// Client submits operations to one cluster. Create it with New. Its methods are safe for concurrent use.
type Client struct {
	cfg         Config
	validator   *message.Door // of the genesis; signs requests
	otherLevels founding.IDs
	history     atomic.Pointer[message.Epochs] // replaced with mu held, together with the members of caller
	signer      crypto.Signer                  // cfg.Key, guarded
	clock       clock.Clock
	endpoint    Endpoint

	wake    chan struct{} // signaled when there may be something to send
	closing chan struct{}
	stopped chan struct{} // closed when the sender has returned
	warned  atomic.Bool   // the lack of a quorum has been logged

	sender   sender
	refusals refusals
	measures measure.Client

	mu      sync.Mutex
	caller  *caller.Caller
	reading reading
	waits   waitSharing
	epochs  epochs
	closed  bool
	scratch message.Requests // reused by encode

	voters func() (*cert.Members, error) // of the genesis, for proofs; built on first use
}

// New creates a client and starts to connect to the replicas, without waiting for them. The session is opened when the
// first operation needs it. New fails with ErrConfig or with the error of Config.Connect.
func New(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c, err := assemble(cfg)
	if err != nil {
		return nil, err
	}
	if c.endpoint, err = cfg.Connect(c.handle, c.onUp); err != nil {
		return nil, fmt.Errorf("client: connect: %w", err)
	}
	c.reportHome(c.Members())
	go c.send()
	return c, nil
}

// assemble creates a client without links and does not start its sender.
func assemble(cfg Config) (*Client, error) {
	retryMax := cfg.RetryMax // zero if it is the default, which stretches
	cfg = cfg.withDefaults()
	history, err := cfg.history()
	if err != nil {
		return nil, err
	}
	members, limits := history.Members(), cfg.Genesis.Limits()
	cfg.OpBytesMax = min(cfg.OpBytesMax, limits.OpBytes) // replicas apply this limit to whole bundles too
	c := &Client{
		cfg:         cfg,
		validator:   message.NewDoor(history.Cluster(), history.Through(0).Members(), crypto.Ed25519{}, !cfg.Genesis.Unsigned, limits),
		otherLevels: founding.Others(cfg.Genesis),
		clock:       clock.System(),
		wake:        make(chan struct{}, 1),
		closing:     make(chan struct{}),
		stopped:     make(chan struct{}),
		voters:      sync.OnceValues(cfg.signers),
	}
	c.history.Store(history)
	c.signer = guard(cfg.Key, c.closing)
	c.sender.init(&cfg)
	c.epochs.init()
	c.refusals.init()
	bundle := message.BundleMax
	if cfg.Unbundled {
		bundle = 1
	}
	whole := statements.MayStayAtZero(&cfg.Genesis)
	c.caller = caller.New(caller.Config{
		Key: cfg.Key.Public(), Members: members, Unsigned: cfg.Genesis.Unsigned, Whole: whole, Bundle: bundle, Prefer: true,
		Window: cfg.Window, OpBytesMax: cfg.OpBytesMax, FrameBytesMax: cfg.FrameBytesMax, RetryMin: cfg.RetryMin, RetryMax: retryMax,
		Nonce: cfg.nonce, Jitter: jitter, Ended: c.ended, Divided: divided, Congested: c.congested,
		External: !c.sender.prompt, Home: cfg.Home, QuorumProofs: cfg.QuorumProofs,
	}, c.clock.Now())
	c.reading.reader, c.reading.watcher = c.newReader(members), c.newWatcher(members)
	return c, nil
}

// jitter lengthens a timeout by up to a quarter, so that clients that lost the same primary do not all retry at once.
// It never shortens one, because a timeout may be barely above the latency.
func jitter(d clock.Duration) clock.Duration { return d + rand.N(d/4+1) }

// Do executes an operation at most once and returns its result, which belongs to the caller. It returns as soon as f+1
// replicas have sent the same result (spec X2), or Config.Home has sent one. op must not change before Do returns.
//
// Any number of goroutines may call Do. Up to 256 waiting operations share one request if they fit into
// Config.OpBytesMax. The client keeps in flight as many bytes as the cluster answers in about a second, in up to
// Config.Window requests and in no particular order. Further operations wait.
//
// If ctx ends or the client is closed before the operation can have been sent, Do returns ctx.Err() or ErrClosed, and
// the operation is never executed. If it may have been sent, or has been packed into a request with others, Do returns
// an *UnknownOutcomeError. The client then keeps retransmitting the request in the background, because its number must
// be settled before the session's window can move. Canceling ctx therefore does not undo an operation. Call Resolve to
// learn its outcome.
//
// Do can also fail with ErrTooLarge, ErrRefused, ErrOtherGenesis, ErrForgotten (including ErrResultTooLong and
// *ResultsDifferError) or crypto.ErrSigner. ErrSessionExpired, ErrUnanswered, ErrRejected, ErrBundleRejected and
// ErrReply come wrapped in an *UnknownOutcomeError.
//
// If the replicas refuse this client, Do does not wait for ctx. It fails with ErrKeyNotAllowed, ErrConnectionLimit,
// ErrSessionsFull or ErrKeyInUse, wrapped in an *UnknownOutcomeError if the operation may have been sent.
//
// If the deadline of ctx passes while no quorum is connected, or none has answered for twice Config.RetryMin, the error
// wraps context.DeadlineExceeded and names the cause. Test for it with errors.Is.
func (c *Client) Do(ctx context.Context, op []byte) ([]byte, error) {
	return c.do(ctx, &caller.Op{Data: op})
}

func (c *Client) do(ctx context.Context, o *caller.Op) ([]byte, error) {
	if err := c.check(ctx, o.Data); err != nil {
		return nil, err
	}
	refused, err := c.admission()
	if err != nil {
		return nil, err
	}
	canceled := ctx.Done()
	c.mu.Lock()
	if err = c.enqueue(o); err != nil {
		c.mu.Unlock()
		return nil, err
	}
	x := o.Call()
	x.Waiters++
	group, first := c.waits.join(waitKey{done(x), canceled, refused})
	c.mu.Unlock()
	c.dispatch()
	if first {
		wait(ctx, x, refused)
		group.Done()
	} else if group != nil {
		group.Wait()
	}
	ended := wait(ctx, x, refused)
	c.leave(x, !ended)
	result, err := c.await(ctx, o, x, refused)
	c.sender.calls.Add(-1)
	return result, err
}

// enqueue submits an operation to the caller. c.mu must be held.
func (c *Client) enqueue(o *caller.Op) error {
	if c.closed {
		return ErrClosed
	}
	if err := c.caller.Submit(o); err != nil {
		return err
	}
	if x := o.Call(); x.Tag == nil {
		x.Tag, x.Began = make(chan struct{}), c.clock.Now()
	}
	return nil
}

// check returns an error if an operation cannot be submitted.
func (c *Client) check(ctx context.Context, op []byte) error {
	if len(op) > c.cfg.OpBytesMax {
		return fmt.Errorf("%w: %d bytes, limit %d", ErrTooLarge, len(op), c.cfg.OpBytesMax)
	}
	return ctx.Err()
}

// Resolve retransmits an operation whose outcome was unknown and waits for the outcome (spec X5). It returns what Do
// would have returned: the result if the operation was or is now executed, or an *UnknownOutcomeError if ctx ends first
// or the outcome can no longer be determined. It may be called repeatedly and concurrently. If e was not returned by
// this Client, it fails with ErrForeign.
func (c *Client) Resolve(ctx context.Context, e *UnknownOutcomeError) ([]byte, error) {
	if e == nil || e.client != c {
		return nil, ErrForeign
	}
	c.mu.Lock()
	c.caller.Hurry(e.op, c.clock.Now())
	c.mu.Unlock()
	c.kick()
	return c.await(ctx, e.op, e.op.Call(), &interruption{})
}

// await waits for the outcome of an operation that has joined call x. It copies the result of a bundled operation,
// which would otherwise keep the other results in memory.
func (c *Client) await(ctx context.Context, o *caller.Op, x *caller.Call, refused *interruption) (result []byte, err error) {
	if c.follow(ctx, o, x, refused) {
		result, err = c.outcome(o)
	} else {
		cancel := c.canceller(ctx, refused)
		c.mu.Lock()
		result, err = cancel(o)
		c.mu.Unlock()
	}
	if err == nil && len(o.Call().Ops()) > 1 {
		result = bytes.Clone(result)
	}
	return result, err
}

// outcome returns the result or error of an operation that has ended.
func (c *Client) outcome(o *caller.Op) ([]byte, error) {
	result, err := o.Outcome()
	if err != nil {
		err = c.explain(o, err, "")
		c.blameSharedKey(err)
	}
	return result, err
}

// canceller returns a function that ends the wait for an operation whose context has ended or whose client is refused.
// The lock must be held to call that function, and must not be held to call canceller.
func (c *Client) canceller(ctx context.Context, refused *interruption) func(*caller.Op) ([]byte, error) {
	reason, cause, stalled := ctx.Err(), "", false
	if reason == nil {
		reason = refused.err
	} else {
		cause, stalled = c.cause()
	}
	unsent := reason
	if stalled && errors.Is(reason, context.DeadlineExceeded) {
		if why := c.reviewRefusal().cause; why != nil { // from only some replicas, but the primary may be one of them
			reason = fmt.Errorf("%w: %w", reason, why)
		}
		unsent = fmt.Errorf("%w%s", reason, cause)
	}
	return func(o *caller.Op) ([]byte, error) {
		result, err := c.caller.Cancel(o, reason)
		if err == reason { //nolint:errorlint // Cancel returns it as it is if the operation has not left
			return nil, unsent
		}
		return result, c.explain(o, err, cause)
	}
}

// Close closes the links and ends all operations. Those that may have been sent fail with an *UnknownOutcomeError that
// wraps ErrClosed, and the others with ErrClosed. The session stays open in the cluster until it is evicted or
// replaced. Close returns the error of closing the endpoint. It may be called more than once, and each call waits for
// the client to stop, which includes up to 5 seconds for a call of the signer.
func (c *Client) Close() error {
	c.mu.Lock()
	if !c.closed {
		c.closed = true
		close(c.closing)
	}
	c.mu.Unlock()
	<-c.stopped
	c.mu.Lock()
	c.caller.Shut()
	c.mu.Unlock()
	return c.endpoint.Close()
}

// kick wakes the sender.
func (c *Client) kick() { signal(c.wake) }

// signal puts a token into a channel of capacity 1, unless it holds one already.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// onUp is the endpoint's OnUp.
func (c *Client) onUp(peer transport.Peer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epochs.notify()
	if i := c.Members().IndexOfKey(peer); i >= 0 {
		c.warned.Store(false)
		c.caller.LinkUp(i, c.clock.Now())
		c.reading.reader.LinkUp(i)
		c.reading.watcher.LinkUp(i)
		c.kick()
	}
}

// handle is the endpoint's Handler. A frame counts only for the replica on whose link it arrived.
func (c *Client) handle(peer transport.Peer, frame []byte) {
	decoded, _ := wire.Decode(frame) // nil if the frame is malformed
	switch m := decoded.(type) {
	case *message.Replies:
		c.onReplies(peer, m)
	case *message.Answers:
		c.onAnswers(peer, m)
	case *message.Events:
		c.onEvents(peer, m)
	case *message.Health:
		c.onHealth(peer)
	case *message.Hello:
		c.onHello(peer, m)
	case *message.Certify, *message.Result:
		c.onCertifyAnswer(peer, m)
	case *message.EpochStatus:
		c.onEpoch(peer, m)
	case *message.Confirmation:
		c.onConfirmation(peer, m)
	default:
		c.onReplies(peer, nil)
	}
}

// onReplies counts a member's replies. m is nil if the member sent a frame that a client does not expect.
func (c *Client) onReplies(peer transport.Peer, m *message.Replies) {
	now := c.clock.Now()
	c.mu.Lock()
	members := c.Members()
	i := members.IndexOfKey(peer)
	if i < 0 {
		c.mu.Unlock()
		return
	}
	list, moved := c.caller.Wanted(i, m, now)
	if moved && c.caller.Pending(now) {
		c.kick()
	}
	c.mu.Unlock()
	if len(list) == 0 {
		return
	}
	contents := make([]message.Digest, 0, 4) // hashed without the lock; so few stay on the stack
	for k := range list {
		contents = append(contents, caller.Fingerprint(&list[k]))
	}
	c.mu.Lock()
	if c.Members() != members {
		list = nil // they are asked for again
	}
	for k := range list {
		c.caller.Count(i, &list[k], contents[k], now)
	}
	if c.caller.Pending(now) {
		c.kick()
	}
	_, full := c.caller.SessionsFull(now)
	c.mu.Unlock()
	if full {
		c.reviewRefusal()
	}
}
