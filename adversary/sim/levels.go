package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Levels enables feature levels and the ticks that age the session table (spec F1, X11). If Period is 0, all replicas
// behave like a release without feature levels.
type Levels struct {
	Period clock.Duration `toml:"period,omitempty,omitzero"` // minimum length of a period of the session table
	First  uint32         `toml:"first,omitempty,omitzero"`  // feature level of the genesis
	Newest uint32         `toml:"newest,omitempty,omitzero"` // highest level that the replicas support; at least 1 and first
	Older  []int          `toml:"older,omitempty,omitzero"`  // replicas that start with a release without feature levels; see Crash.Upgrade
	Alone  bool           `toml:"alone,omitempty,omitzero"`  // a quorum may raise the level without waiting for all members
}

func (s *Scenario) hasLevels() bool { return s.Levels.Period > 0 }

func (s *Scenario) newestLevel() uint32 { return max(s.Levels.Newest, s.Levels.First, 1) }

// statementRepeat is shorter than in production, because most runs last only a few seconds.
const statementRepeat = floor / 2

// upgradeAfter is how long an operator leaves a replica on an older release once it has refused a level.
const upgradeAfter = 2 * floor

// engine is the release of this library that a replica runs.
type engine struct {
	older bool          // it has no levels
	first clock.Instant // when the replica first ran a release with levels
	last  clock.Instant // when it last did
	heard map[message.ReplicaID]support
}

// startEngine chooses the release of a starting process. An older release cannot read a log that raises the level, so
// the simulated operator upgrades such a replica immediately.
func (h *host) startEngine() {
	e := &h.engine
	e.heard = map[message.ReplicaID]support{}
	if e.older && (h.app.Table().Level() > 0 || h.epoch() > 0 || slices.ContainsFunc(h.disk.records, func(r core.Record) bool { return r.Block != nil && beginsLevel(&r.Block.Header) })) {
		e.older = false
	}
	if h.hasLevels() && e.first.IsZero() {
		e.first = h.w.now
	}
}

// hasLevels reports whether the replica runs a release with feature levels.
func (h *host) hasLevels() bool { return h.w.sc.hasLevels() && !h.engine.older }

// noteRelease records that the replica takes a turn in which it may make statements.
func (h *host) noteRelease() {
	if h.hasLevels() && !h.core.Newcomer() {
		h.engine.last = h.w.now
	}
}

// statements returns what the replica says about levels and periods. A Byzantine one ticks as often as it can.
func (h *host) statements() node.Statements {
	if !h.hasLevels() {
		return node.Statements{Repeat: statementRepeat, Period: worldMost}
	}
	s := node.Statements{Newest: h.w.sc.newestLevel(), Repeat: statementRepeat, Period: h.w.sc.Levels.Period}
	if h.faulty {
		s.Period = 0
	}
	return s
}

func beginsLevel(h *message.Header) bool { return h.PayloadKind > message.PayloadBatch }

// signOwn signs a request with the replica's own key, and records it so that a flood can replay it.
func (h *host) signOwn(r *message.Request) error {
	err := h.w.validator.SignRequest(h.signer, r)
	h.w.oracle.onIssued(r, r.Digest(h.w.validator.Cluster()), nil)
	h.w.remember(r)
	if !h.faulty {
		h.w.oracle.onStatement(h, r)
	}
	return err
}

// refusesLevel reports whether the replica runs an older release that rejects a message (spec F4).
func (h *host) refusesLevel(m message.Message) bool {
	if !h.engine.older || !needsLevel(m) {
		return false
	}
	h.w.Sometimes(levelRefused, true)
	h.schedule(h.w.now.Add(upgradeAfter), func() { h.crash(Crash{Upgrade: true, Orderly: true, Down: clock.Millisecond}) })
	return true
}

// needsLevel reports whether a release without levels rejects the message as malformed.
func needsLevel(m message.Message) bool {
	switch m := m.(type) {
	case *message.PrePrepare:
		return beginsLevel(&m.Header)
	case *message.Body:
		return beginsLevel(&m.Header)
	case *message.Blocks:
		return slices.ContainsFunc(m.Blocks, func(b message.BlockData) bool { return beginsLevel(&b.Header) })
	case *message.Requests:
		return slices.ContainsFunc(m.List, func(r message.Request) bool { return r.EpochBound() })
	case *message.EpochStatus, *message.FetchEpoch, *message.Piece:
		return true
	}
	return false
}

