package replicasim

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	kv "github.com/twothirds-bft/twothirds/state"
)

// This file has the deadlines and migrations of the application on package state (spec X16, X17, X19).

const (
	reachDeadline        = "(deadline)"
	reachFailedMigration = "(operation after a failed migration)"
	reachLate            = "(operation that has overtaken a deadline)"
	reachStale           = "(operation with an old time)"
	reachFirstTime       = "(operation with the time of edition 3)"

	holdPrefix = "hold/"
)

var holdTimes = []time.Duration{0, time.Second, 5 * time.Second, time.Minute}

// hold lets every third operation of a client set a deadline, and some others cancel one.
func (s *store) hold(tx *kv.Tx, e entry) {
	c := s.model.cluster
	if !c.config.Holds || e.ID == 0 {
		return
	}
	s.checkVersion(tx)
	s.noteLateness(tx, e)
	if name := string(firstHold(&tx.View)); e.Position%9 == 1 && name != "" {
		tx.Delete(name)
		tx.CancelDeadline(name)
	}
	if e.Position%3 != 0 {
		return
	}
	name := fmt.Sprint(holdPrefix, e.Block, "/", e.Position)
	d := holdTimes[int(e.Position)%len(holdTimes)]
	tx.Set(name, []byte(d.String()))
	tx.SetDeadlineAfter(name, d)
	if origin := c.genesis.Origin; origin == nil || e.Block > origin.Block {
		c.heldSince.LoadOrStore(name, time.Now())
	}
}

// noteLateness counts the operations that holding requests is meant to prevent. Faults can cause them all the same.
func (s *store) noteLateness(tx *kv.Tx, e entry) {
	c := s.model.cluster
	c.clients.mu.Lock()
	long := c.clients.calls[e.ID-1].sent.Add(-4 * time.Second) // before the operation was sent
	c.clients.mu.Unlock()
	for _, at := range tx.Deadlines(time.Time{}) {
		if at.Before(long) {
			c.reach(reachLate)
		}
		break
	}
	if c.config.Fresh && s.mayAskTime(tx) && tx.Now().Before(long) {
		c.reach(reachStale)
	}
}

// mayAskTime is false where edition 3 would fail the first question, because the block cannot postpone it.
func (s *store) mayAskTime(tx *kv.Tx) bool {
	return !s.inEdition3(tx) || s.block.Level >= message.BudgetLevel
}

func (s *store) inEdition3(tx *kv.Tx) bool {
	return s.model.cluster.config.Edition3 && tx.Get(adoptedKey) != nil
}

// askTime lets some operations of edition 3 ask for the time. Whatever a Byzantine member reports, no client may see one
// from before the first question (spec X14).
func (s *store) askTime(tx *kv.Tx, op pbft.Op, e entry) {
	c := s.model.cluster
	if !s.inEdition3(tx) || !s.mayAskTime(tx) || op.Members.IndexOfKey(op.Client) >= 0 {
		return
	}
	if e.Position%5 != 2 && !c.config.Fresh {
		return
	}
	c.firstAsked.CompareAndSwap(nil, new(time.Now()))
	first := *c.firstAsked.Load()
	now := tx.Now()
	c.reach(reachFirstTime)
	if c.genesis.Origin == nil && now.Before(first.Add(-time.Second)) {
		c.fail("time", "an operation in block %d sees the time %v, but the first one asked at %v", e.Block, now, first.UTC())
	}
}

func (s *store) expire(tx *kv.Tx, name string) error {
	c := s.model.cluster
	d, err := time.ParseDuration(string(tx.Get(name)))
	if err != nil {
		c.fail("deadline", "%s has run twice, or after it was canceled", name)
	}
	if since, ok := c.heldSince.Load(name); ok && time.Since(since.(time.Time)) < d {
		c.fail("deadline", "%s has expired after %v instead of %v", name, time.Since(since.(time.Time)), d)
	}
	tx.Delete(name)
	s.hinder(tx, name)
	c.reach(reachDeadline)
	return nil
}

// firstHold returns the name of a hold that must still expire, or nil.
func firstHold(v *kv.View) []byte {
	for name := range v.Prefix(holdPrefix) {
		if !awaitsVersion(v, name) {
			return []byte(name)
		}
	}
	return nil
}

func (s *store) noteHolds() {
	first, _ := s.Store.Query(pbft.Query{Data: []byte(holdPrefix)}) // dump does not fail
	s.holding.Store(first != nil)
}

