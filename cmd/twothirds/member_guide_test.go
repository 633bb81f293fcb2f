//go:build unix

package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The commands of docs/members.md replace every founder. A client that runs throughout sees no error and loses no
// write, and the original genesis file suffices to verify a result of the last members (spec G11, G13).
func TestMembersGuide(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many processes, which other tests cover under the race detector")
	}
	longtest.Slow(t)
	var c *client.Client
	var founders *cert.Members
	finish, written, verified := make(chan struct{}), make(chan int, 1), false
	followGuide(t, "members.md", func(ctx context.Context, dir, commands string) {
		if c == nil {
			text, err := os.ReadFile(filepath.Join(dir, "net", "genesis.toml"))
			require.NoError(t, err)
			own := t.TempDir() // never has an epochs.toml
			require.NoError(t, os.WriteFile(filepath.Join(own, "genesis.toml"), text, 0o600))
			founders, err = cert.ReadMembers(filepath.Join(own, "genesis.toml"))
			require.NoError(t, err)
			c, _ = dialWithNewKey(t, own)
			require.NoError(t, increment(ctx, c))
			go func() { written <- incrementUntil(ctx, c, finish) }()
		}
		if !strings.Contains(commands, "--via") {
			return
		}
		close(finish)
		n := <-written
		require.Positive(t, n, "an operation failed")
		op, err := kv.Append(nil, kv.Incr, []byte("n"))
		require.NoError(t, err)
		proof, err := c.DoCertified(ctx, op)
		require.NoError(t, err)
		checked, err := cert.Verify(founders, proof.Bytes())
		require.NoError(t, err)
		results, err := kv.ParseResults(checked.Result())
		require.NoError(t, err)
		require.Equal(t, int64(n+2), results[0].Int)
		for _, m := range c.Members().List() {
			require.GreaterOrEqual(t, int(m.ID), 4)
		}
		informed, err := cert.ReadMembers(filepath.Join(dir, "net", "elsewhere", "genesis.toml"))
		require.NoError(t, err)
		_, err = cert.Verify(informed, proof.Bytes())
		require.NoError(t, err)
		fresh, _ := dialWithNewKey(t, filepath.Join(dir, "net", "elsewhere"))
		require.NoError(t, increment(ctx, fresh))
		verified = true
	})
	require.True(t, verified)
}

// incrementUntil writes until finish is closed. It returns the number of writes, or -1 if one fails.
func incrementUntil(ctx context.Context, c *client.Client, finish <-chan struct{}) int {
	for n := 1; increment(ctx, c) == nil; n++ {
		select {
		case <-finish:
			return n
		case <-time.After(50 * time.Millisecond):
		}
	}
	return -1
}
