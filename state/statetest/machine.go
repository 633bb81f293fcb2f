package statetest

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

const (
	expiriesInCheck = 500 // so many deadlines at one instant count as an endless loop
	stopsMax        = 12  // a pause ends after so many instants with deadlines, which may be periodic

	drawsMax         = 12 // for a step that insists
	rushedOperations = 6  // run between the steps of a migration, each of which takes a block
)

// machine is the application that package solo tests. Its operations are steps, and after a violation it ignores them.
type machine struct {
	*checker

	main   *replica
	shadow *replica // runs the old release beside main, in the versions that both support

	ends      []ending // of each step
	sent      []*submission
	refused   []*submission // authenticated ones that have left no trace, and may succeed later
	rushed    int           // operations that still come before the next readings
	checked   int           // calls in the log of main
	calling   string        // the function of Test that is running, or ""
	violation *violation
	digest    pbft.Digest
	origin    origin // of the current step
}

// ending is how far a step has got.
type ending struct {
	calls int
	state statedb.Image
}

var _ storeprobe.Scripted = (*machine)(nil)

// Execute implements pbft.Application. The result has the results and charges of all calls that the step has caused.
func (m *machine) Execute(b *pbft.Block) [][]byte {
	from := len(m.main.log)
	m.step(decodeStep(b.Ops[0].Data))
	out := []byte(m.Violation())
	for _, c := range m.main.log[from:] {
		out = fmt.Append(append(out, c.result...), c.charge)
	}
	return [][]byte{out}
}

func (m *machine) step(s step) {
	if m.violation == nil {
		m.perform(s)
	}
	if m.main.Database().Err() == nil { // a panic leaves the store without a digest
		m.digest = m.main.store.Digest()
	}
	m.ends = append(m.ends, ending{len(m.main.log), m.main.image()})
}

// Digest implements pbft.Application.
func (m *machine) Digest() pbft.Digest { return m.digest }

// Violation implements storeprobe.Scripted.
func (m *machine) Violation() string {
	if m.violation == nil {
		return ""
	}
	return m.violation.advice + m.violation.site
}

func (m *machine) perform(s step) {
	defer func() {
		if p := recover(); p != nil {
			m.violation = m.explain(p)
		}
	}()
	if m.main.seq == 0 { // this is not in the constructor, because the conditions change after that
		m.startShadow()
		m.act(func(r *replica) { r.begin(m.first().OldestVersion) })
		m.act((*replica).settle)
	}
	m.origin = origin{m.current, len(m.ends), *m.main, m.main.image(), m.rushed, m.shadow != nil}
	switch {
	case s.has(asQuery):
		m.ask(s)
	case s.has(outage):
		m.rushed = 0
		m.act((*replica).missDeadline)
	case s.kind == passTime:
		m.pause(s)
	case s.kind == restart:
		m.act(func(r *replica) {
			r.settle()
			r.note("", "the replica restarts from a snapshot")
			r.restart(r.rules)
		})
	case s.kind == nextVersion:
		m.nextVersion(s)
	case s.kind == replayed:
		m.act((*replica).keepFresh)
		m.replay(s)
	default:
		m.act((*replica).keepFresh)
		m.operate(m.insist(s))
	}
	m.retryRefused()
	m.admitWatchers()
}

// operate draws an operation and executes it.
func (m *machine) operate(s step) {
	in := m.draw(s, m.main, m.digest)
	// The end of a further block would advance a job, and so outdate what the workload expects.
	if s.has(thrice) && !m.main.inJob && m.main.edition() > 0 && m.main.isEnvelope(in.data) {
		m.submitThrice(s, in)
	} else {
		m.submit(s, in)
	}
}

// insist gives a step with that flag a seed whose operation is not refused, if it finds one.
func (m *machine) insist(s step) step {
	src := s.source()
	for draws := 1; s.has(insists) && draws < drawsMax && m.wouldRefuse(m.draw(s, m.main, m.digest)); draws++ {
		s.seed = src.Draw("", math.MaxUint64)
	}
	return s
}

func (m *machine) wouldRefuse(in *input) bool {
	defer func() { _ = recover() }() // the real call reports a panic
	return in.data == nil || !m.main.preview(in).succeeded()
}

// act does the same with each release, and checks the calls that this causes.
func (m *machine) act(do func(*replica)) {
	do(m.main)
	if m.shadow != nil && m.main.failure == nil {
		do(m.shadow)
		m.compareReleases()
	}
	if v := m.main.takeMistake(); v != nil { // first, because it may be why a check fails
		panic(v)
	}
	for ; m.checked < len(m.main.log); m.checked++ {
		c := m.main.log[m.checked]
		if v := m.main.failure; v != nil && v.at == c {
			panic(v)
		}
		m.checkCall(c)
	}
}