func (n *node) holding() bool {
	p := n.running()
	return !n.byzantine && p != nil && p.store != nil && p.store.holding.Load()
}

// migrate fails in every other block, so that a trial may fail, and so may a migration whose trials have succeeded. With
// edition 2, half of the schedules omit that, so that more deadlines meet the scan.
func (s *store) migrate(tx *kv.Tx) error {
	s.adopt(tx)
	if !s.model.cluster.config.Holds {
		return nil
	}
	if s.model.cluster.config.Fresh {
		tx.RequireFreshNow()
	}
	tx.Set("version", fmt.Append(nil, tx.Version()))
	reliable := s.model.cluster.config.Edition2 && s.model.cluster.config.Seed/4%2 == 0
	if tx.Version() > 0 && tx.Block()%2 == 0 && !reliable {
		return errors.New("the block is even")
	}
	return nil
}

func (s *store) checkVersion(tx *kv.Tx) {
	c := s.model.cluster
	if got := string(tx.Get("version")); got != fmt.Sprint(tx.Version()) {
		c.fail("migration", "version %d runs on the state of version %s", tx.Version(), got)
	}
	if tx.Version() < tx.TargetVersion() {
		c.reach(reachFailedMigration)
	}
}

func isReading(op pbft.Op) bool {
	_, ok := readings.Parse(op.Data)
	return (ok || string(op.Data) == readings.Request) && op.Members.IndexOfKey(op.Client) >= 0
}

// wall is a clock whose interval has these offsets from the true time.
type wall struct{ earliest, latest time.Duration }

func (w wall) Now() (clock.Interval, error) {
	now := time.Now().UTC()
	return clock.Interval{Earliest: now.Add(w.earliest), Latest: now.Add(w.latest)}, nil
}

const year = 365 * 24 * time.Hour

// falseWalls try to end all holds at once, to start them a year early, and to start them a year late.
var falseWalls = []wall{{year, year}, {-year, -year}, {-year, year}}

func (n *node) wall() wall {
	if n.byzantine {
		return falseWalls[n.cluster.config.Seed/4%uint64(len(falseWalls))]
	}
	return wall{-time.Duration(n.id) * time.Millisecond, time.Millisecond}
}

func TestFalseClocksMoveNoDeadline(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 6}
	for i := range falseWalls {
		s := schedule{config{
			Seed: uint64(4 * i), Replicas: 4, Interval: 8, Segment: 4 << 10, Level: message.NewestLevel(), App: appStore, Holds: true, Fresh: true,
			Byzantine: []int{0}, Behaviour: "censor",
		}, []action{load, {Do: "wait", Ms: 150_000}, load, {Do: "power-failure", On: []int{1, 2, 3}}}}

		r := run(t, s)

		require.True(t, passed(t, s, r))
		require.Positive(t, r.reached[reachDeadline])
	}
}

// The first readings must come from a quorum, because the Byzantine primary's may be a year old.
func TestFalseClocksGiveNoOldFirstTime(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 9}
	for i := range falseWalls {
		s := schedule{config{
			Seed: uint64(4 * i), Replicas: 4, Interval: 8, Segment: 4 << 10, Level: message.FoundingLevel, App: appStore,
			Edition: fromStart, Edition2: true, Edition3: true, Envelopes: i > 0, Byzantine: []int{0}, Behaviour: "censor",
		}, []action{load, {Do: "power-failure", On: []int{1, 2, 3}}, load, {Do: "discard-database", On: []int{1}}}}

		r := run(t, s)

		require.True(t, passed(t, s, r))
		require.Positive(t, r.reached[reachFirstTime])
	}
}

// Clients wait through an outage that is longer than any hold (spec X19).
func TestNoOperationIsLateAfterAnOutage(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 12}
	for i, down := range [][]int{{0, 1, 2, 3}, {2, 3}, {0, 1, 2, 3}, {0, 1}} {
		s := schedule{config{
			Seed: uint64(i), Replicas: 4, Interval: 8, Segment: 4 << 10, Level: message.NewestLevel(), App: appStore, Holds: true, Fresh: i >= 2,
		}, []action{load, {Do: "wait", Ms: 1000}, {Do: "stop", On: down}, {Do: "wait", Ms: 90_000}, load, {Do: "start", On: down}, load}}

		r := run(t, s)

		require.True(t, passed(t, s, r))
		require.Positive(t, r.reached[reachDeadline])
		require.Zero(t, r.reached[reachLate]+r.reached[reachStale], down)
	}
}