// submit passes requests to the core as if they came from the replica's own process.
func (h *host) submit(m *message.Requests) {
	v, err := h.validator.Verify(h.id, m)
	if !h.knows(h.id) || err != nil && h.faulty {
		return // it has been removed, or replays a request of another epoch
	}
	if err != nil {
		panic(err)
	}
	h.push(v)
}

// chooseForm has every other operation signed by its digest, however short it is. The client learns the feature level
// at the earliest possible time, when other replicas may not have decided its start yet, and Byzantine replicas claim
// it from the beginning (spec X12).
func (c *simClient) chooseForm(r *message.Request) {
	for _, h := range c.w.hosts {
		if i := c.index(h.id); i >= 0 && h.faulty && !c.w.sc.Beyond {
			c.caller.NoteLevel(i, message.NewestLevel())
		} else if i >= 0 && h.core != nil {
			c.caller.NoteLevel(i, h.app.Table().Level())
		}
	}
	r.ByDigest = r.ByDigest || r.Count() > 0 && r.Number%2 == 1 && c.caller.Level() >= message.DigestLevel
}

// onLevel checks that each correct member still ran a release with levels after the last correct member was first
// upgraded (F2). Otherwise a member that was downgraded in the meantime would be left behind.
func (o *oracle) onLevel() {
	o.w.Sometimes(levelRisen, true)
	for _, a := range o.w.hosts {
		for _, b := range o.w.hosts {
			if !o.w.sc.Levels.Alone && !a.faulty && !b.faulty && !a.absent && !b.absent && (b.engine.first.IsZero() || a.engine.last.Before(b.engine.first)) {
				o.w.fail("F2", fmt.Sprintf("the feature level rises, but replica %d has not supported the new level at any time since replica %d was upgraded", a.at, b.at))
			}
		}
	}
}

// awaitsLevel reports whether the next level has yet to begin although enough correct members support it (F3).
func (w *World) awaitsLevel() bool {
	e, all, voters := w.oracle.epochs[w.operator.epochs.Epoch()], 0, 0
	for _, h := range w.hosts {
		if h.hasLevels() && !h.engine.first.IsZero() && h.available() {
			all, voters = all+1, voters+e.powers[h.id]
		}
	}
	enough := all == len(e.Voters)+len(e.Observers) || w.sc.Levels.Alone && voters >= e.quorum()
	return enough && w.oracle.sessions.level < w.sc.newestLevel()
}

// drawLevels lets most clusters begin at the newest feature level, as a new one does. Of the others, most rise during
// the run, and some have a release that supports few levels or none.
func (g *gen) drawLevels() {
	newest := message.NewestLevel()
	l := Levels{Period: clock.Duration(100+g.draw("period", 900)) * clock.Millisecond, First: newest, Newest: newest}
	if chance(g.src, "lower", 28) {
		l.First = oneOf(g.src, "first", 0, uint32(g.draw("level", uint64(newest))))
		l.Newest = oneOf(g.src, "newest", newest, newest, l.First+1, l.First)
		l.Alone = chance(g.src, "alone", 30)
	}
	if l.Newest > 0 {
		g.s.Levels = l
	}
}

// supportLevel makes sure that the replicas support a feature level. If the cluster begins below it, no single member
// can hold it back.
func (g *gen) supportLevel(level uint32) {
	l := &g.s.Levels
	l.Period = cmp.Or(l.Period, clock.Second)
	l.Newest = max(l.Newest, level)
	l.Alone = l.Alone || l.First < level
}

// upgrades starts the replicas on a release without levels and upgrades them. Some are downgraded, and perhaps upgraded
// again.
func (g *gen) upgrades() {
	g.supportLevel(1)
	g.s.Levels.First, g.s.Levels.Alone, g.s.Levels.Older = 0, g.draw("alone", 3) == 0, set(permutation(g.src, g.s.Replicas))
	g.startAgain(Crash{Upgrade: true})
}
