package fence

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// A guard begins with the state that release 0.2 stores, and knows only the genesis. Once it has accepted a token of
// new members, the former ones cannot raise the number, even after a restart (spec G13).
func TestRetiredKeysCannotRaiseTheNumber(t *testing.T) {
	c, dir := newCluster(t, "locks"), t.TempDir()
	log, err := wal.Create(dir, wal.Options{})
	require.NoError(t, err)
	require.NoError(t, log.Write([]storage.Record{{Slot: 1, Data: c.grant(33)}}))
	require.NoError(t, log.Sync())
	require.NoError(t, log.Close())

	first := c.Replace(128, 1, 1, 1, 1)
	second := first.Replace(256, 1, 1, 1, 1)
	grant := func(by *certtest.Cluster, number int) []byte {
		return by.Prove(by.Epochs.Root().Seq+1, "lock db 10000 0 0", fmt.Sprint("granted ", number))
	}
	for i, step := range []struct {
		token []byte
		want  error
	}{
		{c.grant(32), ErrStale},
		{grant(first, 32), ErrStale},
		{c.grant(34), nil},      // no token of the new members was accepted yet
		{grant(first, 34), nil}, // the same grant, proved again
		{c.grant(34), nil},
		{c.grant(99), ErrStale},
		{grant(c.Replace(128, 1).Replace(256, 1), 99), cert.ErrEpoch},
		{grant(first, 35), nil},
		{grant(second, 36), nil},
		{grant(first, 99), ErrStale},
		{grant(second, 37), nil},
	} {
		g := c.open(dir)
		ran, err := try(g, step.token)
		require.ErrorIs(t, err, step.want, "step %d", i)
		require.Equal(t, step.want == nil, ran, "step %d", i)
		if i >= 3 {
			_, err = try(g, c.grant(98))
			require.ErrorIs(t, err, ErrStale, "step %d, before the restart", i)
		}
		require.NoError(t, g.Close())
	}
}

// A guard that is given an epoch keeps its stored token, and accepts others only from that epoch on (spec G13).
func TestKnownEpochDecides(t *testing.T) {
	c := newCluster(t, "locks")
	first := c.Replace(128, 1, 1, 1, 1)
	grant := func(by *certtest.Cluster, number uint64) []byte {
		return by.Prove(by.Epochs.Root().Seq+1, "lock db 10000 0 0", fmt.Sprint("granted ", number))
	}
	informed, err := c.Members.With(first.Epochs)
	require.NoError(t, err)
	_, err = cert.Verify(informed, c.grant(34))
	require.NoError(t, err, "an earlier result still verifies")

	for stored, want := range map[bool]error{true: nil, false: ErrStale} {
		dir := t.TempDir()
		if stored {
			g := c.open(dir)
			_, err = try(g, c.grant(33))
			require.NoError(t, errors.Join(err, g.Close()))
		}
		g, err := Open(dir, informed, lock.Grant("db"))
		require.NoError(t, err)
		for i, step := range []struct {
			token []byte
			want  error
		}{
			{grant(c.Cluster, math.MaxUint64), ErrStale},
			{grant(c.Cluster, 33), ErrStale}, // the stored number, but not the stored token
			{grant(c.Replace(256, 1), 99), cert.ErrEpoch},
			{c.grant(33), want},
			{grant(first, 34), nil},
			{grant(first.Replace(256, 1), 35), nil},
		} {
			ran, err := try(g, step.token)
			require.ErrorIs(t, err, step.want, "step %d", i)
			require.Equal(t, step.want == nil, ran, "step %d", i)
		}
		require.NoError(t, g.Close())
	}
}

// A rejected token does not teach the Guard its epoch, so it shuts nobody out (spec G13).
func TestStaleTokenChangesNothing(t *testing.T) {
	c := newCluster(t, "locks")
	g := c.open(t.TempDir())
	defer g.Close()
	_, err := try(g, c.grant(33))
	require.NoError(t, err)

	_, err = try(g, c.Replace(128, 1).Prove(129, "lock db 10000 0 0", "granted 32"))
	require.ErrorIs(t, err, ErrStale)

	_, err = try(g, c.grant(34))
	require.NoError(t, err)
}
