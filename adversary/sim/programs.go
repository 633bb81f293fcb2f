package sim

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// WithPrograms is like [WithApp], but provides several releases of one application, which may support different
// versions (pbft.Versioned). Each replica starts with the first release. A Crash with Swap set restarts it with the
// next one, wrapping around after the last.
func WithPrograms(begin ...func(replica int) pbft.Application) Option {
	return func(w *World) {
		p := &programs{begin: begin, at: map[message.ReplicaID]int{}}
		w.programs, w.openDir = p, nil
		w.newApp = func(replica int) pbft.Application { return p.begin[p.at[message.ReplicaID(replica)]](replica) }
	}
}

// programs records which program, that is, which release of the application, each replica runs.
type programs struct {
	begin   []func(replica int) pbft.Application
	at      map[message.ReplicaID]int // index in begin
	builtIn bool                      // they are chainPrograms
	alone   bool                      // a quorum may move to a new version without waiting for all members
}

// offerState is what a replica remembers for version negotiation (spec X8).
type offerState struct {
	highest uint64      // see exec.Executor.Offered
	early   bool        // it has made an offer before it was a member, and makes no other
	until   message.Seq // the replica makes no new offer up to this block, because its last one may still be executed

	oldest        uint32 // see dropVersion0
	triedDropping bool
}

// versions returns the versions that the application supports. A simulated cluster begins at version 0, and without
// WithPrograms there is no earlier release that could run it until then.
func (x *executor) versions() (oldest, newest uint32) {
	p := session.ProgramOf(x.app)
	if x.host.w.programs == nil && p.Oldest <= p.Newest {
		p.Oldest = 0
	}
	if v := x.host.versions.oldest; v <= p.Newest {
		p.Oldest = max(p.Oldest, v)
	}
	return p.Oldest, p.Newest
}

// negotiates reports whether the replica offers versions. With only one release of the application, a scenario that
// limits the number of sessions has none to spare for that.
func (h *host) negotiates() bool {
	return h.w.programs != nil || h.app.Program().Newest > 0 && h.w.sc.Sessions == 0
}

// swap selects the next program for a replica's next start.
func (p *programs) swap(id message.ReplicaID) {
	if p != nil {
		p.at[id] = (p.at[id] + 1) % len(p.begin)
	}
}

// dropVersion0 gives a starting replica the newest release without version 0, if the manual allows that by now (spec C5). Each replica
// tries that once, and takes version 0 back if its disk needs it.
func (h *host) dropVersion0() {
	w, v := h.w, &h.versions
	if !w.sc.DropVersions || w.programs == nil || !w.programs.builtIn || v.triedDropping {
		return
	}
	if !slices.ContainsFunc(w.hosts, (*host).hasLaterSnapshot) || slices.ContainsFunc(w.hosts, (*host).needsVersion0) {
		return
	}
	w.programs.at[h.id] = len(chainPrograms) - 1
	v.triedDropping, v.oldest = true, 1
}

// hasLaterSnapshot reports whether a correct member has a certified snapshot of a version above 0.
func (h *host) hasLaterSnapshot() bool {
	return h.available() && slices.ContainsFunc(h.states.files, func(k *stateFile) bool { return k.cert != nil && k.Version > 0 && !k.aside })
}

// needsVersion0 reports whether a correct member has a state, which it could not rebuild without version 0.
func (h *host) needsVersion0() bool { return h.available() && h.app.seq > 0 && !h.hasLaterSnapshot() }

// wrongProgram reports that a program does not support the version of a block or snapshot. It is raised as a panic,
// which makes the replica restart with another program.
type wrongProgram struct{ *session.VersionError }

// restoreExecutor brings a new application instance to the state on disk. If the program does not support that state or
// computes a wrong one, restoreExecutor schedules a restart with another program and returns false.
func (h *host) restoreExecutor(r *core.Restored) bool {
	returned := false
	defer func() {
		if returned {
			return
		}
		switch p := recover().(type) {
		case nil: // the application called runtime.Goexit, which World.run also detects
		case wrongProgram:
			h.startProgramFor(p)
		default:
			panic(p)
		}
	}()
	sound := h.followPlan(r)
	returned = true
	return sound
}

// startProgramFor restarts a replica with a program that supports the version in the error, as an operator would after
// reading it.
func (h *host) startProgramFor(e wrongProgram) {
	p := cmp.Or(h.w.programs, new(programs))
	h.versions.oldest = 0
	for i, begin := range p.begin {
		app := begin(int(h.id))
		r := session.ProgramOf(app)
		h.w.closeApp(app)
		if r.Oldest <= e.Version && e.Version <= r.Newest {
			h.w.Sometimes(programReplaced, true)
			p.at[h.id] = i
			h.startAgain(Crash{Down: clock.Duration(1+h.src.Draw("replace", 100)) * clock.Millisecond}, "its application lacks the version that it needs")
			return
		}
	}
	h.w.fail("app", fmt.Sprintf("%v: no release of the application supports this version", e))
}

