package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Applications that are wrong, and are mended while the cluster runs (spec C6).

// Mistake is one in the application of some replicas: from a block on their results and states are wrong, and equal
// among them, until the application is mended. Crashes with Mend set do that, and at Heal it is done wherever it was
// not done before.
//
// If all other replicas that do not fail have quorum power, the mistaken ones stop for it, and only they are mended.
// Otherwise all replicas are, and start with a higher core.Config.Again.
type Mistake struct {
	Replicas []int `toml:"replicas"`
	Block    int   `toml:"block"` // the first that is executed wrongly
}

// mending is what a replica has to do with mistakes.
type mending struct {
	due   bool   // its application has to be mended
	again uint64 // core.Config.Again
	done  uint64 // the same when the log was executed last, durable
}

// again returns the core.Config.Again of mended replicas.
func (s *Scenario) again() uint64 {
	wrong := slices.Concat(s.Faulty(), s.Gone(), s.harmed(losesBlocks))
	for _, m := range s.Mistakes {
		wrong = append(wrong, m.Replicas...)
	}
	if len(set(wrong)) > (s.Replicas-1)/3 {
		return 1
	}
	return 0
}

// mistakeOf returns the number of the mistake in a replica's application, from 1 on, or 0.
func (s *Scenario) mistakeOf(id message.ReplicaID) int {
	return 1 + slices.IndexFunc(s.Mistakes, func(m Mistake) bool { return slices.Contains(m.Replicas, int(id)) })
}

// mistakenAlone reports whether a replica is the only one with a mistake.
func (s *Scenario) mistakenAlone(r int) bool {
	return len(s.Mistakes) == 1 && slices.Equal(s.Mistakes[0].Replicas, []int{r})
}

// mending reports whether a correct replica is wrong or may still become so, or has not come to a stable checkpoint
// since all were mended.
func (w *World) mending() bool {
	return len(w.sc.Mistakes) > 0 && slices.ContainsFunc(w.hosts, func(h *host) bool {
		return !h.faulty && !h.lost && (h.mayBeWrong() || w.oracle.references[h.at].again < w.sc.again())
	})
}

// mayBeWrong reports whether the replica's state shows a mistake or may still do so. A replica that has a state from
// others may never execute the block in question.
func (h *host) mayBeWrong() bool {
	i := h.w.sc.mistakeOf(h.id)
	return i > 0 && h.mending.due && (h.app.mistake > 0 || h.app.seq < message.Seq(h.w.sc.Mistakes[i-1].Block))
}

// scheduleMending says whose application is to be mended, and has it mended at Heal.
func (w *World) scheduleMending() {
	if len(w.sc.Mistakes) == 0 {
		return
	}
	for _, h := range w.hosts {
		h.mending.due = w.sc.again() > 0 || w.sc.mistakeOf(h.id) > 0
	}
	if w.sc.again() > 0 {
		w.after(w.sc.Heal, w.mendRest)
	}
}

// mendRest mends the applications that have not been mended yet, once a mistake has shown.
func (w *World) mendRest() {
	if !w.mistaken {
		w.after(clock.Second, w.mendRest)
		return
	}
	for _, h := range w.hosts {
		if h.mending.due {
			h.crash(Crash{Mend: true, Down: clock.Duration(1+h.src.Draw("mend", 1000)) * clock.Millisecond})
		}
	}
}

// mend replaces the replica's application by one without a mistake, which the next start runs. Nobody does that before
// a mistake has shown.
func (h *host) mend() {
	if h.mending.due && h.w.mistaken {
		h.mending.due, h.mending.again = false, h.w.sc.again()
		h.w.Sometimes(applicationMended, true)
	}
}

// stoppedByMistake reports whether a replica has stopped because of a mistake, and has it mended and started again, as
// an operator does who reads the error. Once it is mended nothing may stop it.
func (h *host) stoppedByMistake(why error) bool {
	var (
		seq              message.Seq
		diverged         *core.DivergedError
		nondeterministic *core.NondeterministicError
	)
	switch {
	case errors.As(why, &diverged):
		seq = diverged.Seq
	case errors.As(why, &nondeterministic) && nondeterministic.Again == h.w.sc.again():
		seq = nondeterministic.Seq
	}
	if !h.mending.due || !slices.ContainsFunc(h.w.sc.Mistakes, func(m Mistake) bool { return seq >= message.Seq(m.Block) }) {
		return false
	}
	h.w.Sometimes(mistakeStopped, true)
	h.startAgain(Crash{
		Mend: h.w.healed() || h.src.Draw("mend", 4) > 0, // else it comes to the same state, and stops again (spec C2)
		Down: clock.Duration(1+h.src.Draw("mend", 1000)) * clock.Millisecond,
	})
	return true
}

