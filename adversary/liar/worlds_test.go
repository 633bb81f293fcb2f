package liar_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const ms = clock.Millisecond

// worlds are the scenarios in which tests show the effect of behaviours. lying sets the behaviour of their Byzantine
// replicas.
var worlds = map[string]sim.Scenario{
	// The Byzantine replica leads the first view or none, and there are no other faults.
	"calm":   {Burst: true, Interval: 4, Byzantine: liars(0)},
	"backup": {Burst: true, Interval: 4, Byzantine: liars(2)},
	// Like calm, but no complaint arrives, on which the Byzantine replica's core would hand over (spec T13).
	"unheard": {Burst: true, Interval: 4, Byzantine: liars(0), Rules: []sim.Rule{{Do: sim.Drop, Kinds: []string{"PREFER"}, Always: true}}},
	// The client pauses between operations.
	"idle": {Clients: 1, Ahead: 1, Decisions: 12, Heal: 1500 * ms, Byzantine: liars(2)},
	// The first primary pauses. The Byzantine replica leads the next view, or votes in it.
	"next":  {Heal: 900 * ms, Pauses: []sim.Pause{{Replica: 0, From: 40 * ms, To: 600 * ms}}, Byzantine: liars(1)},
	"voter": {Heal: 900 * ms, Pauses: []sim.Pause{{Replica: 0, From: 40 * ms, To: 600 * ms}}, Byzantine: liars(2)},
	// Two primaries in a row pause.
	"twice": {
		Heal: 2000 * ms, Byzantine: liars(3),
		Pauses: []sim.Pause{{Replica: 0, From: 40 * ms, To: 500 * ms}, {Replica: 1, From: 600 * ms, To: 1500 * ms}},
	},
	// One replica is cut off for a while and must catch up.
	"lag": {
		Heal: 700 * ms, Burst: true, Interval: 4, Byzantine: liars(3),
		Cuts: []sim.Cut{{Side: []int{1}, From: 20 * ms, To: 400 * ms}},
	},
	// The same, but catching up takes many answers, each proven by a CC.
	"behind": {
		Heal: 700 * ms, Burst: true, Interval: 80, Window: 4, Answer: 300, Byzantine: liars(3),
		Cuts: []sim.Cut{{Side: []int{1}, From: 20 * ms, To: 400 * ms}},
	},
	"lossy": {
		Heal: 1500 * ms, Byzantine: liars(1), Pauses: []sim.Pause{{Replica: 0, From: 100 * ms, To: 700 * ms}},
		Links: sim.Links{DelayMin: ms, DelayMax: 20 * ms, LossPercent: 10, SlowPercent: 5},
	},
	"views": {
		Heal: 2000 * ms, Byzantine: liars(2),
		Pauses: []sim.Pause{{Replica: 0, From: 30 * ms, To: 500 * ms}, {Replica: 1, From: 300 * ms, To: 1200 * ms}},
		Links:  sim.Links{DelayMin: ms, DelayMax: 10 * ms, LossPercent: 5},
	},
	// The correct replicas do not get each other's PREPAREs in view 1 (spec N3).
	"cut": {
		Heal: 2000 * ms, Burst: true, Byzantine: liars(3),
		Rules: []sim.Rule{{
			Do: sim.Drop, Kinds: []string{"PREPARE"}, From: []int{0, 1, 2}, To: []int{0, 1, 2}, Begin: 20 * ms, End: 1000 * ms,
		}},
	},
	"crash": {
		Heal: 1000 * ms, SyncMax: 5 * ms, Byzantine: liars(1),
		Crashes: []sim.Crash{
			{Replica: 0, At: 50 * ms, Down: 300 * ms}, {Replica: 2, At: 200 * ms, Down: 100 * ms}, {Replica: 3, At: 500 * ms, Down: 100 * ms},
		},
	},
	// Each replica that leaves the first view crashes.
	"leaving": {
		Heal: 400 * ms, Interval: 60, Byzantine: liars(0),
		Crashes: []sim.Crash{{Replica: 1, Step: 1, Down: 30 * ms}, {Replica: 2, Step: 1, Down: 30 * ms}, {Replica: 3, Step: 1, Down: 30 * ms}},
	},
	"seven": {
		Replicas: 7, Decisions: 15, Heal: 800 * ms, Byzantine: liars(0, 1), Links: sim.Links{DelayMin: ms, DelayMax: 10 * ms, LossPercent: 4},
	},
}

