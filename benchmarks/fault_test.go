package benchmarks_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

func TestFaultFigures(t *testing.T) {
	f := &fake{}
	r := measure(t, f, benchmarks.Load{Clients: 4, Outstanding: 2, Warm: time.Second, For: 9 * time.Second, Fault: "killed-primary"})
	require.NotNil(t, r.Fault)
	require.Equal(t, []int{0}, r.Fault.Replicas)
	require.Empty(t, f.down, "started again")
	require.EqualValues(t, 1, r.Fault.Views)
	require.InEpsilon(t, failover, r.Fault.Gap, 0.01)
	require.InEpsilon(t, 8000, r.Fault.Before, 0.01)
	require.InEpsilon(t, 8000, r.Fault.After, 0.01)
	require.Less(t, r.Fault.Between, 7000.0)
	require.InEpsilon(t, failover, r.Fault.Lost, 0.03)
	require.InDelta(t, failover, r.Fault.Recovery, float64(200*time.Millisecond))
	require.InDelta(t, 0, r.Fault.RecoveryAfterEnd, float64(100*time.Millisecond))
}

func TestFaultsThatTheSystemCannotBear(t *testing.T) {
	for _, fault := range []string{"two-primaries", "turn-again", "replace-member"} {
		_, err := benchmarks.Run(t.Context(), &fake{}, benchmarks.Load{Clients: 1, Outstanding: 1, For: time.Second, Fault: fault})
		require.ErrorIs(t, err, benchmarks.ErrLoad)
	}
}

// failing is a fake system that supports all failures.
type failing struct {
	*fake
	began  time.Time
	events []string
}

func (f *failing) note(what string, i int) error {
	if f.began.IsZero() {
		f.began = time.Now()
	}
	f.events = append(f.events, fmt.Sprint(what, " ", i, " ", time.Since(f.began).Round(time.Millisecond)))
	return nil
}

func (f *failing) Fail(i int, how benchmarks.Failure) error { return f.note(string(how), i) }
func (f *failing) Heal(i int) error                         { return f.note("heal", i) }
func (f *failing) Kill(i int) error                         { return f.note("kill", i) }
func (f *failing) Start(i int) error                        { return f.note("start", i) }
func (f *failing) Forget(i int) error                       { return f.note("forget", i) }
func (f *failing) Replace(i int) error                      { return f.note("replace", i) }
func (f *failing) Restart(i int) error                      { return f.note("restart", i) }
func (f *failing) CanReplace() error                        { return nil }
func (f *failing) Pause(i int) error                        { return f.note("pause", i) }
func (f *failing) Resume(i int) error                       { return f.note("resume", i) }

func (f *failing) AtTip(i int) (bool, error) {
	asked := len(f.events) > 2
	return asked, f.note("tip?", i)
}

func TestSchedules(t *testing.T) {
	want := map[string][]string{
		"silent-backup":        {"pause 3 0s"},
		"f-down":               {"kill 3 0s"},
		"primary-down":         {"kill 0 0s"},
		"outage":               {"isolation 0 0s", "isolation 1 0s", "isolation 2 0s", "isolation 3 0s", "heal 0 1s", "heal 1 1s", "heal 2 1s", "heal 3 1s"},
		"killed-primary":       {"kill 0 0s", "start 0 1s"},
		"stopped-primary":      {"pause 0 0s", "resume 0 1s"},
		"stopped-backup":       {"pause 3 0s", "resume 3 1s"},
		"killed-backup":        {"kill 3 0s", "start 3 1s"},
		"wiped-backup":         {"kill 3 0s", "forget 3 1s", "tip? 3 1.1s", "tip? 3 1.2s"},
		"rolling-restart":      {"restart 0 0s", "restart 1 0s", "restart 2 0s", "restart 3 0s"},
		"replace-member":       {"replace 3 0s"},
		"slow-primary":         {"slow-proposals 0 0s", "heal 0 1s"},
		"equivocating-primary": {"equivocation 0 0s", "heal 0 1s"},
		"censoring-primary":    {"censorship 0 0s", "heal 0 1s"},
		"garbage-votes":        {"garbage-votes 3 0s", "heal 3 1s"},
		"fetch-flood":          {"fetch-flood 3 0s", "heal 3 1s"},
		"client-flood":         {"client-flood 0 0s", "heal 0 1s"},
		"member-flood":         {"member-flood 3 0s", "heal 3 1s"},
		"partition":            {"isolation 0 0s", "heal 0 1s"},
		"one-way-cut":          {"muteness 0 0s", "heal 0 1s"},
		"loss":                 {"loss 0 0s", "loss 1 0s", "loss 2 0s", "loss 3 0s", "heal 0 1s", "heal 1 1s", "heal 2 1s", "heal 3 1s"},
		"five-regions":         {"regions 0 0s", "regions 1 0s", "regions 2 0s", "regions 3 0s", "heal 0 1s", "heal 1 1s", "heal 2 1s", "heal 3 1s"},
		"stalled-disk":         {"stalled-disk 0 0s", "heal 0 1s"},
		"silent-replier":       {"no-replies 3 0s"},
		"slow-replier":         {"late-replies 3 0s"},
		"wrong-replier":        {"false-replies 3 0s"},
		"lying-relays":         {"false-pieces 3 0s"},
		"invalid-pieces":       {"invalid-pieces 0 0s", "heal 0 1s"},
		"clock-step":           {"clock-step 3 0s"},
		"clock-step-primary":   {"clock-step 0 0s"},
	}
	for _, fault := range benchmarks.FaultNames() {
		if fault == "two-primaries" || fault == "turn-again" { // more than this system bears
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			f := &failing{fake: &fake{}}
			_, err := benchmarks.Run(t.Context(), f, benchmarks.Load{Clients: 1, Outstanding: 1, Rate: 100, For: 3 * time.Second, Fault: fault})
			require.NoError(t, err)
			require.Equal(t, want[fault], f.events, fault)
		})
	}
}

