package client

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/transport"
)

// Errors of a client that the cluster refuses to serve. Each is reported only when f+1 replicas, hence a correct one,
// give that reason. Alone, they mean that the operation was not executed and never will be. An operation that was sent
// before has them in an *UnknownOutcomeError. The Client keeps trying to connect, and works again when the cause is
// gone.
var (
	// ErrKeyNotAllowed means that the client's key is not on the replicas' lists. The client logs its public key.
	ErrKeyNotAllowed = errors.New("client: key not allowed; connect with a key from a file, and ask the operators to add its public key " +
		"('twothirds key FILE' prints it) to client_keys or client_keys_dir in node.toml")

	// ErrConnectionLimit means that the replicas have as many client connections as they allow.
	ErrConnectionLimit = errors.New("client: the replicas are at their connection limit (max_clients in node.toml); try again later")

	// ErrSessionsFull means that the cluster's session table is full and that no session has been idle long enough to
	// be evicted. Operations fail with it for about Config.RetryMax, and the next one asks the cluster again. Reads go
	// on without ordering.
	ErrSessionsFull = errors.New("client: the cluster's session table is full (sessions in genesis.toml); try again later")

	// ErrKeyInUse means that the replicas closed this client's connections in favour of newer ones with the same key.
	ErrKeyInUse = errors.New("client: another process uses this client's key; give each process its own key")
)

// linkRefusals maps the reasons that a replica gives for closing a connection to errors. Eviction is not among them,
// because an evicted client may be admitted at its next dial.
var linkRefusals = []struct {
	reason transport.Reason
	err    error
}{
	{transport.ReasonNotAdmitted, ErrKeyNotAllowed},
	{transport.ReasonClientsFull, ErrConnectionLimit},
	{transport.ReasonReplaced, ErrKeyInUse},
}

const (
	// replacedFor is how long a replaced link counts as evidence of a shared key. Two processes take the links from
	// each other in turn, so each is connected part of the time.
	replacedFor = 10 * clock.Second
	// logRefusalEvery is how often one cause is logged at most.
	logRefusalEvery = 60 * clock.Second
)

// refusals tracks why the cluster refuses this client (spec X2).
type refusals struct {
	next   atomic.Pointer[interruption] // ends the operations that wait now
	reads  atomic.Pointer[interruption] // ends the reads that wait for answers, which need no session
	active atomic.Bool                  // the last review found that the client is blocked

	mu       sync.Mutex                       // locked before Client.mu
	replaced map[transport.Peer]clock.Instant // when a member's link was last seen replaced
	logged   map[error]clock.Instant
}

// refusal says why replicas refuse this client.
type refusal struct {
	cause  error // nil if they do not
	blocks bool  // the other replicas are too few to serve it
}

// interruption ends the wait of operations.
type interruption struct {
	done chan struct{}
	err  error // set before done is closed
}

// interrupt ends the waits that watch an interruption, and replaces it.
func interrupt(current *atomic.Pointer[interruption], cause error) {
	waiting := current.Swap(&interruption{done: make(chan struct{})})
	waiting.err = cause
	close(waiting.done)
}

func (r *refusals) init() {
	r.next.Store(&interruption{done: make(chan struct{})})
	r.reads.Store(&interruption{done: make(chan struct{})})
	r.replaced, r.logged = make(map[transport.Peer]clock.Instant), make(map[error]clock.Instant)
}

// linkChanges returns the channel on which the endpoint signals changes of its links, or nil.
func (c *Client) linkChanges() <-chan struct{} {
	if e, ok := c.endpoint.(interface{ Changed() <-chan struct{} }); ok {
		return e.Changed()
	}
	return nil
}

// admission returns the interruption that new operations must watch, or an error if this client is closed or refused.
func (c *Client) admission() (*interruption, error) {
	select {
	case <-c.closing: // an old refusal would invite the caller to try again
		return nil, ErrClosed
	default:
	}
	next := c.refusals.next.Load()
	if c.refusals.active.Load() {
		if v := c.reviewRefusal(); v.blocks {
			return nil, v.cause
		}
	}
	return next, nil
}

// reviewRefusal finds out whether replicas refuse this client. If that blocks it, the operations that wait are
// interrupted. Client.mu must not be held.
func (c *Client) reviewRefusal() refusal {
	r := &c.refusals
	r.mu.Lock()
	now := c.clock.Now()
	v := c.linkRefusal(now)
	if v.blocks {
		interrupt(&r.reads, v.cause)
	} else {
		c.mu.Lock()
		if full, paused := c.caller.SessionsFull(now); full {
			v = refusal{ErrSessionsFull, paused}
		}
		c.mu.Unlock()
	}
	r.active.Store(v.blocks)
	if v.blocks {
		interrupt(&r.next, v.cause)
	}
	last, logged := r.logged[v.cause]
	news := v.cause != nil && (!logged || now.Sub(last) >= logRefusalEvery)
	if news {
		r.logged[v.cause] = now
	}
	r.mu.Unlock()
	if news {
		c.cfg.Logger.Warn("client: refused by replicas", "why", v.cause, "key", crypto.FormatPublic(c.cfg.Key.Public()))
	}
	return v
}

// linkRefusal returns the reason for which f+1 replicas have closed their links. It blocks the client only if fewer
// than f+1 replicas are left to answer it.
func (c *Client) linkRefusal(now clock.Instant) refusal {
	links, members := c.links(), c.Members()
	q := members.Quorums()
	power := make(map[error]uint64)
	usable := uint64(0) // connected, or not dialled yet
	for i := range members.Len() {
		key := members.At(i).Key
		l := links[key]
		why := refusalOf(&l)
		if l.Connected || l.LastErr == nil {
			usable += q.Power(i)
		}
		replaced := c.refusals.replaced[key]
		if errors.Is(why, ErrKeyInUse) {
			c.refusals.replaced[key] = now
		} else if l.Connected && !replaced.IsZero() && now.Sub(replaced) < replacedFor {
			why = ErrKeyInUse
		}
		power[why] += q.Power(i)
	}
	for _, r := range linkRefusals {
		if power[r.err] >= q.Weak() {
			return refusal{r.err, usable < q.Weak()}
		}
	}
	return refusal{}
}

// refusalOf returns the error for a link that its replica refuses, or nil.
func refusalOf(l *transport.Link) error {
	for _, r := range linkRefusals {
		if !l.Connected && errors.Is(l.LastErr, r.reason) {
			return r.err
		}
	}
	return nil
}

// blameSharedKey adds ErrKeyInUse to the error of an operation whose session was taken over by another process.
func (c *Client) blameSharedKey(err error) {
	if unknown, ok := errors.AsType[*UnknownOutcomeError](err); ok && errors.Is(err, ErrSessionExpired) {
		if cause := c.reviewRefusal().cause; errors.Is(cause, ErrKeyInUse) {
			unknown.Err = fmt.Errorf("%w: %w", unknown.Err, cause)
		}
	}
}
