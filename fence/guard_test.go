package fence

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

type cluster struct {
	*certtest.Cluster
	t *testing.T
}

func newCluster(t *testing.T, name string) *cluster {
	return &cluster{certtest.New(name, 1, 1, 1, 1), t}
}

func (c *cluster) token(op, result string) []byte { return c.Prove(99, op, result) }

func (c *cluster) grant(number int) []byte {
	return c.token("lock db 10000 0 0", fmt.Sprint("granted ", number))
}

func (c *cluster) open(dir string) *Guard {
	g, err := Open(dir, c.Members, lock.Grant("db"))
	require.NoError(c.t, err)
	return g
}

// try returns whether an access ran, and the error.
func try(g *Guard, token []byte) (ran bool, err error) {
	err = g.Do(token, func() error { ran = true; return nil })
	return ran, err
}

// After an access by a later holder, a former one is rejected, also after a restart.
func TestFormerHolderIsRefused(t *testing.T) {
	c, dir := newCluster(t, "locks"), filepath.Join(t.TempDir(), "db.fence")
	g := c.open(dir)
	for _, number := range []int{33, 33, 34, 34} {
		ran, err := try(g, c.grant(number))
		require.NoError(t, err)
		require.True(t, ran)
	}
	for range 3 {
		ran, err := try(g, c.grant(33))
		require.ErrorIs(t, err, ErrStale)
		require.EqualError(t, err, "fence: stale token: grant 33 was superseded by grant 34; acquire the lock again")
		require.False(t, ran)
		require.NoError(t, g.Close())
		g = c.open(dir)
	}
	_, err := Open(dir, c.Members, lock.Grant("db"))
	require.ErrorIs(t, err, storage.ErrLocked)
	require.ErrorContains(t, err, "another Guard has ")
	own := errors.New("the access's own")
	require.ErrorIs(t, g.Do(c.grant(34), func() error { return own }), own)
	require.NoError(t, g.Close())
	_, err = try(g, c.grant(34))
	require.ErrorIs(t, err, ErrClosed)

	_, err = Open(dir, newCluster(t, "others").Members, lock.Grant("db"))
	require.ErrorIs(t, err, cert.ErrCluster, "numbers of another cluster mean nothing here")
	require.NoError(t, c.open(dir).Close(), "it is not locked")
}

// A valid proof of anything but a grant of this lock is rejected with its reason, and shuts nobody out.
func TestNoGrant(t *testing.T) {
	c := newCluster(t, "locks")
	g := c.open(t.TempDir())
	defer g.Close()
	epoch := c.grant(99)
	epoch[49] = 1
	for name, row := range map[string]struct {
		token []byte
		want  []error
	}{
		"the lock is taken":    {c.token("lock db 10000 0 0", "taken 99 0 10000"), []error{ErrNoGrant, lock.ErrTaken}},
		"another lock":         {c.token("lock dc 10000 0 0", "granted 99"), []error{ErrNoGrant, lock.ErrOther}},
		"another operation":    {c.token("renew db 99", "renewed"), []error{ErrNoGrant, lock.ErrNone}},
		"one that was refused": {c.token("lock db 10000 0 0", "refused"), []error{ErrNoGrant, lock.ErrNone}},
		"another cluster":      {newCluster(t, "others").grant(99), []error{cert.ErrCluster}},
		"another epoch":        {epoch, []error{cert.ErrEpoch}},
		"forged":               {bytes.Replace(c.grant(98), []byte("granted 98"), []byte("granted 99"), 1), []error{cert.ErrForged}},
		"nothing":              {nil, []error{cert.ErrMalformed}},
	} {
		ran, err := try(g, row.token)
		for _, want := range row.want {
			require.ErrorIs(t, err, want, name)
		}
		require.False(t, ran, name)
	}
	ran, err := try(g, c.grant(1))
	require.NoError(t, err)
	require.True(t, ran)
}

