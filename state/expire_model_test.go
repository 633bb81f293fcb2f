package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// The chores are rules whose deadlines meet all that can end a call. The name of a deadline has its hazard and a number.
// Each version before fixedVersion adds an index with a duplicate, and that of version 2 is built by deadlines.
const fixedVersion = 4

var (
	hazards    = []string{"none", "refusal", "panic", "reads", "writes", "put", "get1", "get2", "get3"}
	choreSeats = table.New("seats", func(n int) int { return n })
	byVersion  = map[string]*table.Index[int, int]{"get1": choreIndex(1), "get2": choreIndex(2), "get3": choreIndex(3)}
	chores     = state.Config{
		Apply: applyChore, Expire: expireChore, Migrate: migrateChores, CacheBytes: 1 << 20,
		NewestVersion: fixedVersion, Indexes: []state.Index{byVersion["get1"], byVersion["get3"]},
	}
)

// choreIndex declares an index in which the seat with the number of the version has the key of seat 0.
func choreIndex(version int) *table.Index[int, int] {
	key := func(n int) int { return n * (n - version) * (n + 9) }
	return table.NewUnique(choreSeats, fmt.Sprint(version), key).Since(uint32(version))
}

func migrateChores(tx *state.Tx) (err error) {
	tx.AdoptEdition(2)
	for n := 0; n < 300 && tx.Version() == 0 && err == nil; n++ {
		err = choreSeats.Put(tx, n)
	}
	if tx.Version() == 2 {
		err = byVersion["get2"].Build(tx, "build")
	}
	return err
}

func applyChore(tx *state.Tx, op pbft.Op) ([]byte, error) {
	var verb, name string
	var n int
	_, _ = fmt.Sscan(string(op.Data), &verb, &name, &n)
	switch verb {
	case "at":
		tx.SetDeadline(name, tx.Now().Add(time.Duration(n)*time.Second))
	case "after":
		tx.SetDeadlineAfter(name, time.Duration(n)*time.Second)
	case "cancel":
		tx.CancelDeadline(name)
	case "panic":
		tx.CancelDeadline(name)
		panic("in Apply")
	case "retry":
		tx.RetrySetAside()
	case "correct":
		choreSeats.Delete(tx, n+1)
	}
	return nil, nil
}

func expireChore(tx *state.Tx, name string) error {
	if name == "build" {
		return byVersion["get2"].Build(tx, name)
	}
	number := tx.Emit([]byte(name))
	tx.Keep()
	hazard, _, _ := strings.Cut(name, "/")
	switch {
	case hazard == "refusal":
		return errors.New("refused")
	case hazard == "put":
		_ = choreSeats.Put(tx, 1000+int(number))
	case byVersion[hazard] != nil:
		byVersion[hazard].Get(tx, 0)
	case tx.Version() == fixedVersion:
	case hazard == "panic":
		panic("in Expire")
	case hazard == "writes":
		tx.Delete(strings.Repeat("k", state.KeyMax+1))
	case hazard == "reads":
		readEndlessly(&tx.View)
	}
	tx.Set(fmt.Sprint("complete ", number), nil)
	return nil
}

// choreRun compares a store that is restarted and restored with one that is not, and with what its clients were told.
type choreRun struct {
	t           *testing.T
	random      *rand.Rand
	dir         string
	store, calm *state.Store
	members     *message.Members
	seq         message.Seq
	version     uint32

	owed   map[string]bool // the deadlines that were set, and have neither run nor been cancelled
	events uint64
	seen   map[string]int
}

func (r *choreRun) drawOperation() string {
	verbs := []string{"at", "at", "at", "after", "after", "after", "cancel", "cancel", "panic"}
	if r.random.IntN(20) == 0 {
		verbs = []string{"correct", "retry"}
	}
	return fmt.Sprintf("%s %s/%d %d", verbs[r.random.IntN(len(verbs))], hazards[r.random.IntN(len(hazards))], r.random.IntN(2), r.random.IntN(3))
}

