package statedb

import (
	"bytes"
	"runtime/debug"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// awaitBuild makes the counts of a test independent of the scheduler.
func (f *fixture) awaitBuild() {
	if b := f.filter.build; b != nil {
		<-b.stopped
	}
}

// insert adds keys in blocks of 1,000, and deletes each again after lifetime others. It returns how many of the new keys
// were searched for, and how many builds have begun.
func (f *fixture) insert(from, to, lifetime int) (searches uint64, builds int) {
	for i := from; i < to; i++ {
		_, before := f.Lookups()
		running := f.filter.build
		f.put(job(0, i), []byte("job"))
		_, after := f.Lookups()
		searches += after - before
		if f.filter.build != nil && f.filter.build != running {
			builds++
			f.awaitBuild()
		}
		if i >= lifetime {
			f.put(job(0, i-lifetime), nil)
		}
		if i%1000 == 999 {
			f.commitBlock()
		}
	}
	return searches, builds
}

func TestFewNewKeysAreSearchedFor(t *testing.T) {
	longtest.Slow(t)
	const keys = 4 * filterCapacityMin
	for name, lifetime := range map[string]int{"growth": 2 * keys, "deletions": 2000} {
		t.Run(name, func(t *testing.T) {
			f := cachingFixture(t)
			_, err := f.SetBudget(256 << 20)
			require.NoError(t, err)

			searches, builds := f.insert(0, keys, lifetime)

			require.Less(t, searches, uint64(keys/100))
			require.LessOrEqual(t, builds, 5)

			f.commitBlock()
			require.NoError(t, f.reopen())
			f.get("optional")
			require.Nil(t, f.filter.build, "a start does not scan the keys")

			searches, _ = f.insert(keys, keys+5000, lifetime)

			require.Less(t, searches, uint64(50))
			for i := max(keys+5000-lifetime, 0); i < keys; i++ {
				if !f.filter.mayContain(job(0, i)) {
					t.Fatalf("the filter hides %s", job(0, i))
				}
			}
		})
	}
}

func TestFilterKeepsItsLimit(t *testing.T) {
	f := newFixture(t)
	f.filter = newFilter(1000)

	_, builds := f.insert(0, 1900, 1900)

	require.LessOrEqual(t, len(f.filter.serving.bits), 500)
	require.Equal(t, 1, builds, "another filter would be no better")
}

// The scan meets neither the keys of the commit that is held up when it begins, nor those of a later one.
func TestFilterHasKeysThatItsScanMisses(t *testing.T) {
	f, held := newFixture(t), make(chan struct{})
	f.filter = newFilter(0)
	f.Attach(func(message.Seq) error { <-held; return nil })
	f.put("during", []byte("value"))
	require.NoError(t, f.EndBlock(f.seq+1, make([]byte, commitBytes), false))
	f.filter = newFilter(1 << 20)
	f.filter.futile = futileMin
	f.put("after", []byte("value"))
	f.awaitBuild()
	close(held)
	f.commitBlock()

	f.filter.adopt()

	require.NotEmpty(t, f.filter.serving.bits)
	require.True(t, f.filter.mayContain("during"))
	require.True(t, f.filter.mayContain("after"))
}

func TestFailedScanIsReported(t *testing.T) {
	// Only the scan fails, because Pebble's own background work could otherwise meet the failure first.
	files := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && bytes.Contains(debug.Stack(), []byte("fillFilter")) {
			return errorfs.ErrInjected
		}
		return nil
	}))
	f := &fixture{openAt(t, files, 0), t}
	defer f.Close()
	f.put("key", []byte("value"))
	f.commitBlock()
	require.NoError(t, f.pebble.Flush())
	reported := make(chan error, 1)
	f.OnScrubFailure(func(err error) { reported <- err })
	f.filter = newFilter(1 << 20)
	f.filter.futile = futileMin

	f.renewFilter()

	select {
	case err := <-reported:
		require.ErrorIs(t, err, errorfs.ErrInjected)
	case <-time.After(time.Minute):
		t.Fatal("an idle replica would go on")
	}
	f.filter.adopt()
	require.True(t, f.filter.mayContain("key"))
}
