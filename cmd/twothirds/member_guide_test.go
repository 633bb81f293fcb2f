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
)

// The commands of docs/members.md replace every founder. A client that runs throughout sees no error and loses no
// write, and the original genesis file suffices to verify a result of the last members (spec G11, G13).
func TestMembersGuide(t *testing.T) {
	guideTest(t)
	var n counter
	var c *client.Client
	var founders *cert.Members
	finish, written, verified := make(chan struct{}), make(chan error, 1), false
	followGuide(t, guides(t, "members.md"), func(ctx context.Context, dir, commands string) {
		if c == nil {
			text, err := os.ReadFile(filepath.Join(dir, "net", "genesis.toml"))
			require.NoError(t, err)
			own := t.TempDir() // never has an epochs.toml
			require.NoError(t, os.WriteFile(filepath.Join(own, "genesis.toml"), text, 0o600))
			founders, err = cert.ReadMembers(filepath.Join(own, "genesis.toml"))
			require.NoError(t, err)
			c, _ = dialWithNewKey(t, own)
			require.NoError(t, n.add(ctx, c))
			go func() { written <- n.addUntil(ctx, c, finish) }()
		}
		if !strings.Contains(commands, "--via") {
			return
		}
		close(finish)
		require.NoError(t, <-written)
		proof, err := c.DoCertified(ctx, []byte("visits"))
		require.NoError(t, err)
		checked, err := cert.Verify(founders, proof.Bytes())
		require.NoError(t, err)
		require.NoError(t, n.expect(checked.Result(), nil))
		for _, m := range c.Members().List() {
			require.GreaterOrEqual(t, int(m.ID), 4)
		}
		informed, err := cert.ReadMembers(filepath.Join(dir, "net", "elsewhere", "genesis.toml"))
		require.NoError(t, err)
		_, err = cert.Verify(informed, proof.Bytes())
		require.NoError(t, err)
		fresh, _ := dialWithNewKey(t, filepath.Join(dir, "net", "elsewhere"))
		require.NoError(t, n.add(ctx, fresh))
		verified = true
	})
	require.True(t, verified)
}

// addUntil writes until finish is closed or a write fails.
func (n *counter) addUntil(ctx context.Context, c *client.Client, finish <-chan struct{}) error {
	for {
		if err := n.add(ctx, c); err != nil {
			return err
		}
		select {
		case <-finish:
			return nil
		case <-time.After(50 * time.Millisecond):
		}
	}
}
