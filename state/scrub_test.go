package state_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

func TestIdleReplicaStopsWhenTheScrubFindsDamage(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		rules := counting(1, "")
		rules.Migrate = func(tx *state.Tx) error { // too much for Open to check
			for i := range 4 {
				tx.Set(fmt.Sprint("ballast", i), make([]byte, 256<<10))
			}
			return nil
		}
		require.NoError(t, s.restart(rules, 0))
		require.NoError(t, s.submit("add"))
		s.stop()
		db, err := pebble.Open(s.dir+"/db", &pebble.Options{FS: s.files})
		require.NoError(t, err)
		require.NoError(t, db.Set([]byte("ksum"), []byte("7"), pebble.Sync))
		require.NoError(t, db.Close())

		require.NoError(t, s.restart(rules, 0))
		require.Equal(t, 7, s.sum(), "the start does not wait for the scrub")
		require.Eventually(t, func() bool { return s.replica.Err() != nil }, time.Second, 10*time.Millisecond)

		require.ErrorIs(t, s.replica.Err(), pbft.ErrApplication)
		require.ErrorContains(t, s.replica.Err(), "the database is damaged: the entries do not match their digest")
		s.stop()
		_, err = rules.Open(s.dir)
		require.ErrorIs(t, err, statedb.ErrDamaged)

		require.NoError(t, s.files.RemoveAll(s.dir))
		require.NoError(t, s.restart(rules, 0))
		require.Equal(t, 1, s.sum())
	})
}