// offerVersion announces the versions that the replica's program supports, unless the others already know them. A
// Byzantine replica announces random versions.
func (h *host) offerVersion() {
	if h.core == nil || !h.negotiates() || h.versions.early || h.app.seq < h.versions.until {
		return
	}
	o, t, key := h.app.Offer(), h.app.Table(), h.signer.Public()
	if h.liar != nil {
		o = session.Offer{Newest: uint32(h.src.Draw("offer", 4)), Alone: h.src.Draw("alone", 2) == 1}
	}
	if !h.app.MustOffer() && (h.liar == nil || t.Offer(key) == o) {
		if newest := h.app.Program().Newest; !h.faulty && newest > t.Version() && t.Offer(key).Newest != newest {
			h.w.fail("X8", fmt.Sprintf("replica %d supports application version %d, but does not announce it", h.at, newest))
		}
		return
	}
	h.versions.until = h.app.seq + offerAgain
	h.w.offers++
	r := message.Request{Type: message.RequestOpen, Client: key, Number: math.MaxUint32<<8 + h.w.offers, Awaited: t.Awaited(o)}
	if err := h.signOwn(&r); err != nil {
		panic(err)
	}
	h.submit(&message.Requests{List: []message.Request{r}})
}

// offerAgain is the number of blocks after which a replica repeats an offer that was not executed.
const offerAgain = 8

// versionModel is an independent model of the version under which each block is executed (spec X8).
type versionModel struct {
	versions []uint32                     // version of each block, starting with block 1
	offers   map[message.SessionID]uint64 // offer in each session opening
}

// onVersion compares the version under which a replica executed its last block with the model.
func (o *oracle) onVersion(h *host) {
	p, e := h.app.Program(), &o.versions
	if !h.negotiates() {
		return
	}
	seq, got := int(h.app.seq), h.app.Table().Version()
	if seq == len(e.versions)+1 {
		e.versions = append(e.versions, o.nextVersion())
	}
	switch {
	case seq > len(e.versions):
	case got != e.versions[seq-1]:
		o.w.fail("X8", fmt.Sprintf("replica %d executes block %d under application version %d, but version %d is due", h.at, seq, got, e.versions[seq-1]))
	case got < p.Oldest || got > p.Newest:
		o.w.fail("X8", fmt.Sprintf("replica %d executes block %d under version %d, but its release supports %v", h.at, seq, got, p))
	}
	o.w.Sometimes(versionRisen, got > 0)
}

// nextVersion returns the version of the next block. The version increases by one if all voters support that, or if a
// quorum asks to proceed without the others.
func (o *oracle) nextVersion() (version uint32) {
	e := &o.versions
	if n := len(e.versions); n > 0 {
		version = e.versions[n-1]
	}
	epoch := o.epochAt(message.Seq(len(e.versions) + 1))
	more, alone := 0, 0
	for _, r := range epoch.Voters {
		for _, x := range o.sessions.list {
			if said := e.offers[x.id]; x.client == o.w.hosts[r].signer.Public() && said/2 > uint64(version) {
				more, alone = more+1, alone+int(said%2)*epoch.powers[r]
			}
		}
	}
	if more == len(epoch.Voters) || alone >= epoch.quorum() {
		version++
	}
	return version
}

// chainPrograms are two releases of the default application. The second computes different results and states under
// each of the versions 1 and 2.
var chainPrograms = []func(int) pbft.Application{newChainApp, func(int) pbft.Application { return &chainApp2{} }}

type chainApp2 struct {
	chainApp
	version uint32
}

// Versions implements pbft.Versioned.
func (a *chainApp2) Versions() (oldest, newest uint32) { return 0, 2 }

// Execute implements pbft.Application.
func (a *chainApp2) Execute(b *pbft.Block) [][]byte {
	if b.Version > a.version {
		a.version, a.state = b.Version, sha256.Sum256(a.state[:])
	}
	out := a.chainApp.Execute(b)
	for i := 0; i < len(out) && a.version > 0; i++ {
		out[i] = append(out[i], byte(a.version))
	}
	return out
}

// Snapshot implements pbft.Snapshotter.
func (a *chainApp2) Snapshot(w io.Writer) error {
	if a.version > 0 {
		_, _ = w.Write([]byte{byte(a.version)})
	}
	return a.chainApp.Snapshot(w)
}

// Restore implements pbft.Snapshotter.
func (a *chainApp2) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if len(b) > chainBytes {
		a.version, b = uint32(b[0]), b[1:]
	}
	return errors.Join(err, a.chainApp.Restore(bytes.NewReader(b)))
}

// swaps reports whether replicas change programs.
func (s *Scenario) swaps() bool {
	return slices.ContainsFunc(s.Crashes, func(c Crash) bool { return c.Swap })
}

// swaps makes replicas change programs. Some change back, or change again.
func (g *gen) swaps() {
	if g.s.Sessions > 0 {
		g.s.Sessions += g.s.Replicas // members have sessions, too
	}
	g.startAgain(Crash{Swap: true})
	g.s.DropVersions = g.has["keep"] && chance(g.src, "drop-versions", 70)
}

// startAgain restarts all replicas as c specifies, either one by one or all at once, and adds some more restarts at
// random times.
func (g *gen) startAgain(c Crash) {
	if g.draw("at-once", 4) == 0 {
		all := c
		all.Replica, all.At, all.All = g.replica(), g.time(), true
		g.crash(all)
	} else {
		for _, r := range permutation(g.src, g.s.Replicas) {
			one := c
			one.Replica, one.At, one.Orderly = r, g.time(), g.draw("orderly", 2) == 1
			g.crash(one)
		}
	}
	for range g.draw("more", uint64(2*g.s.Replicas)) {
		c.Replica, c.At, c.Effect, c.Step = g.replica(), 0, 0, 0
		switch g.draw("when", 3) {
		case 0:
			c.At = g.time()
		case 1:
			c.Effect = 1 + int(g.draw("effect", 600))
		default:
			c.Step = 1 + int(g.draw("step", 6))
		}
		g.crash(c)
	}
}
