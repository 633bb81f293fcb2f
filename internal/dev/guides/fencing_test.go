package guides_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
	"github.com/twothirds-bft/twothirds/fence"
)

func withLock(ctx context.Context, c *client.Client, work func(token []byte) error) error {
	db := lock.New(c, "db", 10*time.Second)
	token, err := db.Lock(ctx) // the lease is renewed until Unlock, or until a renewal fails
	if err != nil {
		return err
	}
	return errors.Join(work(token), db.Unlock(ctx))
}

func openGuard() (*fence.Guard, error) {
	members, err := cert.ReadMembers("net/genesis.toml")
	if err != nil {
		return nil, err
	}
	return fence.Open("db.fence", members, lock.Grant("db"))
}

// The guard admits each holder of the lock, and then rejects the token of the one before.
func TestFencing(t *testing.T) {
	ctx := startCluster(t, running(lock.NewLocks))
	guard, err := openGuard()
	require.NoError(t, err)
	defer guard.Close()
	var tokens [][]byte
	for range 2 {
		require.NoError(t, withLock(ctx, dial(t), func(token []byte) error {
			return guard.Do(token, func() error { tokens = append(tokens, token); return nil })
		}))
	}
	require.Len(t, tokens, 2)
	require.ErrorIs(t, guard.Do(tokens[0], func() error { return nil }), fence.ErrStale)
}
