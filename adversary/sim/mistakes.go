package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file simulates application bugs that are fixed while the cluster runs (spec C6).

// Mistake is a bug in the application of some replicas. From the given block on, these replicas compute the same wrong
// results and states, until the application is fixed. A Crash with Mend set deploys the fix, and any replica that still
// needs it gets it after Heal.
//
// If the remaining correct replicas form a quorum, the affected replicas halt, and only they get the fix. Otherwise all
// replicas get the fix and restart with a higher recovery generation (core.Config.Again).
type Mistake struct {
	Replicas []int `toml:"replicas"`
	Block    int   `toml:"block"` // first block that is executed incorrectly
}

// appFix tracks the fix of a Mistake at one replica.
type appFix struct {
	due   bool   // its application still needs the fix
	again uint64 // the recovery generation, core.Config.Again
	done  uint64 // the generation in which the log was last executed; survives a crash
}

// again returns the recovery generation of fixed replicas.
func (s *Scenario) again() uint64 {
	wrong := slices.Concat(s.Faulty(), s.Gone(), s.harmed(losesBlocks))
	for _, m := range s.Mistakes {
		wrong = append(wrong, m.Replicas...)
	}
	if s.overwhelmed(wrong) >= 0 {
		return 1
	}
	return 0
}

// mistakeOf returns the 1-based index of the Mistake in a replica's application, or 0.
func (s *Scenario) mistakeOf(id message.ReplicaID) int {
	return 1 + slices.IndexFunc(s.Mistakes, func(m Mistake) bool { return slices.Contains(m.Replicas, int(id)) })
}

// mistakenAlone reports whether a replica is the only one with a mistake.
func (s *Scenario) mistakenAlone(r int) bool {
	return len(s.Mistakes) == 1 && slices.Equal(s.Mistakes[0].Replicas, []int{r})
}

// awaitsFix reports whether a correct replica has a wrong state, may still get one, or has not reached a stable
// checkpoint in the new recovery generation.
func (w *World) awaitsFix() bool {
	return len(w.sc.Mistakes) > 0 && slices.ContainsFunc(w.hosts, func(h *host) bool {
		return h.available() && (h.mayBeWrong() || w.oracle.references[h.at].again < w.fixedAgain)
	})
}

// mayBeWrong reports whether a Mistake has corrupted the replica's state or may still do so. A replica that catches up
// by state transfer may never execute the affected block.
func (h *host) mayBeWrong() bool {
	i := h.w.sc.mistakeOf(h.id)
	return i > 0 && h.fix.due && (h.app.mistake > 0 || h.app.seq < message.Seq(h.w.sc.Mistakes[i-1].Block))
}

// scheduleFixes determines which replicas need the fix, and schedules it for Heal if all of them do.
func (w *World) scheduleFixes() {
	if len(w.sc.Mistakes) == 0 {
		return
	}
	for _, h := range w.hosts {
		h.fix.due = w.fixedAgain > 0 || w.sc.mistakeOf(h.id) > 0
	}
	if w.fixedAgain > 0 {
		w.after(w.sc.Heal, w.fixRest)
	}
}

// fixRest deploys the fix to the remaining replicas, once a Mistake has taken effect.
func (w *World) fixRest() {
	if !w.mistaken {
		w.after(clock.Second, w.fixRest)
		return
	}
	for _, h := range w.hosts {
		if h.fix.due {
			h.crash(Crash{Mend: true, Down: clock.Duration(1+h.src.Draw("mend", 1000)) * clock.Millisecond})
		}
	}
}

// fixApp deploys the fixed application, which runs from the replica's next start. It does nothing until a Mistake has
// taken effect.
func (h *host) fixApp() {
	if h.fix.due && h.w.mistaken {
		h.fix.due, h.fix.again = false, h.w.fixedAgain
		h.w.Sometimes(applicationMended, true)
	}
}

