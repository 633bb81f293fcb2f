package fence

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
)

// The old cluster granted number 40 after the backup, so the restored one grants lower numbers. The Guard admits those,
// and nothing brings the old holder back, not even the old genesis before the first new token (spec K9).
func TestGuardPassesToRestoredCluster(t *testing.T) {
	old, dir := newCluster(t, "locks"), filepath.Join(t.TempDir(), "db.fence")
	restored := &cluster{old.Restore(10), t}
	grant := func(result string) []byte { return restored.Prove(200, "lock db 10000 0 0", result) }
	refuses := func(members *cert.Members) {
		t.Helper()
		_, err := Open(dir, members, lock.Grant("db"))
		require.ErrorIs(t, err, cert.ErrCluster)
	}
	g := old.open(dir)
	_, err := try(g, old.grant(40))
	require.NoError(t, err)
	require.NoError(t, g.Close())
	refuses(newCluster(t, "other").Restore(10).Members)

	require.NoError(t, restored.open(dir).Close())
	refuses(old.Members)

	g = restored.open(dir)
	_, err = try(g, old.grant(40))
	require.ErrorIs(t, err, cert.ErrCluster)
	_, err = try(g, grant("granted 34"))
	require.NoError(t, err)
	require.NoError(t, g.Close())
	refuses(old.Members)

	g = restored.open(dir)
	_, err = try(g, grant("granted 33"))
	require.ErrorIs(t, err, ErrStale, "only the first Open forgets the number")
	require.NoError(t, g.Close())
}

// A Guard follows a second restore even if it has seen no token since the first (spec K9).
func TestGuardPassesTwice(t *testing.T) {
	first, dir := &cluster{newCluster(t, "locks").Restore(10), t}, t.TempDir()
	second := &cluster{first.Restore(20), t}
	require.NoError(t, first.open(dir).Close())

	require.NoError(t, second.open(dir).Close())

	_, err := Open(dir, first.Members, lock.Grant("db"))
	require.ErrorIs(t, err, cert.ErrCluster)
}

// A damaged token is not taken for one of the old cluster, whose number the Guard would forget.
func TestDamagedTokenDoesNotPass(t *testing.T) {
	old, dir := newCluster(t, "locks"), t.TempDir()
	g, token := old.open(dir), old.grant(40)
	require.NoError(t, g.save(token[:len(token)-1]))
	require.NoError(t, g.Close())

	_, err := Open(dir, old.Restore(10).Members, lock.Grant("db"))

	require.ErrorIs(t, err, cert.ErrMalformed)
}