// block executes a reading and operations. The one at the position postponed does not fit into the budget once it has written.
func (r *choreRun) block(postponed int, ops ...string) {
	r.seq++
	now := uint64(r.seq) * uint64(time.Second)
	reading := readings.Reading{Earliest: now, Latest: now, Block: r.seq - 1}
	execute := func(s *state.Store) [][]byte {
		b := &pbft.Block{Seq: r.seq, Level: 3, Version: r.version}
		for i, op := range append([]string{string(reading.Op())}, ops...) {
			b.Ops = append(b.Ops, pbft.Op{Client: memberKey(i), Members: r.members, Data: []byte(op)})
		}
		exec.FilterCharges(b, func(position, written, result int) (int, int) {
			if result > 0 && (position == 1 || position == postponed) { // the first operation that needs the shared budget always fits
				written += 1 << 30
			}
			return written, result
		})
		return s.Execute(b)
	}
	results := execute(r.store)
	require.Equal(r.t, execute(r.calm), results)
	for i, op := range ops {
		r.note(strings.Fields(op), string(results[i+1]))
	}
	readStore(r.store, r.check)
}

func (r *choreRun) note(op []string, result string) {
	r.seen[result]++
	switch {
	case result != "+", op[0] == "correct", op[0] == "retry":
	case op[0] == "cancel":
		delete(r.owed, op[1])
	default:
		r.owed[op[1]] = true
	}
}

func (r *choreRun) check(v *state.View) {
	for number, event := range v.Events(r.events + 1) {
		name := string(event)
		require.True(r.t, r.owed[name], "%s has run twice, or after it was cancelled", name)
		require.Equal(r.t, strings.HasPrefix(name, "refusal"), v.Get(fmt.Sprint("complete ", number)) == nil, "a part of %s has run", name)
		_, booked := choreSeats.Get(v, 1000+int(number))
		require.Equal(r.t, strings.HasPrefix(name, "put"), booked, name)
		delete(r.owed, name)
		r.events = number
	}
	aside, queued := maps.Collect(v.SetAside("")), maps.Collect(v.Deadlines(time.Time{}))
	for name, reason := range aside {
		require.True(r.t, r.owed[name], name)
		require.NotContains(r.t, queued, name)
		r.seen[reason]++
	}
	for name := range r.owed {
		at, ok := v.Deadline(name)
		require.True(r.t, ok, "%s is lost", name)
		require.True(r.t, at.IsZero() || aside[name] != "" || queued[name].Equal(at), "%s cannot be listed", name)
	}
	for name, at := range v.Deadlines(time.Time{}) {
		if strings.HasPrefix(name, "put") && at.Before(v.Now()) && v.Version() > 0 {
			r.seen["waiting"]++
		}
		break
	}
	require.True(r.t, r.seq == 1 || v.Now().Unix() >= int64(r.seq), "the agreed time is held up")
}

func (r *choreRun) disturb() {
	switch r.random.IntN(12) {
	case 0:
		require.NoError(r.t, r.store.Close())
		r.store = openStore(r.t, chores, r.dir)
	case 1:
		var snapshot bytes.Buffer
		require.NoError(r.t, r.store.Snapshot(&snapshot))
		require.NoError(r.t, r.store.Restore(&snapshot))
	case 2:
		r.version = min(r.version+1, fixedVersion-1)
	}
}

// finish removes each cause of a failure, after which all deadlines must run.
func (r *choreRun) finish() {
	for r.version < fixedVersion {
		r.version++
		r.block(-1)
	}
	for range 5 + r.random.IntN(15) { // the longest duration passes
		r.block(-1)
	}
	r.block(-1, "correct - -1")
	for blocks := 0; needsBlock(r.store); blocks++ {
		require.Less(r.t, blocks, 50)
		r.block(-1)
	}
	require.Empty(r.t, slices.Collect(maps.Keys(r.owed)))
	require.Equal(r.t, r.calm.Digest(), r.store.Digest())
}

// Each deadline has run once, or is cancelled, waiting or set aside (spec X23).
func TestNoDeadlineIsLost(t *testing.T) {
	longtest.Slow(t)
	members, err := message.NewMembers(1, []message.Member{{Key: memberKey(0), Power: 1}})
	require.NoError(t, err)
	seen := make(map[string]int)
	for seed := range longtest.Pick(8, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := &choreRun{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), dir: memoryDir(t), members: members, owed: map[string]bool{}, seen: seen}
			r.store, r.calm = openStore(t, chores, r.dir), openStore(t, chores, statedb.InMemory)
			r.block(-1, "at none/0 0")
			for range 40 {
				r.disturb()
				r.block(r.random.IntN(8), r.drawOperation(), r.drawOperation(), r.drawOperation())
			}
			r.finish()
		})
	}
	for _, what := range []string{
		"waiting", "-state: the operation is postponed", string(state.ErrPanic), readLimitText, "state: a key exceeds 4096 bytes",
		"table: the index is not built yet (seats.2 is blocked by skipped records)",
	} {
		assert.Positive(t, seen[what], what)
	}
}