// stoppedByMistake reports whether a replica has halted because of a Mistake. If so, it fixes and restarts the replica,
// as an operator would after reading the error. A fixed replica must not halt again.
func (h *host) stoppedByMistake(why error) bool {
	var (
		seq              message.Seq
		diverged         *core.DivergedError
		nondeterministic *core.NondeterministicError
	)
	switch {
	case errors.As(why, &diverged):
		seq = diverged.Seq
	case errors.As(why, &nondeterministic) && nondeterministic.Again == h.w.fixedAgain:
		seq = nondeterministic.Seq
	}
	if !h.fix.due || !slices.ContainsFunc(h.w.sc.Mistakes, func(m Mistake) bool { return seq >= message.Seq(m.Block) }) {
		return false
	}
	h.w.Sometimes(mistakeStopped, true)
	h.startAgain(Crash{
		Mend: h.w.healed() || h.src.Draw("mend", 4) > 0, // without the fix it reaches the same state and halts again (spec C2)
		Down: clock.Duration(1+h.src.Draw("mend", 1000)) * clock.Millisecond,
	}, "its state differs from that of other replicas")
	return true
}

// makeMistake corrupts the state if the application has a Mistake that begins at block s.
func (h *host) makeMistake(s message.Seq) {
	if i := h.w.sc.mistakeOf(h.id); i > 0 && h.fix.due && s == message.Seq(h.w.sc.Mistakes[i-1].Block) {
		h.app.mistake = i
		h.w.emit(Event{Kind: EventFault, Replica: h.at, Note: "application bug"})
		h.w.mistakeShows()
	}
}

// mistakeShows schedules the restarts that deploy the fix when the first Mistake takes effect.
func (w *World) mistakeShows() {
	if w.mistaken {
		return
	}
	w.mistaken = true
	for _, c := range w.fixes {
		w.after(c.At, func() {
			if !w.healed() { // after Heal, fixRest does it
				w.hosts[c.Replica].injectCrash(c)
			}
		})
	}
}

// digest returns the application's digest after the last block, corrupted if a Mistake has taken effect.
func (x *executor) digest() message.Digest {
	defer x.host.unblockLater()()
	d := x.app.Digest()
	d[1] ^= byte(x.mistake)
	return d
}

// withMistake corrupts the results of the last block if a Mistake has taken effect.
func (x *executor) withMistake(list [][]byte) [][]byte {
	for i := 0; i < len(list) && x.mistake > 0; i++ {
		list[i] = append([]byte{byte(x.mistake)}, list[i]...)
	}
	return list
}

// withoutMistake returns the application's own result, given the one that a client has accepted. A user's invariant
// must not blame the application for what the simulator has injected.
func (o *oracle) withoutMistake(x *call, operation int, result []byte) []byte {
	if len(result) == 0 || result[0] == 0 || operation >= len(x.effects) {
		return result
	}
	at := x.effects[operation]
	if e := o.first[execution{at.seq, int(result[0])}]; e != nil && at.index < len(e.results) && slices.Equal(e.results[at.index], result) {
		return result[1:]
	}
	return result
}

// confirmed reports whether the replica's state at startup matches its stable checkpoint, or a new recovery generation
// excuses the difference (spec C2, C6). Only a Mistake may cause a mismatch at a correct replica.
func (h *host) confirmed(r *core.Restored) bool {
	s := r.Stable
	if s == nil || s.Seq != h.app.seq || h.faulty {
		return true
	}
	why := exec.Diverged(core.Executed{Seq: s.Seq, State: h.app.digest(), Clients: h.app.Table().Digest()}, s, h.fix.again)
	if why != nil && !h.stoppedByMistake(why) {
		h.w.fail("halt", fmt.Sprintf("replica %d cannot start: %v", h.at, why))
	}
	return why == nil
}

// mistakes adds a bug to one replica or to all. In the second case they all have the same bug, split into two groups,
// or each have a different bug.
func (g *gen) mistakes() {
	if g.s.Keep > 0 && slices.ContainsFunc(g.s.epochs(), func(c Change) bool { return len(c.Voters) == 1 }) {
		return // a sole voter is a quorum for its wrong state; see separateMistakes
	}
	n, block := g.s.Replicas, 1+int(g.draw("block", uint64(3*g.s.Interval)))
	ways := min(n, [...]int{0, 1, 2, n}[g.draw("ways", 4)])
	if ways == 0 && g.f > 0 && g.goal == nil && !g.o.namesReplicaFault() {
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

// separateMistakes gives each replica a different bug in runs with log compaction. If a quorum agreed on a wrong state,
// the blocks behind it would be compacted too. The fixed replicas, whose logs begin at different blocks, would then not
// necessarily reach equal states (spec C6).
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
