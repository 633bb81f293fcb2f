package userclient

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// This file keeps a wrong clock from locking a user out. A clock that was ahead has left nonces which make all new ones too
// old, and a clock that is behind signs queries that have expired. So the client asks the store for the key's highest nonce and
// for the agreed time, and uses each as a lower bound. Older replicas answer neither, and the clock alone decides then.

const (
	queryLifetime = 5 * time.Minute
	// noncePatience is how long new operations wait for the highest nonce. A later answer serves the operations after them.
	noncePatience = time.Second
	askTimeout    = 10 * time.Second
)

// ask returns the store's answer to one of its own queries, or 0. A number that leaves no room above it is of no use.
func (c *Client) ask(ctx context.Context, query string) uint64 {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := c.cluster.Read(ctx, []byte(query))
	number, ok := storequery.ParseAnswer(query, answer)
	if err != nil || !ok || number > math.MaxInt64 {
		return 0
	}
	return number
}

// awaitHighestNonce leaves at least half of the caller's time for the operation itself.
func (c *Client) awaitHighestNonce(ctx context.Context) {
	asked := c.askHighestNonce()
	var halfway <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		halfway = time.After(time.Until(deadline) / 2)
	}
	select {
	case <-asked:
	case <-halfway:
	case <-ctx.Done():
	}
}

// askHighestNonce returns a channel that is closed when operations need no longer wait. All callers share one query.
func (c *Client) askHighestNonce() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nonceAsked == nil {
		waiting, stop := context.WithTimeout(context.Background(), noncePatience)
		c.nonceAsked = waiting.Done()
		go func() {
			defer stop()
			c.window.exceed(c.ask(context.Background(), storequery.Nonce(c.key.Public())))
		}()
	}
	return c.nonceAsked
}

// doubtHighestNonce has the next operation ask again, because somebody else has used the key.
func (c *Client) doubtHighestNonce() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nonceAsked = nil
}

// Query signs a query, so that View.User tells the application who asks. It expires after five minutes of the agreed
// time. If the local clock is too far behind for that, Query asks for the agreed time and signs again. The answer and the
// errors are those of client.Client.Read, which also asks anonymous queries.
func (c *Client) Query(ctx context.Context, payload []byte) ([]byte, error) {
	signedAt := max(c.window.now().Unix(), c.agreedTime.Load())
	answer, err := c.queryAt(ctx, signedAt, payload)
	if !errors.Is(err, client.ErrQuery) || !strings.HasSuffix(err.Error(), string(signed.ErrQueryExpired)) {
		return answer, err
	}
	agreed := int64(c.ask(ctx, storequery.Time))
	if agreed <= signedAt {
		return nil, err
	}
	c.agreedTime.Store(agreed)
	return c.queryAt(ctx, agreed, payload)
}

func (c *Client) queryAt(ctx context.Context, seconds int64, payload []byte) ([]byte, error) {
	query, err := signed.SignQuery(c.key, c.deployment, time.Unix(seconds, 0).Add(queryLifetime), payload)
	if err != nil {
		return nil, err
	}
	return c.cluster.Read(ctx, query)
}