func TestBurstAtAChosenTime(t *testing.T) {
	load := benchmarks.Load{Clients: 4, Outstanding: 8, Rate: 500, Warm: time.Second, For: 9 * time.Second}
	load.Fault, load.FaultAt, load.FaultFor = "burst", 2*time.Second, time.Second

	r := measure(t, &fake{}, load)

	require.Equal(t, 3*time.Second, r.Fault.Begin)
	require.Equal(t, 4*time.Second, r.Fault.End)
	require.InEpsilon(t, 500, r.Fault.Before, 0.1)
	require.InEpsilon(t, 5000, r.Fault.Between, 0.1)
	require.InEpsilon(t, 500, r.Fault.After, 0.1)
}

// flawless is a system that cannot make a replica fail.
type flawless struct{ *fake }

func (flawless) Launch(_ context.Context, how benchmarks.Failure) error {
	if how != "" {
		return fmt.Errorf("cannot inject %s", how)
	}
	return nil
}

func TestBurstNeedsNoFailureOfAReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := flawless{&fake{seen: map[uint64]bool{}}}
		load := benchmarks.Load{Clients: 1, Outstanding: 8, Rate: 50, For: 3 * time.Second, Fault: "burst"}

		_, err := benchmarks.Run(t.Context(), system, load)

		require.NoError(t, err)
	})
}

func TestInvalidFaultTimes(t *testing.T) {
	for _, c := range []struct {
		fault      string
		at, length time.Duration
		want       string
	}{
		{"", time.Second, 0, "no fault is named"},
		{"f-down", 0, time.Second, "cannot be set"},
		{"f-down", 9 * time.Second, 0, "does not lie within"},
		{"outage", 7 * time.Second, 0, "does not lie within"},
		{"outage", -time.Second, 0, "does not lie within"},
		{"outage", time.Second, math.MaxInt64, "does not lie within"},
		{"burst", 0, 0, "needs an open loop"},
	} {
		load := benchmarks.Load{Clients: 1, Outstanding: 1, For: 9 * time.Second, Fault: c.fault, FaultAt: c.at, FaultFor: c.length}
		require.ErrorContains(t, load.Validate(), c.want, "%+v", c)
	}
}

// rotating is a failing system of seven replicas. Pausing the primary makes the next running replica the primary.
type rotating struct {
	*failing
	lead, dead int
}

func (r *rotating) Replicas() int  { return 7 }
func (r *rotating) Tolerates() int { return 2 }
func (r *rotating) Primary() int   { return r.lead }

func (r *rotating) Pause(i int) error {
	if r.lead = (r.lead + 1) % 7; r.lead == r.dead {
		r.lead = (r.lead + 1) % 7
	}
	return r.note("pause", i)
}

