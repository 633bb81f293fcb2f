package replicasim

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	kv "github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// In these schedules, the application on package state adopts an edition (spec X21), and its version 1 has a new index.

// adoption says when the application adopts the edition. The zero value means never.
type adoption string

const (
	fromStart adoption = "start"
	inUpgrade adoption = "upgrade" // to version 1
)

const (
	reachIndex       = "(index built)"
	reachWaiting     = "(deadline that meets a scan)"
	reachSetAside    = "(deadline that is set aside)"
	reachCrashInScan = "(crash while an index is built)"
	reachLoadedScan  = "(start or state transfer with a partly built index)"

	adoptedKey = "adopted"  // has the block of the adoption, and is also the query for it
	scanQuery  = "scanning" // has the answer "true" while the index is being built

	rowCount = 127 // the scan takes up to seven blocks
)

// row has the position of the last operation that has written it, or a negative number.
type row struct{ ID, Writer int64 }

var (
	rows     = table.New("rows", func(r row) int64 { return r.ID })
	byWriter = table.NewUnique(rows, "writer", func(r row) int64 { return r.Writer }).Since(1)
)

// drawEdition lets four of five schedules adopt the edition. Those upgrade halfway, and a replica crashes soon afterwards.
func drawEdition(seed uint64, s schedule) schedule {
	c := &s.config
	c.Edition = []adoption{"", fromStart, fromStart, inUpgrade, inUpgrade}[seed/4%5]
	if c.Edition == "" {
		return s
	}
	c.Envelopes = seed%7 < 5
	c.Edition2 = seed%11 < 9
	c.Edition3 = seed%11 < 6
	if c.Edition3 && c.Edition == fromStart && c.Level == message.NewestLevel() {
		c.Level = message.FoundingLevel
	}
	var all []int
	for i := range c.Replicas {
		all = append(all, i)
	}
	s.actions = slices.Insert(s.actions, len(s.actions)/2, upgradeAndCrash(all, []int{int(seed % 3)}, int(seed%30))...)
	return s
}

func (c *config) edition() int {
	switch {
	case c.Edition3:
		return 3
	case c.Edition2:
		return 2
	}
	return 1
}

// upgradeAndCrash waits only briefly, because an idle cluster would begin the version and end its scan before the crash.
func upgradeAndCrash(all, victims []int, writes int) []action {
	return []action{
		{Do: "upgrade", On: all}, {Do: "wait", Ms: 500}, {Do: "interrupt-scan", On: victims[:1]},
		{Do: "power-failure", On: victims, N: writes}, {Do: "load", N: 6},
	}
}

// interruptScan begins a version that is due. In its first block, some replicas lose their power, and the others restart. Any later
// would be too late, because the first filler block for the version's snapshot ends the scan (spec C5).
func interruptScan(c *cluster, a action) bool {
	for _, n := range c.nodes {
		n.pausesInScan.Store(true)
	}
	c.work(opPlain, 1)
	c.await(scanPause, func() bool { return c.count((*node).scanning) > 0 })
	for _, n := range c.nodes {
		n.pausesInScan.Store(false)
	}
	powerFailure(c, a)
	for _, n := range c.nodes {
		n.stop()
	}
	c.tend()
	return true
}

const scanPause = 200 * time.Millisecond

// pauseInScan gives interruptScan time to act.
func (s *store) pauseInScan() {
	if p := s.model.process; p != nil && s.scanning.Load() && p.node.pausesInScan.Load() {
		sleep(scanPause)
	}
}

// indexes returns Config.Indexes for the store's program.
func (s *store) indexes() []kv.Index {
	if s.model.cluster.config.Edition == "" || s.model.program.version == 0 {
		return nil
	}
	return []kv.Index{byWriter}
}

// adopt is the part of a migration that concerns the edition.
func (s *store) adopt(tx *kv.Tx) {
	c := s.model.cluster
	if c.config.Edition == fromStart && tx.Version() == 0 || c.config.Edition == inUpgrade && tx.Version() == 1 {
		if c.config.Level < message.FoundingLevel {
			tx.AdoptEdition(c.config.edition())
		}
		tx.Set(adoptedKey, fmt.Append(nil, uint64(tx.Block())))
	}
	if c.config.Envelopes {
		tx.RequireSignatures(deployment)
	}
	if c.config.Edition == "" || tx.Version() > 0 {
		return
	}
	for id := range int64(rowCount) {
		if err := rows.Put(tx, row{id, -1 - id}); err != nil {
			c.fail("index", "the initial row %d is refused: %v", id, err)
		}
	}
}

// adopted returns the block in which the edition was adopted, or 0.
func (s *store) adopted() message.Seq {
	answer, _ := s.Store.Query(pbft.Query{Data: []byte(adoptedKey)}) // dump does not fail
	seq, _ := strconv.ParseUint(string(answer), 10, 64)
	return message.Seq(seq)
}

