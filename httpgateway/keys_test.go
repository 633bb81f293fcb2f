package httpgateway

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A caller that was told to repeat its request later must find the outcome, however long the cluster was down.
func TestKeyOutlivesALongWait(t *testing.T) {
	simulate(t, Config{KeyTTL: time.Hour}, func(t *testing.T, r *rig) {
		r.keyed("k", "slow").fails(unknownOutcome)
		time.Sleep(2 * time.Hour)
		r.keyed("sweep 1", "a").gets("a")
		r.keyed("k", "slow").fails(unknownOutcome)
		close(r.decided)
		time.Sleep(59 * time.Minute)
		r.keyed("sweep 2", "a").gets("a")
		r.keyed("k", "slow").gets("slow")
		require.EqualValues(t, 3, r.submitted.Load())
		r.stop()
		start(t, r.g.cfg, nil).keyed("k", "slow").gets("slow")
	})
}

func TestDamagedStoreDoesNotOpen(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.keyed("k", "result").gets("result")
		r.stop()
		path := filepath.Join(r.g.cfg.Dir, "idempotency.db")
		intact, err := os.ReadFile(path)
		require.NoError(t, err)
		flip := func(part []byte) []byte {
			require.True(t, bytes.Contains(intact, part))
			return bytes.ReplaceAll(intact, part, append([]byte{part[0] ^ 1}, part[1:]...))
		}
		key := sha256.Sum256([]byte("k"))
		for name, image := range map[string][]byte{
			"key":       flip(key[:]),
			"index":     flip(append(key[:], 0, 0)), // the id follows
			"result":    flip(base64.StdEncoding.AppendEncode(nil, []byte("result"))),
			"age":       flip(binary.NativeEndian.AppendUint64(nil, storedAge(t, path))),
			"bucket":    flip(indexBucket),
			"zeroed":    make([]byte, len(intact)),
			"empty":     nil,
			"truncated": intact[:2*os.Getpagesize()],
		} {
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "idempotency.db"), image, 0o600))
			_, err := open(Config{Dir: dir}, r.fake)
			assert.ErrorContains(t, err, "is damaged", name)
		}
	})
}

// Two gateways that start at once both find no store, and the slower one must not replace that of the other.
func TestCreationReplacesNoStore(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		require.NoError(t, (&keyFile{path: r.g.keys.file.path}).create())

		r.keyed("k", "a").gets("a")
		files, err := os.ReadDir(r.g.cfg.Dir)
		require.NoError(t, err)
		require.Len(t, files, 1)
	})
}

func TestKeysNameTheirCluster(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.keyed("before", "a").gets("a")
		r.stop()

		r = startFor(t, message.Digest{2}, r.g.cfg, nil)
		require.False(t, *r.keyed("before", "a").fails(unknownOutcome).Resolvable)
		r.keyed("after", "b").gets("b")
		r.keyed("after", "b").gets("b")
		require.EqualValues(t, 1, r.submitted.Load())
		r.stop()

		r = startFor(t, message.Digest{3}, r.g.cfg, nil)
		r.keyed("after", "b").fails(unknownOutcome)
		r.stop()

		r = start(t, r.g.cfg, nil) // a start with the wrong genesis loses nothing
		r.keyed("before", "a").gets("a")
		r.keyed("after", "b").fails(unknownOutcome)
		require.Zero(t, r.submitted.Load())
	})
}

func TestStoreWithoutAClusterAdoptsTheCurrentOne(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.keyed("k", "a").gets("a")
		require.NoError(t, r.g.keys.file.write(func(tx *bbolt.Tx) error { return tx.DeleteBucket(clusterBucket) }))
		r.stop()

		r = startFor(t, message.Digest{2}, r.g.cfg, nil)
		r.keyed("k", "a").gets("a")
		require.Zero(t, r.submitted.Load())
		r.stop()

		start(t, r.g.cfg, nil).keyed("k", "a").fails(unknownOutcome)
	})
}

func TestUnknownOutcomeSaysWhetherARepeatHelps(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		expect := func(c *caller, resolvable bool) {
			t.Helper()
			got := c.fails(unknownOutcome)
			require.Equal(t, &resolvable, got.Resolvable)
			require.Equal(t, resolvable, got.res.Header.Get("Retry-After") != "")
		}
		expect(r.keyed("k", "slow"), true)
		expect(r.keyed("k", "slow"), true)
		expect(r.send(operations, "slow"), false)

		crashed := t.TempDir()
		require.NoError(t, os.CopyFS(crashed, os.DirFS(r.g.cfg.Dir)))
		r.stop()
		expect(start(t, r.g.cfg, nil).keyed("k", "slow"), false)
		expect(start(t, Config{Dir: crashed}, nil).keyed("k", "slow"), false)
	})
}

func TestConcurrentKeysShareACommit(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		before := r.g.keys.file.newest.Load()
		r.g.keys.writing <- struct{}{}
		for key := range strings.SplitSeq("abcdefgh", "") {
			r.keyed(key, "slow")
		}
		require.Zero(t, r.submitted.Load())

		<-r.g.keys.writing
		synctest.Wait()

		require.EqualValues(t, 8, r.submitted.Load())
		require.Equal(t, before+1, r.g.keys.file.newest.Load())
	})
}

