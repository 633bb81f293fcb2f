package statetest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/table"
)

// CheckCluster runs the rules in simulated clusters with Byzantine replicas, crashes and network faults, as
// adversary.Check does. It draws each operation from Test.Workload, with the state of a correct replica after the
// operations that are still in flight. It calls Test.Invariant on the states of correct replicas, and fails if a forgery
// succeeds or if no operation does. It logs what the runs have reached, and the share of refusals. From edition 1 on,
// clients also repeat envelopes, and must be told their first outcomes.
//
// Operations of several clients can overtake each other, so it ignores Draw.MustFail and Draw.Expect. It also ignores
// Draw.From, and all fields of test except Workload, Invariant, InitialData and Level3.
//
// It does not vary the host, enlarge the state, call the hooks, or replay operations in a format of your own. By default
// it makes 10 runs of at least 100 blocks.
//
// The functions of test are called concurrently. The options may be those of package adversary that size the
// runs, such as Worlds and Replicas.
func CheckCluster(t testing.TB, rules state.Config, test Test, options ...adversary.Option) {
	t.Helper()
	if storeprobe.InChild() { // the process is on its way to a later call of adversary.Check
		return
	}
	validate(t, rules, test.InitialData)
	if test.Workload == nil {
		t.Fatal("statetest: Test.Workload must be set")
	}
	c := &clusterCheck{Test: test, rules: rules}
	var reached string
	options = append([]adversary.Option{
		adversary.ForDir(rules.Open), adversary.InitialData(test.InitialData), adversary.Workload(c.draw),
		adversary.Worlds(10), adversary.Decisions(100), adversary.OnPass(func(summary string) { reached += summary + "\n" }),
		adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{c} }),
	}, options...)
	if test.Level3 {
		options = append(options, adversary.Level3())
	}
	if f := adversary.Search(options...); f != nil {
		t.Logf("To repeat only this run, set TWOTHIRDS_SEED=%d.", f.Seed)
		adversary.Run(t, f.Shrink().Scenario, options...)
		t.Fatalf("%v\nA second run of that scenario has passed, so the rules or the workload are not deterministic. Check finds the cause.", f.Failure)
	}
	work := c.results.Summary(true)
	if warning := work.Warning(); warning != "" {
		t.Fatalf("%s\n%v", warning, work)
	}
	if c.repeats > 0 {
		reached += fmt.Sprintf("%d envelopes were told an earlier outcome.\n", c.repeats)
	}
	if c.asides > 0 {
		reached += fmt.Sprintf("At least %d deadlines were set aside.\n", c.asides)
	}
	t.Logf("%d runs passed, with %d further operations that were damaged or forged, or that stood in while the time was behind.\n%s%v\nnot tested: Queries, Transition, MustFail, Expect and From, which Check uses\n"+
		"not tested: panics in Config.AdmitClient, AdmitWatcher, Expect and Metrics, which Check finds",
		c.passed, c.hostile, reached, work)
}

// clusterCheck is one call of CheckCluster. It is also the sim.Invariant of all its runs.
type clusterCheck struct {
	Test

	rules state.Config
	runs  sync.Map // the *clusterRun of each *sim.World

	mu              sync.Mutex
	results         refusals.Counter
	passed, hostile int
	repeats         int // replies that tell an earlier success or refusal
	asides          int
}

// clusterRun is the workload of one simulated cluster.
type clusterRun struct {
	ahead     *replica         // a copy of a correct replica that has also executed the operations in flight
	copiedAt  message.Seq      // the block of that replica
	agenda    *readings.Agenda // of that replica, or nil
	drawn     []*input
	envelopes [][]byte        // the intact ones among them
	repeated  map[string]bool // by drawRepeat
	aside     map[string]bool // the deadlines that were seen to be set aside
	violation error
}

// clusterSource is the Source that a simulated client passes to its workload.
type clusterSource interface {
	World() *sim.World
	Clock() time.Time
}

// hostileSteps gives one operation in ten bad input or a wrong signature.
var hostileSteps = append(slices.Repeat([]kind{plain}, 18), damaged, forged)

func (c *clusterCheck) run(w *sim.World) *clusterRun {
	run, ok := c.runs.Load(w)
	if !ok {
		run = &clusterRun{repeated: make(map[string]bool), aside: make(map[string]bool)}
		c.runs.Store(w, run)
	}
	return run.(*clusterRun)
}

