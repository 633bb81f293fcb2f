package guides_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func connect() (*client.Client, error) {
	key, err := crypto.LoadKey("client.pem")
	if errors.Is(err, fs.ErrNotExist) {
		if key, err = crypto.Generate(rand.Reader); err == nil {
			err = crypto.SaveKey("client.pem", key)
		}
	}
	if err != nil {
		return nil, err
	}
	return twothirds.Dial("net/genesis.toml", client.Config{Key: key})
}

func doOnce(ctx context.Context, c *client.Client, op []byte) ([]byte, error) {
	first, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	result, err := c.Do(first, op)
	if unknown, ok := errors.AsType[*client.UnknownOutcomeError](err); ok {
		return c.Resolve(ctx, unknown) // never call Do again here
	}
	return result, err
}

func readSum(ctx context.Context, c *client.Client) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return c.Read(ctx, []byte("sum"))
}

func readFrom(ctx context.Context, c *client.Client, observer message.ReplicaID, seen message.Seq) ([]byte, error) {
	return c.ReadStale(ctx, []byte("sum"), client.Stale{
		AtLeast: seen, // the result of Seen in the process that wrote
		From:    []message.ReplicaID{observer},
	})
}

// One client writes. Another sees that write in a linearizable read, and a third in a stale read from one replica.
func TestRead(t *testing.T) {
	ctx := startCluster(t, running(newCounter))
	writer := dial(t)
	_, err := writer.Do(ctx, []byte("add one"))
	require.NoError(t, err)

	reader := dial(t)
	sum, err := readSum(ctx, reader)
	for errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil { // a read is always safe to repeat
		sum, err = readSum(ctx, reader)
	}
	require.NoError(t, err)
	require.Equal(t, "1", string(sum))

	sum, err = readFrom(ctx, dial(t), 3, writer.Seen())
	require.NoError(t, err)
	require.Equal(t, "1", string(sum))
}

// gated is a counter that pauses while the test holds a lock.
type gated struct {
	*counter
	gate *sync.RWMutex
}

func (g gated) Execute(b *pbft.Block) [][]byte {
	g.gate.RLock()
	defer g.gate.RUnlock()
	return g.counter.Execute(b)
}

// A client creates its key once. An operation that outlasts its first deadline is resolved, and executed once.
func TestClient(t *testing.T) {
	var gate sync.RWMutex
	ctx := startCluster(t, running(func() gated { return gated{newCounter(), &gate} }))
	add := func(c *client.Client, want string) {
		sum, err := c.Do(ctx, []byte("add one"))
		require.NoError(t, err)
		require.Equal(t, want, string(sum))
	}
	c, err := connect()
	require.NoError(t, err)
	add(c, "1")
	require.NoError(t, c.Close())

	c, err = connect()
	require.NoError(t, err)
	defer c.Close()
	add(c, "2")
	gate.Lock()
	time.AfterFunc(2200*time.Millisecond, gate.Unlock)
	sum, err := doOnce(ctx, c, []byte("add one"))
	require.NoError(t, err)
	require.Equal(t, "3", string(sum))
	add(c, "4")
}
