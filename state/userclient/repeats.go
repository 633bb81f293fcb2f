package userclient

import (
	"bytes"
	"context"
	"errors"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/storequery"
)

// Only rules that require signatures keep nonces. Any others would execute each repeat of an envelope as a new operation.
// The answer to the query for the highest nonce says which rules the cluster has (spec X20). A client sends nothing to rules
// that are known to be of the second kind, and repeats nothing until they are known to be of the first.

var errUnsigned = errors.New("the rules do not require signatures, so they would execute a repeat twice; " +
	"call tx.RequireSignatures in Migrate, in edition 1 or later, or submit plain operations with client.Client")

// askNonce asks for the key's highest nonce. It returns nil if the answer shows that the cluster keeps nonces.
func (c *Client) askNonce(ctx context.Context) error {
	query := storequery.Nonce(c.key.Public())
	answer, err := c.ask(ctx, query)
	if err != nil && !errors.Is(err, client.ErrQuery) && !errors.Is(err, client.ErrNoQuery) {
		return err
	}
	c.unsigned.Store(bytes.Equal(answer, storequery.Unsigned([]byte(query))))
	if _, ok := storequery.ParseAnswer(query, answer); !ok {
		return errUnsigned
	}
	c.keepsNonces.Store(true)
	c.window.exceed(boundIn(query, answer))
	return nil
}

// send submits an envelope once.
func (c *Client) send(ctx context.Context, envelope []byte, repeated bool) ([]byte, error) {
	if repeated && !c.keepsNonces.Load() {
		if err := c.askNonce(ctx); err != nil {
			return nil, err
		}
	}
	return c.cluster.Do(ctx, envelope)
}
