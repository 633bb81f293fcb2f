package replicasim

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	reachScrub   = "(block executed during a scrub)"
	reachDoubted = "(store checked before its start)"
)

func (s *store) database() *statedb.DB {
	inner, _ := extension.As[interface{ Database() *statedb.DB }](s)
	return inner.Database()
}

// spoilMarkers takes turns in leaving a closed database as it is, without markers as release 0.4 writes it, and with a
// second marker as a downgrade or a lost commit leaves one. It reports whether the next start must check the entries.
// The entries stay right, so that start must succeed.
func (d *database) spoilMarkers(dir string, turn uint64) (spoiled bool, err error) {
	_, missing := d.files.Stat(dir + "/db")
	if missing != nil || turn%4 > 1 {
		return false, nil //nolint:nilerr // the database has yet to be created
	}
	db, err := pebble.Open(dir+"/db", &pebble.Options{FS: d.files, Logger: quietPebble{pebble.DefaultLogger}})
	if err != nil {
		return false, err
	}
	if turn%4 == 0 {
		err = db.DeleteRange([]byte("q"), []byte("r"), pebble.Sync)
	} else {
		err = db.Set([]byte("qstale"), nil, pebble.Sync)
	}
	return true, errors.Join(err, db.Close())
}

type quietPebble struct{ pebble.Logger }

func (quietPebble) Infof(string, ...any) {}

// checkStart requires that Open has waited for a check if the markers were spoiled, and not after a mere crash. It then
// begins a scrub with steps so short that it overlaps with blocks, snapshots and faults.
func (s *store) checkStart(spoiled bool) error {
	p, stored := s.model.process, s.model.stored
	doubted := s.database().Doubted()
	if spoiled && !doubted || doubted && !stored.spoiled {
		p.node.cluster.fail("store", "%v has checked its state first: %t, but its markers were spoiled: %t", p.node, doubted, spoiled)
	}
	if doubted {
		p.node.cluster.reach(reachDoubted)
	}
	if !p.dead.Load() {
		stored.spoiled = false
	}
	return s.database().Scrub(1)
}

func TestStoreIsScrubbedThroughCrashes(t *testing.T) {
	longtest.Slow(t)
	load, all := action{Do: "load", N: 16}, []int{0, 1, 2, 3}
	s := schedule{
		config{Seed: 1, Replicas: 4, Interval: 2, Segment: 4 << 10, App: appStore, Level: message.NewestLevel()},
		[]action{load, {Do: "power-failure", On: all}, load, {Do: "kill", On: all}, load, {Do: "power-failure", On: all}, load},
	}

	r := run(t, s)

	require.True(t, passed(t, s, r))
	require.Positive(t, r.reached[reachScrub])
	require.Positive(t, r.reached[reachDoubted])
}
