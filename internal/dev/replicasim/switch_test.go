package replicasim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These tests run written schedules with changes of members, and require that each reaches what it was written for.

var everyone = []int{0, 1, 2, 3}

// directed returns a schedule for four founders that can change their members from the start.
func directed(cfg config, actions ...action) schedule {
	cfg.Seed, cfg.Replicas, cfg.Interval, cfg.Segment = 1, 4, 2, 4<<10
	cfg.Changes, cfg.Level = true, message.ChangeLevel
	return schedule{cfg, actions}
}

// The primary, a backup or all replicas crash before the first write of a switch, then before the second, and so on,
// until the switch has no further write. The change moves power, so the thresholds of the two epochs differ. The
// durable application flushes each block, so it is ahead of the stable checkpoint (spec G7, G8).
func TestCrashAtEachWriteOfTheSwitch(t *testing.T) {
	longtest.Slow(t)
	for _, tc := range []struct {
		app     appKind
		crash   string
		victims []int
	}{
		{appDurable, "power-failure-in-switch", []int{0}},
		{appDurable, "power-failure-in-switch", everyone},
		{appDurable, "kill-in-switch", []int{1}},
		{appVolatile, "power-failure-in-switch", []int{1}},
		{appVolatile, "kill-in-switch", []int{0}},
		{appVolatile, "kill-in-switch", everyone},
	} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			if tc.app != appDurable || len(tc.victims) > 1 {
				longtest.Only(t)
			}
			t.Parallel()
			crashes, ahead := 0, 0
			for writes := 0; writes < crashes+3; writes++ { // group commit makes the number of writes vary a little
				s := directed(config{App: tc.app, Flush: 1},
					action{Do: "load", N: 1},
					action{Do: "set-power", On: []int{2}, N: 5},
					action{Do: tc.crash, On: tc.victims, N: writes},
					action{Do: "await-change"})
				r := run(t, s)
				require.True(t, passed(t, s, r))
				crashes += min(r.reached[reachCrashInSwitch], 1)
				ahead += r.reached[reachDurableAhead]
			}
			t.Logf("%d crashes", crashes)
			require.GreaterOrEqual(t, crashes, 2*len(tc.victims), "each victim writes and syncs the next epoch")
			require.Equal(t, tc.app == appDurable, ahead > 0)
		})
	}
}

func TestDirectedChanges(t *testing.T) {
	longtest.Slow(t)
	compacting := config{App: appSnapshotter, Keep: 1 << 10, Padding: 1000, Scratch: true}
	load, done := action{Do: "load", N: 14}, action{Do: "await-change"}
	double := func(i int) action { return action{Do: "set-power", On: []int{i}, N: 5} }
	for name, tc := range map[string]struct {
		schedule schedule
		reaches  []string
	}{
		"a replica sleeps through three epochs while the logs are compacted": { // spec G9, G11
			directed(compacting, action{Do: "load", N: 1}, action{Do: "stop", On: []int{3}}, load,
				double(0), load, double(1), double(2), done, action{Do: "wait", Ms: 5000}),
			[]string{reachCompaction, reachStateTransfer, "set-power", "set-power", "set-power"},
		},
		"a joiner needs a snapshot of an earlier epoch": { // spec G9
			directed(compacting, load, load, load, load, load, action{Do: "add-observer"}, done, action{Do: "wait", Ms: 5000}),
			[]string{reachOldSnapshot},
		},
		"all voters are replaced while only the old ones have the blocks": { // spec G2
			// New members download a snapshot only if the logs are compacted, which two loads do not always achieve (spec C3, C5).
			directed(compacting, load, load, load, load, load, action{Do: "replace-all", N: 1, Ms: 5000}, done, load),
			[]string{reachStateTransfer, reachNoFounder},
		},
		"a learner is replaced, and the cluster survives another wiped disk": { // spec R4, G2
			directed(config{App: appVolatile}, load, action{Do: "wipe", On: []int{1}}, action{Do: "replace-faulty"}, action{Do: "settle"},
				action{Do: "wipe", On: []int{0}}, action{Do: "replace-faulty"}),
			[]string{reachLearner, reachAmnesicLeaver, reachAmnesicLeaver},
		},
		"the application is fixed while an epoch ends": { // spec C6, G6
			directed(config{App: appDurable, Flush: 1, Wrong: everyone}, action{Do: "tricky"}, action{Do: "fix", On: []int{0, 1}},
				action{Do: "add-voters", N: 1}, action{Do: "wait", Ms: 1000}, action{Do: "fix", On: []int{2}}, done),
			[]string{reachAgain},
		},
		"a new version begins while the members change": { // spec X8, G12
			directed(compacting, load, action{Do: "upgrade", On: []int{1, 2, 3}}, action{Do: "replace", On: []int{0}},
				action{Do: "traffic", N: 10}, done, load),
			[]string{reachNewVersion, reachRemoved},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := run(t, tc.schedule)
			for _, what := range tc.reaches {
				r.reached[what]--
				require.True(t, passed(t, tc.schedule, r))
				require.GreaterOrEqual(t, r.reached[what], 0, "the schedule has not reached %s:\n%s", what, &r.trace)
			}
		})
	}
}
