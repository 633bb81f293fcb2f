package sim

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Levels enables feature levels and the ticks that age the session table (spec F1, X11). If Period is 0, all replicas
// behave like a release without feature levels.
type Levels struct {
	Period clock.Duration `toml:"period,omitempty,omitzero"` // minimum length of a period of the session table
	First  uint32         `toml:"first,omitempty,omitzero"`  // feature level of the genesis
	Newest uint32         `toml:"newest,omitempty,omitzero"` // highest level that the replicas support; at least 1 and first
	Alone  bool           `toml:"alone,omitempty,omitzero"`  // a quorum may raise the level without waiting for all members
}

func (s *Scenario) hasLevels() bool { return s.Levels.Period > 0 }

func (s *Scenario) newestLevel() uint32 { return max(s.Levels.Newest, s.Levels.First, 1) }

// statementRepeat is shorter than in production, because most runs last only a few seconds.
const statementRepeat = floor / 2

// statements returns what the replica says about levels and periods. A Byzantine one ticks as often as it can.
func (h *host) statements() node.Statements {
	if !h.w.sc.hasLevels() {
		return node.Statements{Repeat: statementRepeat, Period: worldMost}
	}
	s := node.Statements{Newest: h.w.sc.newestLevel(), Repeat: statementRepeat, Period: h.w.sc.Levels.Period}
	if h.faulty {
		s.Period = 0
	}
	return s
}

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

// chooseForm has every other operation signed by its digest, however short it is (spec X12). Replicas drop such a request
// until its level has begun, and the client sends it again (spec F5). Only the first client waits for the level, so that
// blocks of level 0 have operations too.
func (c *simClient) chooseForm(r *message.Request) {
	waits := !c.w.sc.hasLevels() || c.id == 0 && c.w.oracle.sessions.level < message.DigestLevel
	r.ByDigest = r.ByDigest || r.Count() > 0 && r.Number%2 == 1 && !waits
}

// awaitsLevel reports whether the next level has yet to begin although a quorum of correct voters runs (F3).
func (w *World) awaitsLevel() bool {
	if !w.sc.hasLevels() || w.oracle.sessions.level >= w.sc.newestLevel() {
		return false
	}
	e := w.oracle.epochs[w.operator.epochs.Epoch()]
	return e.powerIf(func(r int) bool { return w.hosts[r].available() }) >= e.quorum()
}

// drawLevels lets most clusters begin at the newest feature level, as a new one does. Of the others, most rise during
// the run, and some have a release that supports few levels or none.
func (g *gen) drawLevels() {
	newest := message.NewestLevel()
	l := Levels{Period: clock.Duration(100+g.draw("period", 900)) * clock.Millisecond, First: newest, Newest: newest}
	if g.has["rise"] {
		l.First = oneOf(g.src, "first", 0, uint32(g.draw("level", uint64(newest))))
	}
	g.s.Levels = l
}

// supportLevel makes sure that the replicas support a feature level. If the cluster begins below it, no single member
// can hold it back.
func (g *gen) supportLevel(level uint32) {
	l := &g.s.Levels
	l.Period = cmp.Or(l.Period, clock.Second)
	l.Newest = max(l.Newest, level)
	l.Alone = l.Alone || l.First < level
}
