package replicasim

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var (
	firstFlag     = flag.Uint64("first", 1, "the first seed")
	seedsFlag     = flag.Uint64("seeds", 0, "the number of seeds; 0 runs the default range")
	membersFlag   = flag.Bool("members", false, "TestSeeds generates schedules that change the members")
	shrinkFlag    = flag.Duration("shrink", time.Minute, "the time that shrinking one failure may take")
	limitFlag     = flag.Duration("limit", 5*time.Minute, "the real time that one run may take")
	logsFlag      = flag.Bool("logs", false, "add the replicas' logs to the trace, and print the trace of every run")
	schedulesFlag = flag.String("schedules", defaultSchedules, "the files that TestSchedules runs")
)

const (
	defaultSeeds = 400
	shortSeeds   = 8
	quickSeeds   = 4

	// changeSeeds is the size of the sample of schedules with changes of members.
	changeSeeds = 10

	defaultSchedules = "testdata/*.jsonl"

	// repeats is how often a schedule must pass before shrinking or a regression case regards it as passing.
	repeats = 3
	// shrinksMax bounds the failures that are shrunk, so that a fault that breaks most seeds is reported quickly.
	shrinksMax = 3
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // the live heap is small, and each snapshot allocates a whole chunk
	os.Exit(m.Run())
}

// TestSeeds runs generated schedules.
func TestSeeds(t *testing.T) {
	longtest.Slow(t)
	count := *seedsFlag
	if count == 0 {
		count = defaultSeeds
		if testing.Short() {
			count = shortSeeds
		}
		count = longtest.Pick(quickSeeds, count)
	}
	runSeeds(t, count, &totals{changes: *membersFlag || *disperseFlag, disperse: *disperseFlag})
}

// TestChangesOfMembers runs a sample of the schedules that TestSeeds generates with -members.
func TestChangesOfMembers(t *testing.T) {
	runSeeds(t, longtest.Pick[uint64](1, changeSeeds), &totals{changes: true})
}

func runSeeds(t *testing.T, count uint64, totals *totals) {
	t.Helper()
	t.Cleanup(func() { totals.check(t) })
	for seed := *firstFlag; seed < *firstFlag+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := drawStore(seed, generate(seed, totals.changes))
			if totals.disperse {
				s = drawStore(seed, generateDispersal(seed))
			} else if totals.bursts {
				s = generateBursts(seed)
			} else if *goalsFlag {
				s = generateGoal(seed, *goalFlag)
			} else if seed%stallEvery == 0 && !totals.changes && !*stateFlag && !*historyFlag {
				s = generateGoal(seed, goalStall)
			} else if *historyFlag || seed%historyEvery == 0 && !totals.changes && !*stateFlag {
				s = generateHistory(seed)
			}
			s = addViews(s)
			r := run(t, s)
			failures := totals.add(r)
			if !passed(t, s, r) && *shrinkFlag > 0 && failures <= shrinksMax {
				ctx, cancel := context.WithTimeout(t.Context(), *shrinkFlag)
				defer cancel()
				small := shrink(ctx, s, func(s schedule) bool {
					again := run(t, s)
					if again.check != r.check {
						return false
					}
					r = again
					return true
				})
				t.Logf("after shrinking: %s: %s\nschedule:\n%v\ntrace:\n%s", r.check, r.detail, small, &r.trace)
			}
		})
	}
}

// TestSchedules runs schedules that were written down, most of them because they once failed. Unless long
// campaigns run, each schedule in testdata runs only once.
func TestSchedules(t *testing.T) {
	longtest.Slow(t)
	paths, err := filepath.Glob(*schedulesFlag)
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	quick := !longtest.Enabled() && *schedulesFlag == defaultSchedules
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			s, err := parseSchedule(string(text))
			require.NoError(t, err)
			for range repeats {
				if !passed(t, s, run(t, s)) || testing.Short() || quick {
					break
				}
			}
		})
	}
}

func TestScheduleText(t *testing.T) {
	for seed := range uint64(100) {
		parsed, err := parseSchedule(generate(seed, seed%2 == 0).String())
		require.NoError(t, err)
		require.Equal(t, generate(seed, seed%2 == 0), parsed)
	}
	_, err := parseSchedule(`{"seed":1} {"do":"laod"}`)
	require.ErrorContains(t, err, `unknown kind "laod"`)
}

// passed fails the test if a run has failed.
func passed(t *testing.T, s schedule, r *report) bool {
	t.Helper()
	if r.failed() {
		t.Errorf("%s: %s\nschedule:\n%v\ntrace:\n%s", r.check, r.detail, s, &r.trace)
	} else if *logsFlag {
		t.Logf("schedule:\n%v\ntrace:\n%s", s, &r.trace)
	}
	return !r.failed()
}

// totals counts what the runs have reached.
type totals struct {
	changes, disperse, bursts bool // which schedules are generated

	mu       sync.Mutex
	runs     int
	failures int
	reached  map[string]int // number of runs
}

// add counts a run, and returns the number of failures so far.
func (s *totals) add(r *report) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs++
	if s.reached == nil {
		s.reached = map[string]int{}
	}
	for what := range r.reached {
		s.reached[what]++
	}
	if r.failed() {
		s.failures++
	}
	return s.failures
}

// check fails the test if a range of at least the default size has missed an action or a milestone.
func (s *totals) check(t *testing.T) {
	t.Helper()
	all := slices.Clone(milestones)
	for _, k := range kinds {
		if k.needs != nil && k.needs(&config{Goal: "any"}) && !*goalsFlag || k.name == "check-pieces" || k.name == "interrupt-scan" && !*stateFlag {
			continue
		}
		if k.needs != nil && k.needs(&config{Bursts: true, Keep: keepAll}) {
			continue
		}
		if s.changes || k.needs == nil || !k.needs(&config{Changes: true, Listed: true}) {
			all = append(all, k.name)
		}
	}
	if s.changes {
		all = append(all, changeMilestones...)
	} else {
		all = append(all, reachNeededInstall, reachDecideInDownload)
		all = append(all, historyMilestones...)
	}
	if *stateFlag {
		all = append(all, reachCrashInScan, reachLoadedScan, reachOldRepeat, reachPostponedRepeat)
	}
	if s.disperse {
		all = append(all, pieceMilestones...)
	}
	if s.bursts {
		all = slices.Concat(pathMilestones, burstMilestones)
	}
	table := fmt.Sprintf("%d schedules, of which %d failed, reached:", s.runs, s.failures)
	for _, what := range all {
		table += fmt.Sprintf("\n%6d %s", s.reached[what], what)
		if s.runs >= defaultSeeds && !*goalsFlag && !*stateFlag && !*historyFlag && (!s.disperse || slices.Contains(pieceMilestones, what)) {
			assert.Positive(t, s.reached[what], "no schedule has reached %s", what)
		}
	}
	t.Log(table)
}