// A new holder waits for the former holder's running accesses, and shuts out further ones at once.
func TestNewHolderWaits(t *testing.T) {
	c, dir := newCluster(t, "locks"), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		g := c.open(dir)
		leave, first, second, closed := make(chan int), make(chan error, 1), make(chan error, 1), make(chan error, 1)
		go func() { first <- g.Do(c.grant(33), func() error { <-leave; return nil }) }()
		synctest.Wait()
		ran, err := try(g, c.grant(33))
		require.NoError(t, err, "accesses of one holder run at one time")
		require.True(t, ran)

		ran = false
		go func() { second <- g.Do(c.grant(34), func() error { ran = true; <-leave; return nil }) }()
		synctest.Wait()
		require.False(t, ran)
		_, err = try(g, c.grant(33))
		require.ErrorIs(t, err, ErrStale)
		leave <- 0
		require.NoError(t, <-first)
		synctest.Wait()
		require.True(t, ran)

		go func() { closed <- g.Close() }()
		synctest.Wait()
		require.Empty(t, closed, "an access runs")
		_, err = try(g, c.grant(34))
		require.ErrorIs(t, err, ErrClosed)
		leave <- 0
		require.NoError(t, <-second)
		require.NoError(t, <-closed)
	})
}

// An access that panics counts as ended.
func TestPanic(t *testing.T) {
	c := newCluster(t, "locks")
	g := c.open(t.TempDir())
	defer g.Close()
	require.Panics(t, func() { _ = g.Do(c.grant(1), func() error { panic("no") }) })
	_, err := try(g, c.grant(2))
	require.NoError(t, err)
}

// A token that could not be saved admits nobody, not even its holder, because a restart would forget it.
func TestDiskFails(t *testing.T) {
	c, dir := newCluster(t, "locks"), t.TempDir()
	g := c.open(dir)
	_, err := try(g, c.grant(33))
	require.NoError(t, err)
	require.NoError(t, g.log.Close())
	broken := memory.New()
	broken.FailSync(errors.New("I/O error"))
	g.log = broken
	for range 2 {
		ran, err := try(g, c.grant(34))
		require.ErrorIs(t, err, storage.ErrBroken)
		require.False(t, ran)
	}
	_, err = try(g, c.grant(33))
	require.ErrorIs(t, err, ErrStale)
	g = c.open(dir)
	defer g.Close()
	ran, err := try(g, c.grant(33))
	require.NoError(t, err, "nobody came after it")
	require.True(t, ran)
}

// Neither does a token that went into a deleted file.
func TestDeletedDirectory(t *testing.T) {
	c := newCluster(t, "locks")
	dir := filepath.Join(t.TempDir(), "db.fence")
	g := c.open(dir)
	defer g.Close()
	if err := os.RemoveAll(dir); err != nil {
		t.Skip("this system deletes no open file")
	}

	ran, err := try(g, c.grant(33))

	require.ErrorContains(t, err, "has been deleted")
	require.False(t, ran)
}

// failingLog fails only one kind of call.
type failingLog struct {
	storage.Log
	write, sync error
}

func (l failingLog) Write([]storage.Record) error { return l.write }
func (l failingLog) Sync() error                  { return l.sync }

// The Guard does not rely on a later call to report a failed write or sync.
func TestEachStepOfSavingMayFail(t *testing.T) {
	c, failure := newCluster(t, "locks"), errors.New("I/O error")
	g := c.open(t.TempDir())
	defer g.Close()
	log := g.log
	for _, failing := range []failingLog{{log, failure, nil}, {log, nil, failure}} {
		g.log = failing

		ran, err := try(g, c.grant(33))

		require.ErrorIs(t, err, failure)
		require.False(t, ran)
	}
}

func TestFirstGrantMayBeZero(t *testing.T) {
	c := newCluster(t, "locks")
	g, err := Open(t.TempDir(), c.Members, func(_, _ []byte) (uint64, error) { return 0, nil })
	require.NoError(t, err)
	defer g.Close()

	ran, err := try(g, c.grant(1))

	require.NoError(t, err)
	require.True(t, ran)
}

// A Guard that has accepted no token belongs to no cluster yet. One that has stored zeros is damaged.
func TestOpenWithoutAToken(t *testing.T) {
	c, dir := newCluster(t, "locks"), t.TempDir()
	require.NoError(t, newCluster(t, "others").open(dir).Close())
	g := c.open(dir)
	require.NoError(t, g.save(make([]byte, len(c.ID))))
	require.NoError(t, g.Close())

	_, err := Open(dir, c.Members, lock.Grant("db"))

	require.ErrorIs(t, err, cert.ErrCluster)
}