// drawing identifies all that a workload may depend on.
type drawing struct {
	step  step
	state pbft.Digest
	clock int64
}

// draw turns a step into an input for a replica with the given digest. Equal states get the same input, so that a
// workload with random signatures does not make the rules seem nondeterministic.
func (m *machine) draw(s step, r *replica, digest pbft.Digest) *input {
	key := drawing{s, digest, r.clock.UnixNano()}
	if in := m.drawn[key]; in != nil {
		return in
	}
	name, workload := "Workload", m.Workload
	if s.has(asQuery) && m.Queries != nil {
		name, workload = "Queries", m.Queries
	}
	m.calling = name
	var in *input
	if s.kind == probed {
		in = m.probe.input(r, workload)
	} else {
		in = r.draw(s, workload)
	}
	m.calling = ""
	m.drawn[key] = in
	return in
}

// draw calls a workload with the replica's state.
func (r *replica) draw(s step, workload func(*Draw, *state.View) []byte) *input {
	in := &input{client: defaultClient()}
	r.Read(func(v *state.View) {
		in.data = bytes.Clone(workload(r.newDraw(s, v, in), v))
	})
	if in.data != nil && (s.kind == altered || s.kind == damaged && !in.damaged) {
		in.original = in.data
		in.data = s.damage(in.data)
	}
	return in
}

func (r *replica) newDraw(s step, v *state.View, out *input) *Draw {
	return &Draw{step: s, choices: sim.Seed(s.seed), view: v, now: r.clock, out: out}
}

func (m *machine) ask(s step) {
	in := m.draw(s, m.main, m.digest)
	if in.data == nil {
		return
	}
	text := "query " + in.String()
	var answered *call
	m.act(func(r *replica) {
		c := r.query(in.client, in.data, text)
		if r == m.main {
			answered = c
			if entries, lastKey := r.Database().TakeScanned(); entries > 0 {
				m.noteScan(in, c, entries, lastKey)
			}
		} else if !c.succeeded() { // a release may add queries without a new version
			c.result = answered.result
		}
	})
	if m.counted == m && in.intact() {
		m.collection.offer(submission{in, s, answered}, m.origin)
	}
	if m.Queries != nil {
		m.expectsAnswers = m.expectsAnswers || in.expected != nil
		m.checkExpectations(in, answered)
	}
}

func (m *machine) pause(s step) {
	src := s.source()
	m.rushed = 0
	m.act((*replica).settle)
	now := m.main.clock
	until := now.Add(choose(src, pauses))
	if s.has(longIdle) {
		until = now.Add(slices.Max(pauses))
	}
	if until.Equal(now) {
		until = storeprobe.ToDeadline(m.main, now)
	}
	if until.Equal(now) || until.After(storeprobe.End) {
		return
	}
	delay := choose(src, []time.Duration{0, 1500 * time.Millisecond})
	busy := src.Draw("", 2) == 0 && !s.has(longIdle)
	m.act(func(r *replica) {
		c := r.note("", "time passes")
		r.idle(until, delay, stopsMax)
		c.text = fmt.Sprintf("%v pass, until %s", r.clock.Sub(now), formatTime(r.clock))
		if busy {
			r.refresh()
		} else {
			c.text += ", in an idle cluster"
		}
	})
}

// startShadow gives main the new release as soon as that supports its version. The old one continues as the shadow.
func (m *machine) startShadow() {
	if m.old == nil || m.shadow != nil {
		return
	}
	version := max(m.main.version, m.old.OldestVersion)
	if version < m.rules.OldestVersion || version > m.old.NewestVersion {
		return
	}
	m.shadow = new(*m.main)
	m.shadow.log = slices.Clone(m.main.log)
	m.shadow.restart(*m.old)
	m.main.released = false
	m.main.restart(m.rules)
}

// oldReleaseStopped reports whether the shadow has met a panic that stops a replica.
func (m *machine) oldReleaseStopped() bool {
	return m.shadow != nil && m.shadow.Database().Err() != nil
}

// compareReleases checks the calls that are not checked yet, and the state after them.
func (m *machine) compareReleases() {
	sides := [2]side{
		{"old release", m.shadow.log, m.shadow.image()},
		{"new release", m.main.log, m.main.image()},
	}
	if v := m.contrast(sides, m.checked); v != nil {
		v.what = fmt.Sprintf("the new release changes %s in version %d, which the old release also runs: %s", v.function(), m.main.version, v.what)
		v.advice = cmp.Or(v.advice, changedRule)
		panic(v)
	}
}