func (c *clusterCheck) draw(src adversary.Source) []byte {
	cluster := src.(clusterSource)
	run := c.run(cluster.World())
	c.follow(run, cluster.World())
	if run.ahead == nil || run.agenda != nil && run.agenda.Behind(readings.Nanos(cluster.Clock())) {
		return nil // real members would hold the operation back, but the simulator has no such rule
	}
	if envelope := run.drawRepeat(src); envelope != nil {
		run.repeated[string(envelope)] = true
		return envelope
	}
	run.ahead.clock = cluster.Clock()
	in := run.ahead.draw(step{kind: choose(src, hostileSteps), seed: src.Draw("", math.MaxUint64)}, c.Workload)
	if in.intact() && run.ahead.isEnvelope(in.data) {
		run.envelopes = append(run.envelopes, in.data)
	}
	if in.data != nil {
		run.drawn = append(run.drawn, in)
		run.predict(in)
	}
	return in.data
}

// follow copies the state of the correct replica that is furthest ahead, if that has advanced, and checks it.
func (c *clusterCheck) follow(run *clusterRun, w *sim.World) {
	var newest storeprobe.Store
	for process := range w.Processes() {
		if !w.Correct(process) || !w.Up(process) {
			continue
		}
		if app, seq := w.App(process); seq > run.copiedAt {
			newest, run.copiedAt = storeprobe.Of(app), seq
		}
	}
	if newest == nil {
		return
	}
	r := newReplica(c.rules, c.genesis(), math.MaxInt)
	for key, value := range newest.Entries() {
		_, err := r.Database().Put(key, value)
		must(err)
	}
	r.Database().Keep()
	r.seq, run.ahead = run.copiedAt, r
	r.Database().Load(r.image(), r.seq)
	run.agenda = r.Agenda()
	r.Read(func(v *state.View) {
		r.version = v.Version()
		run.checkAside(v)
		if c.Invariant != nil && run.violation == nil {
			if err := c.Invariant(v); err != nil {
				run.violation = fmt.Errorf("after block %d: %w\n%s", r.seq, err, run.lastOperations())
			}
		}
	})
	done := make(map[string]int)
	for _, op := range w.History() {
		if op.Done {
			done[string(op.Input)]++
		}
	}
	for _, in := range run.drawn {
		done[string(in.data)]--
		if done[string(in.data)] < 0 {
			run.predict(in)
		}
	}
}

// checkAside is like replica.noteAside for a state, which has only the texts of the reasons. It accepts any index that is
// not ready.
func (run *clusterRun) checkAside(v *state.View) {
	for name, reason := range v.SetAside("") {
		run.aside[name] = true
		expected := reason == state.ErrSetAside.Error() || reason == state.ErrPanic.Error() || strings.Contains(reason, table.ErrNotReady.Error())
		if !expected && run.ahead.isNewest(v.Version()) && run.violation == nil {
			run.violation = fmt.Errorf("the deadline %q is set aside: %s\n%s%s", name, reason, storeprobe.Paragraph("", asideAdvice(reason)), run.lastOperations())
		}
	}
}

// lastOperations returns the part of a report that lists them.
func (run *clusterRun) lastOperations() string {
	text := "\nthe last operations that were sent, which may have been executed in another order, or not yet\n"
	for _, in := range run.drawn[max(len(run.drawn)-callsShown, 0):] {
		text += indent + abbreviate(in.String()) + "\n"
	}
	return text
}

// predict executes an operation that is in flight.
func (run *clusterRun) predict(in *input) {
	if run.ahead == nil {
		return
	}
	defer func() {
		if recover() != nil { // the cluster reports it, if the operation panics there too
			run.ahead = nil
		}
	}()
	run.ahead.open = false
	run.ahead.apply(in.client, in.data, "")
}

// Name implements sim.Invariant.
func (*clusterCheck) Name() string { return "Test.Invariant" }

// OnEvent implements sim.Invariant.
func (c *clusterCheck) OnEvent(w *sim.World, _ sim.Event) error { return c.run(w).violation }

// AtEnd implements sim.Invariant.
func (c *clusterCheck) AtEnd(w *sim.World) error {
	run := c.run(w)
	c.runs.Delete(w)
	c.follow(run, w)
	inputs := make(map[string]*input)
	for _, in := range run.drawn {
		inputs[string(in.data)] = in
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.passed++
	c.asides += len(run.aside)
	for _, op := range w.History() {
		outcome, _ := signed.DecodeOutcome(op.Input, op.Output) // checkRepeats reports an error
		switch in := inputs[string(op.Input)]; {
		case !op.Done || len(op.Output) == 0:
		case outcome.Block > 0:
			c.repeats++
		case outcome.Status == signed.TooOld && run.repeated[string(op.Input)], in == nil:
			c.hostile++
		case in.forged && op.Output[0] == result.Succeeded:
			return errors.New("Apply accepts an operation with a wrong signature: " + abbreviate(in.String()))
		case in.intact():
			c.results.Add(op.Output)
		default:
			c.hostile++
		}
	}
	return cmp.Or(run.violation, run.checkRepeats(w.History()))
}