// makeMistake makes the state wrong if the application has a mistake that first shows in block s.
func (h *host) makeMistake(s message.Seq) {
	if i := h.w.sc.mistakeOf(h.id); i > 0 && h.mending.due && s == message.Seq(h.w.sc.Mistakes[i-1].Block) {
		h.app.mistake = i
		h.w.mistakeShows()
	}
}

// mistakeShows plans the crashes that mend applications, when the first mistake shows.
func (w *World) mistakeShows() {
	if w.mistaken {
		return
	}
	w.mistaken = true
	for _, c := range w.mends {
		w.after(c.At, func() {
			if !w.healed() { // else mendRest does it
				w.hosts[c.Replica].injectCrash(c)
			}
		})
	}
}

// digest returns the application's digest after the last block, wrong if its state shows a mistake.
func (x *executor) digest() message.Digest {
	d := x.app.Digest()
	d[1] ^= byte(x.mistake)
	return d
}

// withMistake returns the results of the last block, wrong if the state shows a mistake.
func (x *executor) withMistake(list [][]byte) [][]byte {
	for i := 0; i < len(list) && x.mistake > 0; i++ {
		list[i] = append([]byte{byte(x.mistake)}, list[i]...)
	}
	return list
}

// mended reports whether the application was mended on all replicas since the log was executed last.
func (m *mending) mended() bool { return m.again > m.done }

// executeDecided executes what the log shows as decided above the stable checkpoint, after the application was mended
// on all replicas. Elsewhere the core releases these blocks later.
func (h *host) executeDecided(r *core.Restored) {
	if !h.mending.mended() || r.Commit == nil || r.Commit.Seq <= h.app.seq {
		return
	}
	at := h.app.point()
	for _, b := range h.disk.blocksUpTo(r.Commit.Point(), at) {
		at = message.Point{Seq: b.Block.Header.Seq, Chain: b.Parent.Extend(b.Block.Header.Digest())}
		d := []core.Decided{{Block: b.Block, Parent: b.Parent, Point: at}}
		if !h.faulty {
			h.w.oracle.onDecided(h, d)
			h.w.oracle.onReleased(h, d)
		}
		if e, _, _ := h.run(&d[0]); e.Seq%message.Seq(h.w.sc.Interval) == 0 {
			r.Passed = append(r.Passed, e)
		}
	}
}

// confirmed reports whether the replica starts with the state of its stable checkpoint, unless the application was
// mended on all replicas since (spec C2, C6). A correct one does, but for its mistakes.
func (h *host) confirmed(r *core.Restored) bool {
	s := r.Stable
	if s == nil || s.Seq != h.app.seq || h.faulty || core.Confirms(&s.CheckpointBody, h.app.digest(), h.app.table.Digest(), h.mending.again) {
		return true
	}
	own := s.CheckpointBody
	own.State, own.Clients = h.app.digest(), h.app.table.Digest()
	if why := (&core.DivergedError{Seq: s.Seq, Own: own, Stable: s.CheckpointBody}); !h.stoppedByMistake(why) {
		h.w.fail("halt", fmt.Sprintf("replica %d does not start: %v", h.at, why))
	}
	return false
}

// mistakes gives one replica a wrong application, or all: alike, in two camps, or each in its own way.
func (g *gen) mistakes() {
	n, block := g.s.Replicas, 1+int(g.draw("block", uint64(3*g.s.Interval)))
	ways := min(n, [...]int{0, 1, 2, n}[g.draw("ways", 4)])
	if ways == 0 && n > 3 {
		g.timed = true
		g.s.Mistakes = []Mistake{{Replicas: g.mayFail[:1:1], Block: block}}
		return
	}
	g.s.Mistakes = make([]Mistake, max(ways, 1))
	for i, r := range permutation(g.src, n) {
		m := &g.s.Mistakes[i%len(g.s.Mistakes)]
		m.Replicas, m.Block = append(m.Replicas, r), block
	}
	g.separateMistakes()
	g.startAgain(Crash{Mend: true})
}

// separateMistakes gives each replica a mistake of its own where logs are cut. If quorum power agreed on a wrong state,
// its blocks would be cut, too, and nothing promises that mended replicas, whose logs begin at different blocks, come
// to equal states (spec C6).
func (g *gen) separateMistakes() {
	if g.s.Keep == 0 {
		return
	}
	shared := g.s.Mistakes
	g.s.Mistakes = nil
	for _, m := range shared {
		for _, r := range m.Replicas {
			g.s.Mistakes = append(g.s.Mistakes, Mistake{Replicas: []int{r}, Block: m.Block})
		}
	}
}
