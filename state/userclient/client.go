// Package userclient submits one user's signed operations and queries to an application on package state. It chooses the
// nonces, and repeats an envelope until it learns the outcome. Unless the application calls Tx.RequireSignatures, in edition
// 1 or later, its calls fail. Unlike package state, this one does not depend on Pebble.
//
// The error of an operation says what has become of it:
//
//   - nil or [ErrValueLost]: it has succeeded, once.
//   - A result.Error: it was refused.
//   - [ErrNotSent]: it was neither saved nor sent.
//   - An [*UnknownOutcomeError]: it may have been executed, or may be later. Call [Client.Resolve] or [Client.Withdraw].
package userclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

var (
	errForeign = errors.New("the envelope is damaged, or belongs to another user or deployment")
	errSigner  = errors.New("the signer has made an invalid withdrawal")
)

// cluster has the methods of client.Client that this package needs.
type cluster interface {
	Do(ctx context.Context, op []byte) ([]byte, error)
	Read(ctx context.Context, query []byte) ([]byte, error)
}

// Client acts for one user. Its methods are safe for concurrent use.
//
// Use only one Client for a key at a time. A second busy one can cause [ErrTooOld] or [ErrTaken], and if both sign the same
// payload with the same nonce, that is one operation. Nonces are microseconds since 1970, but exceed the key's highest
// one, for which a Client asks the cluster before its first operation. So a wrong clock does no harm.
type Client struct {
	cluster    cluster
	deployment string
	key        crypto.Signer
	window     *window
	agreedTime atomic.Int64 // in seconds since 1970, when the client last asked for it

	keepsNonces atomic.Bool // the cluster has shown that it requires signatures
	unsigned    atomic.Bool // its last answer has said that it does not

	mu         sync.Mutex
	nonceAsked <-chan struct{} // see askHighestNonce
}

// New returns a client that signs with a user's key, for the deployment that the application has passed to
// Tx.RequireSignatures. Any number of users may share c. Closing c ends their calls, including those in the background.
func New(c *client.Client, deployment string, key crypto.Signer) *Client {
	return &Client{cluster: c, deployment: deployment, key: key, window: newWindow()}
}

// Do signs a payload, has it executed at most once, and returns its value. The package documentation lists the errors.
//
// Concurrent operations are executed in any order. While 255 operations have followed one that is unresolved, further
// calls wait in order.
//
// If ctx ends after the operation was signed, Do returns an *UnknownOutcomeError, and the client goes on submitting the
// envelope in the background. Canceling therefore does not undo an operation. The client gives up only if repeating is
// futile, as after client.ErrRejected. That outcome is unknown too, because a faulty replica can bypass AdmitClient.
func (c *Client) Do(ctx context.Context, payload []byte) ([]byte, error) {
	return c.SaveAndDo(ctx, payload, nil)
}

// SaveAndDo is like [Client.Do], but first passes the envelope to save, and sends nothing if that fails. Store the
// envelope durably, and delete it once you have recorded any outcome other than an unknown one. After a restart, pass
// the remaining envelopes to [Client.Resolve].
//
// A save that fails may still have stored the envelope, which a restart would then execute. So once save has been called, the
// error is never [ErrNotSent], but an *UnknownOutcomeError. Resolve or withdraw its envelope before 256 further operations.
func (c *Client) SaveAndDo(ctx context.Context, payload []byte, save func(envelope []byte) error) ([]byte, error) {
	x := newCall()
	if err := c.prepare(ctx, x, payload, save); err != nil {
		return nil, err
	}
	go c.run(x)
	value, err := c.await(ctx, x)
	if save == nil && errors.Is(err, client.ErrTooLarge) && !x.repeated { // the call has ended, and nobody has its envelope
		return nil, notSent(errors.Unwrap(err))
	}
	return value, err
}

// prepare admits a call to the window, and gives it its envelope. save may be nil.
func (c *Client) prepare(ctx context.Context, x *call, payload []byte, save func([]byte) error) error {
	c.awaitHighestNonce(ctx)
	if c.unsigned.Load() {
		c.doubtHighestNonce() // a later version may require them
		return notSent(errUnsigned)
	}
	nonce, err := c.window.admit(ctx, x)
	if err != nil {
		return notSent(err)
	}
	defer func() {
		if x.envelope == nil { // also after a panic, which the caller may recover
			c.window.end(x)
		}
	}()
	envelope, err := signed.Sign(c.key, c.deployment, nonce, payload)
	if err != nil {
		return notSent(err)
	}
	if save != nil {
		err = save(bytes.Clone(envelope))
	}
	if err != nil {
		return &UnknownOutcomeError{Envelope: envelope, Err: fmt.Errorf("it was not sent, but a failed save may have stored it: %w", err)}
	}
	c.window.setEnvelope(x, envelope)
	return nil
}

