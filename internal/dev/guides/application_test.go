package guides_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// database stands for storage that outlives a replica.
type database struct {
	applied message.Seq
	sum     uint64
	metas   map[message.Seq][]byte
}

// commit stands for one atomic transaction.
func (db *database) commit(seq message.Seq, sum uint64, meta []byte) error {
	db.applied, db.sum, db.metas[seq] = seq, sum, meta
	return nil
}

// counter is a pbft.Durable application.
type counter struct{ db *database }

var _ pbft.Durable = (*counter)(nil)

func newCounter() *counter { return &counter{&database{metas: map[message.Seq][]byte{}}} }

func (c *counter) Execute(b *pbft.Block) (results [][]byte) {
	sum := c.db.sum
	for range b.Ops {
		sum++
		results = append(results, fmt.Append(nil, sum))
	}
	if err := c.db.commit(b.Seq, sum, b.Meta(results)); err != nil {
		b.Abort(err) // stops this replica
	}
	return results
}

func (c *counter) Query(pbft.Query) ([]byte, error) { return fmt.Append(nil, c.db.sum), nil }

func (c *counter) Digest() pbft.Digest                  { return sha256.Sum256(fmt.Append(nil, c.db.sum)) }
func (c *counter) Applied() (message.Seq, error)        { return c.db.applied, nil }
func (c *counter) Meta(seq message.Seq) ([]byte, error) { return c.db.metas[seq], nil }

func (c *counter) Forget(through message.Seq) error {
	maps.DeleteFunc(c.db.metas, func(seq message.Seq, _ []byte) bool { return seq <= through })
	return nil
}

// startLast runs replicas 0 to 2 of the counter, and returns a function that starts replica 3 on one database.
func startLast(t *testing.T) (context.Context, func() *pbft.Replica) {
	const last = "net/replica3/node.toml"
	ctx := startCluster(t, func(ctx context.Context, file string) error {
		if filepath.ToSlash(file) == last {
			return nil
		}
		return running(newCounter)(ctx, file)
	})
	db := newCounter().db
	return ctx, func() *pbft.Replica {
		replica, err := twothirds.Start(last, pbft.Config{Application: &counter{db}})
		require.NoError(t, err)
		t.Cleanup(func() { _ = replica.Close() })
		return replica
	}
}

// A durable application continues after a restart, and executes no block twice.
func TestDurable(t *testing.T) {
	ctx, start := startLast(t)
	for _, want := range []string{"1", "2"} {
		replica := start()
		sum, err := replica.Submit(ctx, []byte("add one"))
		require.NoError(t, err)
		require.Equal(t, want, string(sum))
		require.NoError(t, replica.Close())
	}
}

func submitAndQuery(ctx context.Context, replica *pbft.Replica, op, query []byte) ([]byte, error) {
	if _, err := replica.Submit(ctx, op); err != nil {
		return nil, err
	}
	return replica.Query(ctx, query) // reflects op
}

func TestLocalQuery(t *testing.T) {
	ctx, start := startLast(t)
	sum, err := submitAndQuery(ctx, start(), []byte("add one"), []byte("sum"))
	require.NoError(t, err)
	require.Equal(t, "1", string(sum))
}

func follow(ctx context.Context, replica *pbft.Replica, w io.Writer) error {
	for block, err := range replica.Results(ctx) {
		if err != nil {
			return err
		}
		for i, op := range block.Ops {
			fmt.Fprintf(w, "block %d: %q returned %q\n", block.Seq, op.Data, block.Results[i])
		}
	}
	return nil
}

// lines passes on the writes that it has capacity for.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	select {
	case l <- string(b):
	default:
	}
	return len(b), nil
}

func TestFollow(t *testing.T) {
	ctx, start := startLast(t)
	replica, out, end := start(), make(lines, 1), make(chan error, 1)
	go func() { end <- follow(ctx, replica, out) }()
	for len(out) == 0 {
		_, err := replica.Submit(ctx, []byte("add one"))
		require.NoError(t, err)
	}
	require.Regexp(t, `^block \d+: "add one" returned "\d+"\n$`, <-out)
	require.NoError(t, replica.Close())
	require.ErrorIs(t, <-end, pbft.ErrClosed)
}