func TestPendingKeyOutlivesALongWaitAndACrash(t *testing.T) {
	simulate(t, Config{KeyTTL: time.Minute}, func(t *testing.T, r *rig) {
		r.keyed("k", "slow").fails(unknownOutcome)
		time.Sleep(3 * time.Minute)
		require.True(t, *r.keyed("k", "slow").fails(unknownOutcome).Resolvable)
		synctest.Wait()
		crashed := t.TempDir()
		require.NoError(t, os.CopyFS(crashed, os.DirFS(r.g.cfg.Dir)))

		r = start(t, Config{Dir: crashed}, nil)
		r.keyed("k", "slow").fails(unknownOutcome)
		require.Zero(t, r.submitted.Load())

		time.Sleep(2 * time.Minute)
		require.Zero(t, r.g.stats().KeyBytes, "it expires once nobody awaits its outcome")
	})
}

func TestStoreSurvivesAChangeOfTheWorkingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	simulate(t, Config{Dir: "keys"}, func(t *testing.T, r *rig) {
		t.Chdir(t.TempDir())
		r.keyed("k", "a").gets("a")
	})
}

func TestRenewalDoesNotDisplaceAnOutcome(t *testing.T) {
	s, err := openKeys(Config{Dir: t.TempDir(), KeyTTL: time.Hour}, message.Digest{1})
	require.NoError(t, err)
	defer s.close()
	r := new(reservation)
	outcome := s.newRecord(r, &response{Data: []byte("result")})
	s.unsaved[r.key] = s.newRecord(r, nil)
	obstacle, err := s.file.db.Begin(true)
	require.NoError(t, err)
	renewal := s.next
	go func() { _ = s.commit() }()
	require.Eventually(t, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.next != renewal
	}, time.Minute, time.Millisecond)

	s.unsaved[r.key] = outcome
	require.NoError(t, obstacle.Rollback())
	<-renewal.done

	earlier, _, err := s.tryReserve(r)
	require.NoError(t, err)
	require.Equal(t, outcome, earlier)
}

func TestFinishedKeyIsNotRenewed(t *testing.T) {
	simulate(t, Config{KeyTTL: time.Minute}, func(t *testing.T, r *rig) {
		r.keyed("k", "slow").fails(unknownOutcome)
		r.g.keys.writing <- struct{}{} // a slow disk delays the outcome's commit
		close(r.decided)
		time.Sleep(time.Minute)
		r.g.keys.renewPending()
		<-r.g.keys.writing

		r.keyed("k", "slow").gets("slow")
		require.EqualValues(t, 1, r.submitted.Load())
	})
}

func TestSizeOfTheStoreIsKnownAtTheStart(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.keyed("k", "a").gets("a")
		r.stop()
		require.Equal(t, r.g.stats().KeyBytes, start(t, r.g.cfg, nil).g.stats().KeyBytes)
	})
}

// storeWithKey returns a store in which one key is pending.
func storeWithKey(t *testing.T) (*keyStore, *reservation) {
	s, err := openKeys(Config{Dir: t.TempDir(), KeyTTL: time.Hour, KeyBytesMax: 1 << 20, CallerPercent: 100}, message.Digest{1})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.file.close() })
	r := new(reservation)
	_, err = s.reserve(t.Context(), r)
	require.NoError(t, err)
	require.NoError(t, s.begin(r))
	return s, r
}

// overwrite replaces the bytes of the only record.
func overwrite(tx *bbolt.Tx, value string) error {
	id, _ := tx.Bucket(recordBucket).Cursor().First()
	return tx.Bucket(recordBucket).Put(id, []byte(value))
}

// A key whose record cannot be read does not pass for a new one.
func TestUnreadableKeyIsNotReserved(t *testing.T) {
	s, r := storeWithKey(t)
	s.release(r)
	require.NoError(t, s.file.write(func(tx *bbolt.Tx) error { return overwrite(tx, "no JSON") }))

	_, err := s.reserve(t.Context(), r)

	require.ErrorIs(t, err, errDamaged)
	require.Empty(t, s.reserved)
}

// A commit fails if any of its steps does. Otherwise an operation could be submitted although its key is not stored.
func TestEveryStepOfACommitCanFail(t *testing.T) {
	s, r := storeWithKey(t)
	tooLong := strings.Repeat("a", bbolt.MaxKeySize+1)

	err := s.file.read(func(tx *bbolt.Tx) error { return s.apply(tx, nil, nil) })
	require.Error(t, err, "sweep")

	err = s.file.write(func(tx *bbolt.Tx) error { return s.apply(tx, map[keyHash]*record{r.key: {Caller: tooLong}}, nil) })
	require.Error(t, err, "outcome")

	err = s.begin(&reservation{key: keyHash{1}, caller: tooLong})
	require.Error(t, err, "new key")

	require.NoError(t, s.file.write(func(tx *bbolt.Tx) error { return overwrite(tx, `{"caller":""}`) }))
	require.Error(t, s.begin(r), "removal of the former record")
}

// Neither a key that was just stored nor a commit that has ended is written again.
func TestNothingIsStoredTwice(t *testing.T) {
	s, _ := storeWithKey(t)
	ended := s.next
	require.NoError(t, s.commit())
	newest := s.file.newest.Load()

	s.renewPending()
	s.run(ended)

	require.False(t, s.hasUnsaved())
	require.Equal(t, newest, s.file.newest.Load())
}

// storedAge returns the age in the file of a stopped gateway. The store's own is higher if the server's shutdown had to wait.
func storedAge(t *testing.T, path string) (age uint64) {
	db, err := openBolt(path)
	require.NoError(t, err)
	defer db.Close()
	require.NoError(t, db.View(func(tx *bbolt.Tx) error {
		age = tx.Bucket(indexBucket).Sequence()
		return nil
	}))
	return age
}
