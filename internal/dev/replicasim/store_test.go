package replicasim

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	kv "github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

var stateFlag = flag.Bool("state", false, "the application of every generated schedule is on package state, except with -goals")

const reachRebuild = "(store rebuilt for a new generation)"

// drawStore moves a quarter of the durable applications with faithful snapshots onto package state.
func drawStore(seed uint64, s schedule) schedule {
	if c := &s.config; *stateFlag || c.App == appDurableSnapshotter && !c.Lossy && seed%4 == 0 {
		c.useStore()
		c.Holds, c.Fresh = seed%3 != 0, seed%3 == 2
		return drawEdition(seed, s)
	}
	if s.config.Level == message.NewestLevel() && seed%3 == 0 { // to other applications, the two are alike
		s.config.Level = message.FoundingLevel
	}
	return s
}

func (c *config) useStore() {
	c.App, c.Lossy, c.Scratch, c.Flush, c.Phase = appStore, false, false, 0, 0
}

// store is the application on package state. The embedded Store has the digest, the snapshots and all that survives a
// restart. The model, which the checks see, is loaded from it, and both must agree at each operation and query.
type store struct {
	*kv.Store

	model    *app
	block    *pbft.Block // that is being executed
	holding  atomic.Bool // some hold has not expired
	scanning atomic.Bool // the index is being built
	crashed  func()      // leaves the files to the next process as they are at the first call

	predictions int
	predicted   [len(userSignatures)]bool // in this block

	closed     bool
	mayRebuild bool // no start has succeeded yet in its recovery generation
}

// openStore opens the database of a model's process.
func openStore(model *app) (*store, error) {
	p, db := model.process, model.stored
	if db.files == nil {
		db.files = vfs.NewCrashableMem()
	}
	dir := fmt.Sprintf("/state-%p", p.node)
	db.opens++
	spoiled, err := db.spoilMarkers(dir, model.cluster.config.Seed/4+uint64(p.node.id)+db.opens)
	if err != nil {
		return nil, err
	}
	db.spoiled = db.spoiled || spoiled
	s := &store{model: model, mayRebuild: p.node.startedAgain < p.again, crashed: sync.OnceFunc(func() {
		c := p.node.struck.Load()
		db.crash(c != nil && c.power, model.cluster.config.Seed)
	})}
	// Pebble ends the program if certain writes fail, so a dead process goes on writing to files that nobody will read.
	files := errorfs.Wrap(db.files, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !(durable{model}).mayWrite() {
			s.crashed()
		}
		return nil
	}))
	statedb.Mounts.Store(dir, files)
	defer statedb.Mounts.Delete(dir)
	rules := kv.Config{Apply: s.apply, Expect: s.expect, Query: dump, Expire: s.expire, Migrate: s.migrate, NewestVersion: model.program.version, CacheBytes: 1 << 20}
	rules.OldestVersion, rules.Indexes = model.program.oldest, s.indexes()
	if s.Store, err = rules.Open(dir); err != nil {
		return nil, err
	}
	return s, cmp.Or(s.checkStart(spoiled), s.load())
}

// crash replaces the files by a copy. After a power failure, it has none or half of what was not synced.
func (d *database) crash(power bool, seed uint64) {
	cfg := vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(seed, uint64(d.state.seq)))}
	if power {
		cfg.UnsyncedDataPercent = 50 * cfg.RNG.IntN(2)
	}
	if d.files != nil {
		d.files = d.files.CrashClone(cfg)
	}
}

// closeStore closes the database of a process whose replica has stopped. If a crash strikes that after a refused start,
// the process is cleared away twice.
func (p *process) closeStore() {
	if p.store == nil || p.store.closed {
		return
	}
	p.store.closed = true
	if p.dead.Load() && p.store.scanning.Load() {
		p.node.cluster.reach(reachCrashInScan)
	}
	if err := cmp.Or(p.store.database().Err(), p.store.Close()); err != nil {
		p.node.cluster.fail("store", "the state of %v has failed, or cannot be closed: %v", p.node, err)
	}
}

// apply adds a key, overwrites others, and emits an event that replaces an old one. The Store must undo all that if the
// result does not fit into the budget.
func (s *store) apply(tx *kv.Tx, op pbft.Op) ([]byte, error) {
	var count [4]byte
	copy(count[:], tx.Get("count"))
	e := s.model.entryOf(s.block, op, binary.BigEndian.Uint32(count[:]))
	tx.KeepEvents(uint64(cmp.Or(s.model.cluster.config.Watch, 5)), 1<<20)
	number := tx.Emit(e.event().Data)
	if number != uint64(e.Position)+1 {
		s.model.cluster.fail("store", "the operation at position %d has emitted event %d", e.Position, number)
	}
	tx.Set("entry/"+string(count[:]), e.bytes())
	tx.Set("count", binary.BigEndian.AppendUint32(nil, e.Position+1))
	if note, ok := notes[e.Mark]; ok {
		tx.Set("note", []byte{note})
	}
	s.askTime(tx, op, e)
	s.hold(tx, e)
	s.writeRow(tx, e)
	s.verify(tx, op)
	return e.result(), nil
}

// dump returns the input of readState, with block 0. Three special queries return other parts of the state.
func dump(v *kv.View, q pbft.Query) ([]byte, error) {
	switch string(q.Data) {
	case holdPrefix:
		return firstHold(v), nil
	case adoptedKey:
		return v.Get(adoptedKey), nil
	case scanQuery:
		return fmt.Append(nil, isScanning(v)), nil
	}
	var head [9]byte
	copy(head[8:], v.Get("note"))
	b := head[:]
	for _, e := range v.Prefix("entry/") {
		b = append(b, e...)
	}
	return b, nil
}