func liars(list ...int) (out []sim.Liar) {
	for _, r := range list {
		out = append(out, sim.Liar{Replica: r})
	}
	return out
}

// lying returns a scenario whose Byzantine replicas have this behaviour. If it is "", all replicas are correct.
func lying(world, behaviour string) sim.Scenario {
	sc, ok := worlds[world]
	if !ok {
		panic("unknown scenario " + world)
	}
	if sc.Decisions == 0 {
		sc.Decisions = 20
	}
	if sc.Interval == 0 {
		sc.Interval = 6
	}
	sc.Until, sc.Limit = 50, 6*clock.Second
	list := sc.Byzantine
	sc.Byzantine = nil
	for _, l := range list {
		l.Behaviour = behaviour
		if behaviour != "" {
			sc.Byzantine = append(sc.Byzantine, l)
		}
	}
	return sc
}

// tally holds counts in addition to a scenario's result.
type tally struct {
	*sim.Result
	corrupt map[int]bool
	stats   core.Stats             // summed over correct replicas
	sent    [message.KindCount]int // by correct replicas
	byLiars [message.KindCount]int // by Byzantine replicas
	refused map[error]int          // Byzantine replicas' messages that the validator of a correct replica refuses
}

// play runs a scenario with a behaviour and counts messages.
func play(t testing.TB, seed uint64, world, behaviour string) *tally {
	t.Helper()
	out := &tally{corrupt: map[int]bool{}, refused: map[error]int{}}
	for _, l := range worlds[world].Byzantine {
		out.corrupt[l.Replica] = true
	}
	opts := []sim.Option{sim.WithInvariant(out), sim.WithTrace(out.event)}
	sc := lying(world, behaviour)
	if behaviour != "" {
		b, err := liar.Parse(behaviour)
		require.NoError(t, err)
		opts = append(opts, sim.WithBehaviours(out.spy(b)))
		for i := range sc.Byzantine {
			sc.Byzantine[i].Behaviour = "spy"
		}
	}
	out.Result = sim.Run(sim.Seed(seed), sc, opts...)
	return out
}

// reasons are the validator's errors that refused counts.
var reasons = []error{
	message.ErrSignature, message.ErrSender, message.ErrEpoch, message.ErrForm, message.ErrCert, message.ErrEvidence, message.ErrBatch,
}

// spy returns b with each message to a member also checked by a correct replica's validator.
func (x *tally) spy(b *liar.Behaviour) liar.Behaviour {
	return liar.Behaviour{Name: "spy", New: func(e *liar.Env) liar.Sender {
		c := *e
		c.Send = func(to message.ReplicaID, m message.Message) {
			if e.Members().Index(to) >= 0 {
				x.byLiars[m.Kind()]++
				_, err := e.Door.Verify(e.Self, m)
				for _, why := range reasons {
					if errors.Is(err, why) {
						x.refused[why]++
					}
				}
			}
			e.Send(to, m)
		}
		return b.New(&c)
	}}
}

func (x *tally) event(e sim.Event) {
	if e.Kind == sim.EventSend && e.Replica < len(worlds) && !x.corrupt[e.Replica] {
		x.sent[e.Msg.Kind()]++
	}
}

// Name implements sim.Invariant.
func (x *tally) Name() string { return "tally" }

// OnEvent implements sim.Invariant.
func (x *tally) OnEvent(*sim.World, sim.Event) error { return nil }

// AtEnd implements sim.Invariant.
func (x *tally) AtEnd(w *sim.World) error {
	for i := range w.Processes() {
		if x.corrupt[i] {
			continue
		}
		s := w.Status(i).Stats
		x.stats.Views += s.Views
		x.stats.Suspects += s.Suspects
		x.stats.Fetches += s.Fetches
		for j := range s.Drops {
			x.stats.Drops[j] += s.Drops[j]
		}
	}
	return nil
}
