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

// This file keeps a wrong clock from locking a user out (spec X20).
//
// The simple way takes nonces and expiry times from the local clock alone, but nobody maintains the clock of a user's device.
// If it was once ahead, it has left high nonces in the state, and all new ones are too old. If it is behind, it signs queries
// that have already expired. So the client asks the store for the key's highest nonce and for the agreed time, and uses each
// answer as a lower bound:
//
//	nonce  = max(highest known nonce + 1, local clock in microseconds), with a random offset (see window.offset)
//	expiry = max(local clock, last known agreed time) + 5 minutes
//
// It asks for the nonce before its first operation, and again after ErrTooOld or ErrTaken. It asks for the time only when a
// query has expired. These invariants hold:
//
//   - The nonces that one Client chooses increase, whatever its clock does.
//   - An operation waits at most a second for the answer. Without one, the clock alone decides.
//   - The client keeps the agreed time itself, and not its distance from the local clock. Such a distance would make queries
//     valid for too long once the clock is corrected.

const (
	queryLifetime = 5 * time.Minute
	// noncePatience is how long new operations wait for the highest nonce. A later answer serves the operations after them.
	noncePatience = time.Second
	askTimeout    = 10 * time.Second
)

// ask sends a query of package storequery.
func (c *Client) ask(ctx context.Context, query string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return c.cluster.Read(ctx, []byte(query))
}

// boundIn returns the number in an answer, or 0, which raises no lower bound, if the answer is malformed. It also does so
// for a number above math.MaxInt64, because the callers add to the number or convert it to an int64, which could overflow.
func boundIn(query string, answer []byte) uint64 {
	number, ok := storequery.ParseAnswer(query, answer)
	if !ok || number > math.MaxInt64 {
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
			_ = c.askNonce(context.Background()) // a repeat asks again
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

// Query signs a query, so that View.User tells the application who asks. It expires when the agreed time is five minutes past
// the local time of the call. If the local clock is so far behind that it has expired, Query asks for the agreed time and
// signs again. The answer and the errors are those of client.Client.Read, which also asks anonymous queries.
func (c *Client) Query(ctx context.Context, payload []byte) ([]byte, error) {
	signedAt := max(c.window.now().Unix(), c.agreedTime.Load())
	answer, err := c.queryAt(ctx, signedAt, payload)
	if !errors.Is(err, client.ErrQuery) || !strings.HasSuffix(err.Error(), string(signed.ErrQueryExpired)) {
		return answer, err
	}
	answer, _ = c.ask(ctx, storequery.Time)
	agreed := int64(boundIn(storequery.Time, answer))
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