func TestTurnAgain(t *testing.T) {
	load := benchmarks.Load{Clients: 1, Outstanding: 1, For: 21 * time.Second, Fault: "turn-again"}
	synctest.Test(t, func(t *testing.T) {
		r := &rotating{failing: &failing{fake: &fake{}}, dead: 7}
		res, err := benchmarks.Run(t.Context(), r, load)
		require.NoError(t, err)
		require.Equal(t, []string{
			"pause 0 0s", "pause 1 1s", "resume 1 2s", "pause 2 2s", "resume 2 3s", "pause 3 3s", "resume 3 4s", "pause 4 4s",
			"resume 4 5s", "pause 5 5s", "resume 5 6s", "pause 6 6s", "resume 6 7s",
		}, r.events)
		require.Equal(t, []int{0, 1, 2, 3, 4, 5, 6}, res.Fault.Replicas)
		require.InDelta(t, 7*time.Second, res.Fault.End-res.Fault.Begin, float64(time.Millisecond))
	})
	synctest.Test(t, func(t *testing.T) { // never more than two at one time, whoever leads
		r := &rotating{failing: &failing{fake: &fake{}}, lead: 5}
		_, err := benchmarks.Run(t.Context(), r, load)
		require.NoError(t, err)
		require.Equal(t, []string{
			"pause 5 0s", "pause 6 1s", "resume 6 2s", "pause 1 2s", "resume 1 3s", "pause 2 3s", "resume 2 4s", "pause 3 4s",
			"resume 3 5s", "pause 4 5s", "resume 4 6s",
		}, r.events)
	})
}

// An interrupt also ends the fault, so that the replicas can reach equal states for the check.
func TestInterruptedFaultEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &failing{fake: &fake{}}
		ctx, cancel := context.WithTimeout(t.Context(), 1501*time.Millisecond) // the first operation takes one
		defer cancel()
		r, err := benchmarks.Run(ctx, f, benchmarks.Load{Clients: 1, Outstanding: 1, For: 3 * time.Second, Fault: "partition"})
		require.NoError(t, err)
		require.True(t, r.Interrupted)
		require.Equal(t, []string{"isolation 0 0s", "heal 0 500ms"}, f.events)
	})
}

func TestSystemThatCannotFailSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := benchmarks.Run(t.Context(), &fake{}, benchmarks.Load{Clients: 1, Outstanding: 1, For: time.Second, Fault: "partition"})
		require.ErrorIs(t, err, errors.ErrUnsupported)
		require.ErrorIs(t, err, benchmarks.ErrLoad, "it is refused before the load")
	})
}

// unreliable is a system of seven replicas whose faults may fail or do nothing. Its primary never changes.
type unreliable struct {
	*failing
	refusal, violation error
	effective          bool
}

func (u *unreliable) Replicas() int                               { return 7 }
func (u *unreliable) Tolerates() int                              { return 2 }
func (u *unreliable) Fail(int, benchmarks.Failure) error          { return u.refusal }
func (u *unreliable) Kill(int) error                              { return u.refusal }
func (u *unreliable) Pause(int) error                             { return u.refusal }
func (u *unreliable) Restart(int) error                           { return u.refusal }
func (u *unreliable) Replace(int) error                           { return u.refusal }
func (u *unreliable) TookEffect() (bool, error)                   { return u.effective, nil }
func (u *unreliable) Check(context.Context, uint64, uint64) error { return u.violation }

// run applies a load of three seconds, which is interrupted after limit.
func (u *unreliable) run(t *testing.T, fault string, limit time.Duration) (r *benchmarks.Result, err error) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		u.failing = &failing{fake: &fake{}}
		r, err = benchmarks.Run(ctx, u, benchmarks.Load{Clients: 1, Outstanding: 1, Rate: 10, For: 3 * time.Second, Fault: fault})
	})
	return r, err
}

func TestFaultThatDidNotHappenGivesNoResult(t *testing.T) {
	refusal := errors.New("no such process")
	for _, fault := range benchmarks.FaultNames() {
		r, err := (&unreliable{effective: true}).run(t, fault, time.Second/2)
		require.NoError(t, err, "an interrupted run gives a partial result")
		require.Empty(t, r.Load.Fault, fault)
		require.Nil(t, r.Fault, fault)

		if fault != "burst" { // it needs nothing of the system
			r, err = (&unreliable{refusal: refusal, effective: true}).run(t, fault, time.Hour)
			require.ErrorIs(t, err, refusal, fault)
			require.Nil(t, r, fault)
		}
	}
	for fault, want := range map[string]string{"loss": "had no effect", "lying-relays": "no block was dispersed", "turn-again": "no successor"} {
		r, err := new(unreliable).run(t, fault, time.Hour)
		require.ErrorContains(t, err, want)
		require.Nil(t, r, fault)
	}
}

func TestViolationIsReportedWithoutTheFaultThatDidNotHappen(t *testing.T) {
	for _, refusal := range []error{nil, errors.New("no such process")} {
		r, err := (&unreliable{refusal: refusal, violation: errors.New("forked")}).run(t, "slow-primary", time.Hour)
		require.Error(t, err)

		var all strings.Builder
		r.Text(&all)
		r.GoBench(&all)
		require.NoError(t, r.JSON(&all))
		require.Contains(t, all.String(), "UNSAFE: forked")
		require.NotContains(t, all.String(), "slow-primary")
	}
}