func isScanning(v *kv.View) bool {
	return v.Get(adoptedKey) != nil && v.Version() > 0 && !byWriter.Ready(v)
}

func (s *store) noteScan() {
	answer, _ := s.Store.Query(pbft.Query{Data: []byte(scanQuery)}) // dump does not fail
	s.scanning.Store(string(answer) == "true")
}

func (n *node) scanning() bool {
	p := n.running()
	return !n.byzantine && p != nil && p.store != nil && p.store.scanning.Load()
}

// writeRow replaces a row, or deletes it while the scan refuses new keys. Some operations also check the whole index.
func (s *store) writeRow(tx *kv.Tx, e entry) {
	c := s.model.cluster
	if c.config.Edition == "" {
		return
	}
	r := row{ID: int64(e.Position) * 50 % rowCount, Writer: int64(e.Position)}
	switch err := rows.Put(tx, r); {
	case errors.Is(err, table.ErrNotReady) && isScanning(&tx.View):
		rows.Delete(tx, r.ID)
	case err != nil:
		c.fail("index", "the row %+v is refused: %v", r, err)
	}
	if e.Position%8 != 0 || !byWriter.Ready(tx) {
		return
	}
	c.reach(reachIndex)
	want := slices.SortedFunc(rows.All(tx), func(a, b row) int { return int(a.Writer - b.Writer) })
	if got := slices.Collect(byWriter.All(tx)); !slices.Equal(got, want) {
		c.fail("index", "in block %d, the index has %d rows, which differ from the table's %d", e.Block, len(got), len(want))
	}
}

// hinder lets deadlines of edition 2 meet the scan, and some in version 0 panic or exceed a limit (spec X23). The store must
// discard what they have kept, and run them again.
func (s *store) hinder(tx *kv.Tx, name string) {
	c := s.model.cluster
	if !c.config.Edition2 || tx.Get(adoptedKey) == nil {
		return
	}
	tx.Keep()
	if isScanning(&tx.View) {
		c.reach(reachWaiting)
		byWriter.Get(tx, 0)
	}
	if tx.Version() > 0 {
		return
	}
	switch name[len(name)-1] % 4 {
	case 0:
		c.reach(reachSetAside)
		panic(plannedPanic)
	case 1:
		c.reach(reachSetAside)
		tx.Emit(make([]byte, kv.EventMax+1))
	}
}

const plannedPanic = "the deadline needs version 1"

// isUnplannedPanic reports whether a problem names any other panic than that of hinder.
func isUnplannedPanic(p pbft.Problem) bool {
	planned := strings.Count(p.Text, " panicked: ") == 1 && strings.Contains(p.Text, plannedPanic)
	return p.Kind == "panic" && !planned
}

// awaitsVersion reports whether a hold is rightly set aside.
func awaitsVersion(v *kv.View, name string) bool {
	for first := range v.SetAside(name) {
		return first == name && v.Version() == 0
	}
	return false
}

func TestDeadlinesOutlastPanicsScansAndCrashes(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 30}
	s := schedule{config{
		Seed: 1, Replicas: 4, Interval: 2, Keep: 1 << 10, Segment: 4 << 10, App: appStore,
		Level: message.NewestLevel(), Edition: fromStart, Edition2: true, Holds: true,
	}, slices.Concat([]action{load, {Do: "wait", Ms: 70_000}, {Do: "check-status"}, {Do: "discard-database", On: []int{1}}}, upgradeAndCrash(everyone, everyone, 10))}

	r := run(t, s)

	require.True(t, passed(t, s, r))
	assert.Positive(t, r.reached[reachSetAside])
	assert.Positive(t, r.reached[reachWaiting])
}

// The samples of seeds are too small to be sure of reaching all of these.
func TestEditionThroughTheLifeOfACluster(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 9}
	s := schedule{config{
		Seed: 1, Replicas: 4, Interval: 2, Keep: 1 << 10, Segment: 4 << 10, Padding: 1000, App: appStore,
		Level: message.NewestLevel(), Edition: inUpgrade, Envelopes: true,
	}, slices.Concat([]action{load}, upgradeAndCrash(everyone, everyone, 10), []action{
		{Do: "settle"}, {Do: "stop", On: []int{3}}, load, {Do: "compact"}, {Do: "settle"}, load,
	})}

	r := run(t, s)

	require.True(t, passed(t, s, r))
	for _, what := range []string{reachIndex, reachCrashInScan, reachLoadedScan, reachStateTransfer, reachRepeat, reachOldRepeat, reachPostponedRepeat} {
		assert.Positive(t, r.reached[what], what)
	}
}
