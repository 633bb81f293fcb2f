// Package userclient submits one user's signed operations and queries to an application on package state. It chooses the
// nonces, and repeats an envelope until it learns the outcome. The application must adopt edition 1 or later, and call
// Tx.RequireSignatures. Unlike package state, this one does not depend on Pebble.
//
// The error of an operation says what has become of it:
//
//   - nil or [ErrValueLost]: it has succeeded, once.
//   - A result.Error: it was refused.
//   - [ErrNotSent]: it was not sent.
//   - An [*UnknownOutcomeError]: it may have been executed, or may be later. Call [Client.Resolve].
package userclient

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

const queryLifetime = 5 * time.Minute

var errForeign = errors.New("the envelope is damaged, or belongs to another user or deployment")

// cluster has the methods of client.Client that this package needs.
type cluster interface {
	Do(ctx context.Context, op []byte) ([]byte, error)
	Read(ctx context.Context, query []byte) ([]byte, error)
}

// Client acts for one user. Its methods are safe for concurrent use.
//
// Use only one Client for a key at a time. The cluster remembers a key's highest nonces, which are microseconds since
// 1970. So a second busy Client, or an earlier one whose clock was ahead, can cause [ErrTooOld].
type Client struct {
	cluster    cluster
	deployment string
	key        crypto.Signer
	window     *window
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
	return c.SaveAndDo(ctx, payload, func([]byte) error { return nil })
}

// SaveAndDo is like [Client.Do], but first passes the envelope to save, and sends nothing if that fails. Store the
// envelope durably, and delete it once you have recorded any outcome other than an unknown one. After a restart, pass
// the remaining envelopes to [Client.Resolve].
func (c *Client) SaveAndDo(ctx context.Context, payload []byte, save func(envelope []byte) error) ([]byte, error) {
	x := &call{done: make(chan struct{})}
	if err := c.prepare(ctx, x, payload, save); err != nil {
		return nil, notSent(err)
	}
	go c.run(x)
	return c.await(ctx, x)
}

// prepare admits a call to the window, and gives it its envelope.
func (c *Client) prepare(ctx context.Context, x *call, payload []byte, save func([]byte) error) error {
	nonce, err := c.window.admit(ctx, x)
	if err != nil {
		return err
	}
	defer func() {
		if x.envelope == nil { // also after a panic, which the caller may recover
			c.window.end(x)
		}
	}()
	envelope, err := signed.Sign(c.key, c.deployment, nonce, payload)
	if err != nil {
		return err
	}
	if err := save(bytes.Clone(envelope)); err != nil {
		return err
	}
	x.envelope = envelope
	return nil
}

// Resolve returns the outcome of an envelope of this user, as Do would have. If the operation has not been executed yet,
// it is executed now. Resolve may be called repeatedly, and never returns [ErrNotSent].
//
// The client keeps the outcomes of the last 1,024 calls whose contexts have ended. For any other envelope it asks the
// cluster, and new operations wait meanwhile. After a restart, resolve all saved envelopes before the first call of Do,
// because a new operation can make the cluster forget them.
func (c *Client) Resolve(ctx context.Context, envelope []byte) ([]byte, error) {
	e, err := signed.Parse(envelope)
	own := err == nil && e.User == c.key.Public() && e.Deployment == c.deployment
	if !own || !(crypto.Ed25519{}).Verify(e.User, e.Message, e.Signature) { // a refusal would say nothing about the original
		return nil, &UnknownOutcomeError{Envelope: envelope, Err: errForeign}
	}
	x, found := c.window.findOrInherit(envelope, e.Nonce)
	if !found {
		go func() {
			c.window.admitInherited(x)
			c.run(x)
		}()
	}
	return c.await(ctx, x)
}

func (c *Client) run(x *call) {
	x.value, x.err = x.submit(c.cluster)
	c.window.end(x)
}

func (c *Client) await(ctx context.Context, x *call) ([]byte, error) {
	select {
	case <-x.done:
	case <-ctx.Done():
	}
	if !x.ended() {
		c.window.abandon(x)
		return nil, x.interrupted(ctx.Err())
	}
	return bytes.Clone(x.value), x.err
}

// Query signs a query, so that View.User tells the application who asks. It expires after five minutes of the agreed
// time. The answer and the errors are those of client.Client.Read, which also asks anonymous queries.
func (c *Client) Query(ctx context.Context, payload []byte) ([]byte, error) {
	query, err := signed.SignQuery(c.key, c.deployment, time.Now().Add(queryLifetime), payload)
	if err != nil {
		return nil, err
	}
	return c.cluster.Read(ctx, query)
}
