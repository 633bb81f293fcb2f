package sim

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Levels sets the feature level at which a cluster begins, and the period of its session table (spec F1, X11). With the
// zero value, or in a file without this table, the cluster begins at level 3. Otherwise it begins at First, even if that is
// 0. From a lower level it rises to level 3 during the run. A new cluster has level 4, to which none rises.
type Levels struct {
	Period clock.Duration `toml:"period,omitempty,omitzero"` // minimum length of a period of the session table; default 1 s
	First  uint32         `toml:"first,omitempty,omitzero"`  // feature level of the genesis; 0 if this table omits it
}

const defaultPeriod = clock.Second

func (l Levels) withDefaults() Levels {
	if l == (Levels{}) {
		l.First = message.NewestLevel()
	}
	l.Period = cmp.Or(l.Period, defaultPeriod)
	return l
}

// statementRepeat is shorter than in production, because most runs last only a few seconds.
const statementRepeat = floor / 2

// statements returns what the replica says about levels and periods. A Byzantine one ticks as often as it can.
func (h *host) statements() node.Statements {
	s := node.Statements{Newest: message.NewestLevel(), Repeat: statementRepeat, Period: h.w.sc.Levels.Period}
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
	waits := c.id == 0 && c.w.oracle.sessions.level < message.DigestLevel
	r.ByDigest = r.ByDigest || r.Count() > 0 && r.Number%2 == 1 && !waits
}

// awaitsLevel reports whether the next level has yet to begin although a quorum of correct voters runs (F3).
func (w *World) awaitsLevel() bool {
	if w.oracle.sessions.level >= message.NewestLevel() {
		return false
	}
	e := w.oracle.epochs[w.operator.epochs.Epoch()]
	return e.powerIf(func(r int) bool { return w.hosts[r].available() }) >= e.quorum()
}

// Foundings limits the feature levels at which generated clusters begin.
type Foundings int

// The values of Options.Foundings.
const (
	AllClusters   Foundings = iota // any level
	NewClusters                    // only message.FoundingLevel, even in a run with the kind "rise"
	OlderClusters                  // only the lower levels
)

// drawLevels lets the cluster begin at level 3 or 4, unless the run has the kind "rise". Most of those runs begin at level
// 0, and so pass through all levels up to 3.
func (g *gen) drawLevels() {
	l := &g.s.Levels
	l.Period = clock.Duration(100+g.draw("period", 900)) * clock.Millisecond
	l.First = message.NewestLevel()
	if g.has["rise"] {
		l.First = oneOf(g.src, "first", 0, uint32(g.draw("level", uint64(l.First))))
	}
}

// drawFounding makes most of the clusters that would begin at level 3 new ones. The engine treats both levels alike, except
// that only the lower one could be made to rise.
func (g *gen) drawFounding() {
	l := &g.s.Levels
	drawn := g.o.Foundings == AllClusters && l.First == message.NewestLevel() && chance(g.src, "new", 85)
	if drawn || g.o.Foundings == NewClusters {
		l.First = message.FoundingLevel
	}
}

// attackLevel4 has a few Byzantine replicas without a goal also try to raise an older cluster to message.FoundingLevel.
func (g *gen) attackLevel4() {
	s := &g.s
	free := len(s.Byzantine) > 0 && g.goal == nil && len(g.o.Behaviours) == 0
	if free && s.Levels.First < message.FoundingLevel && chance(g.src, "level-4", 12) {
		s.Byzantine[0].Behaviour = "compose(" + s.Byzantine[0].Behaviour + ",level-4)"
	}
}