func (s *store) read() (state, error) {
	b, err := s.Store.Query(pbft.Query{})
	if err != nil {
		return state{}, err
	}
	return readState(bytes.NewReader(b))
}

// load gives the model the state of the Store.
func (s *store) load() error {
	s.noteHolds()
	s.noteScan()
	if s.scanning.Load() {
		s.model.cluster.reach(reachLoadedScan)
	}
	loaded, err := s.read()
	if err == nil {
		loaded.seq, err = s.Store.Applied()
		s.checkDurable(loaded.seq)
	}
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	s.model.live.state = loaded
	return err
}

// Execute lets the Store decide what is postponed, and the model follow it.
func (s *store) Execute(b *pbft.Block) [][]byte {
	s.model.executing.Store(true)
	defer s.model.executing.Store(false)
	s.model.begin(b)
	s.block = b
	clear(s.predicted[:])
	if s.database().Scrubbing() {
		s.model.cluster.reach(reachScrub)
	}
	if s.model.cluster.config.Envelopes {
		s.model.cluster.clients.chargeRepeated(b)
	}
	results := s.Store.Execute(b)
	s.noteHolds()
	s.noteScan()
	defer s.pauseInScan()
	for i, want := range s.model.applyAll(b) {
		if want == nil {
			s.checkSkipped(b, i, results[i])
		}
		got, _ := result.Decode(results[i], nil) // a postponed operation has none
		if !bytes.Equal(got, want) {
			s.model.cluster.fail("store", "operation %d of block %d has the result %.21x, and %.21x in the model", i, b.Seq, got, want)
		}
	}
	return results
}

func (*store) AdmitWatcher(message.PublicKey) error { return nil }

func (s *store) Query(q pbft.Query) ([]byte, error) {
	if got, err := s.read(); err != nil || got.digest() != s.model.Digest() {
		s.model.cluster.fail("store", "a query at %v sees another state than its blocks have made (error: %v)", s.model.process.node, err)
	}
	return s.model.Query(q)
}

func (*store) StandsIn(extension.Point) {}

// Applied lets the model follow a rebuild.
func (s *store) Applied() (message.Seq, error) {
	seq, err := s.Store.Applied()
	p := s.model.process
	if s.block == nil && s.mayRebuild && seq != s.model.state().seq { // it has switched databases
		p.node.cluster.reach(reachRebuild)
		s.promise(0)
		return seq, cmp.Or(err, s.load())
	}
	s.checkDurable(seq)
	return seq, err
}

// checkDurable checks that no durable block is lost. The replica would hide that by executing it again.
func (s *store) checkDurable(seq message.Seq) {
	if before := s.promise(seq); seq < before && (s.block != nil || !s.mayRebuild) {
		s.model.cluster.fail("durability", "the state of %v is at block %d, but block %d was durable", s.model.process.node, seq, before)
	}
}

// promise records the block that must survive a crash, and returns the one before. A dead process promises nothing.
func (s *store) promise(seq message.Seq) (before message.Seq) {
	if !s.model.process.dead.Load() {
		before, s.model.stored.state.seq = s.model.stored.state.seq, seq
	}
	return before
}

func (s *store) Restore(r io.Reader) error {
	s.promise(0) // a crash may leave the empty state
	if err := s.Store.Restore(r); err != nil {
		return err
	}
	err := s.load()
	s.model.restored = s.model.state().seq
	return err
}

// Freeze is slow, like that of freezer.
func (s *store) Freeze() (func(io.Writer) error, error) {
	write, err := s.Store.Freeze()
	seq := s.model.state().seq
	return func(w io.Writer) error {
		pause(int(seq % 5))
		return write(w)
	}, err
}

// decode returns the entry in the result of an operation.
func (k appKind) decode(b []byte, err error) ([]byte, error) {
	if k == appStore {
		return result.Decode(b, err)
	}
	return b, err
}

// The samples of seeds are too small to be sure of combining package state with all of these.
func TestStoreThroughTheLifeOfACluster(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 8}
	s := schedule{config{
		Seed: 1, Replicas: 4, Interval: 2, Keep: 1 << 10, Segment: 4 << 10, Padding: 1000, App: appStore,
		Level: message.NewestLevel(), Changes: true, Restores: []int{9}, Watch: 5, Holds: true,
	}, []action{
		load, {Do: "power-failure", On: []int{0, 1, 2, 3}}, load, {Do: "discard-database", On: []int{1}}, load,
		{Do: "replace", On: []int{2}}, {Do: "await-change"}, {Do: "kill", On: []int{0}, N: 20}, load, {Do: "read", N: 4},
	}}
	r := run(t, s)
	require.True(t, passed(t, s, r))
	for _, what := range []string{"power-failure", "discard-database", reachStateTransfer, reachRestoreEpochs, reachRestoreState, reachDeadline} {
		require.Positive(t, r.reached[what], what)
	}
}

// The stores rebuild themselves and the watches begin anew, beside a member that lies about its generation (spec C6,
// W6).
func TestStoreThroughAFix(t *testing.T) {
	longtest.Slow(t)
	load, all := action{Do: "load", N: 8}, []int{0, 1, 2, 3}
	s := schedule{config{
		Seed: 1, Replicas: 4, Interval: 4, Segment: 4 << 10, App: appStore, Wrong: all, Watch: 100,
		Level: message.NewestLevel(), Byzantine: []int{1}, Behaviour: "false-generation",
	}, []action{load, {Do: "tricky"}, load, {Do: "fix", On: all}, {Do: "power-failure", On: all}, load}}
	r := run(t, s)
	require.True(t, passed(t, s, r))
	require.GreaterOrEqual(t, r.reached[reachRebuild], 3)
	require.Equal(t, 2*clientCount, r.reached[reachLostEvents])
	require.Zero(t, r.reached[reachDiscard])
}