// Resolve returns the outcome of an envelope of this user, as Do would have. If the operation has not been executed yet,
// it is executed now. Resolve may be called repeatedly, and never returns [ErrNotSent].
//
// The client keeps the outcomes of the last 1,024 calls whose contexts have ended. For any other envelope it asks the
// cluster, and new operations wait meanwhile. After a restart, resolve all saved envelopes before the first call of Do,
// because a new operation can make the cluster forget them.
func (c *Client) Resolve(ctx context.Context, envelope []byte) ([]byte, error) {
	nonce, err := c.nonceOf(envelope)
	if err != nil {
		return nil, err
	}
	x, found := c.window.findOrInherit(envelope, nonce)
	if !found {
		go c.runInherited(x)
	}
	return c.await(ctx, x)
}

// Withdraw tries to keep an envelope of this user from being executed, by using its nonce for [signed.Withdrawal]. It
// returns the envelope's outcome as [Client.Resolve] does. That is [ErrWithdrawn] if the withdrawal came first, and otherwise
// the operation's own value or refusal. A copy that is already in flight can still come first, even after an outage,
// because client.Client retransmits each request that it has begun to send.
//
// If rules before edition 3 have accepted the withdrawal instead of refusing it, the error is [ErrWithdrawalExecuted], which also
// matches ErrWithdrawn. Only Withdraw tells that. After another Client's withdrawal, Resolve returns [ErrTaken].
//
// If the outcome is unknown, keep the envelope and call Withdraw again, also after a restart, when Resolve would execute it.
func (c *Client) Withdraw(ctx context.Context, envelope []byte) ([]byte, error) {
	nonce, err := c.nonceOf(envelope)
	if err != nil {
		return nil, err
	}
	withdrawal, err := signed.Sign(c.key, c.deployment, nonce, []byte(signed.Withdrawal))
	if err != nil {
		return nil, &UnknownOutcomeError{Envelope: envelope, Err: err}
	}
	if _, err := c.nonceOf(withdrawal); err != nil { // its refusal would leave the nonce unused
		return nil, &UnknownOutcomeError{Envelope: envelope, Err: errSigner}
	}
	x, found := c.window.findOrInherit(envelope, nonce)
	x.withdraw(withdrawal)
	if !found {
		go c.runInherited(x)
	}
	value, err := c.await(ctx, x)
	if !found || !errors.Is(err, ErrTaken) {
		return value, err
	}
	// That call may have sent only the envelope, and so cannot tell whether an earlier withdrawal has taken the nonce.
	x = c.window.inheritTaken(envelope)
	x.withdraw(withdrawal)
	go c.runInherited(x)
	return c.await(ctx, x)
}

// nonceOf verifies an envelope, because the refusal of a damaged one would say nothing about the original.
func (c *Client) nonceOf(envelope []byte) (uint64, error) {
	e, err := signed.Parse(envelope)
	own := err == nil && e.User == c.key.Public() && e.Deployment == c.deployment
	if !own || !(crypto.Ed25519{}).Verify(e.User, e.Message, e.Signature) {
		return 0, &UnknownOutcomeError{Envelope: envelope, Err: errForeign}
	}
	return e.Nonce, nil
}

func (c *Client) runInherited(x *call) {
	c.window.admitInherited(x)
	c.run(x)
}

func (c *Client) run(x *call) {
	value, err := x.settle(c)
	x.value, x.err = value, x.orTaken(err)
	if errors.Is(x.err, ErrTooOld) || errors.Is(x.err, ErrTaken) {
		c.doubtHighestNonce()
	}
	c.window.end(x)
}

func (c *Client) await(ctx context.Context, x *call) ([]byte, error) {
	select {
	case <-x.done:
	case <-ctx.Done():
	}
	if !x.ended() {
		c.window.abandon(x)
		return nil, x.orTaken(x.interrupted(ctx.Err()))
	}
	return bytes.Clone(x.value), x.err
}
