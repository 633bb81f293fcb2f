package story_test

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Text folds the routine steps of a long run and accounts for each of them. FullText folds nothing. Neither suggests
// shrinking a scenario that does not fail.
func TestLongTimeline(t *testing.T) {
	s, short := told(t, sim.Scenario{Decisions: 30, Interval: 2, Byzantine: []sim.Liar{{Behaviour: "slow-drip"}}})
	require.Nil(t, s.Broken())
	var b bytes.Buffer
	require.NoError(t, s.FullText(&b))
	full := b.String()
	require.NotContains(t, full, "routine steps")
	require.Contains(t, full, "\n    1. ")
	require.Less(t, len(short), len(full)/2)
	require.NotContains(t, strings.ToLower(short+full), "shrink")

	numbered := regexp.MustCompile(`(?m)^ {0,4}\d+\. `)
	steps := len(numbered.FindAllString(short, -1))
	for _, m := range regexp.MustCompile(`(\d+) routine steps`).FindAllStringSubmatch(short, -1) {
		n, err := strconv.Atoi(m[1])
		require.NoError(t, err)
		steps += n
	}
	require.Len(t, numbered.FindAllString(full, -1), steps)
}

// Faults, Byzantine messages, evidence and a view change at the very start of a long run remain visible in the text, in
// the page's list of steps, and in its diagram.
func TestEarlyKeyEventsAreKept(t *testing.T) {
	longtest.Slow(t)
	sc := fork()
	sc.Decisions, sc.Burst = 150, true
	s, text := told(t, sc)
	require.Nil(t, s.Broken())
	var b bytes.Buffer
	require.NoError(t, s.HTML(&b))
	page := b.String()
	require.Contains(t, page, "it shows only faults, view changes and Byzantine messages.", "the run is long enough")

	_, list, _ := strings.Cut(page, `<section class="steps">`)
	unfolded := regexp.MustCompile(`(?s)<details>.*?</details>`).ReplaceAllString(list, "")
	require.Less(t, len(unfolded), len(list)/4)
	text = strings.Join(strings.Fields(text), " ")
	for _, want := range []string{
		"is paused for 4 ms", "crashes", "restarts", "Byzantine: already proposed 1a", "has evidence against replica 0",
		"starts a view change to view 1", "NEW-VIEW 1", "enters view 1", "View 1, primary replica 1",
	} {
		require.Contains(t, text, want)
		require.Contains(t, unfolded, want)
	}
	for _, want := range []string{`class="mark crash"`, `class="mark evidence"`, `class="band down"`, ` lie"`, `msg k-change m-NEW-VIEW`} {
		require.Contains(t, page, want)
	}
}

// The steps just before a violation are not folded, even though they are routine.
func TestStepsBeforeAViolationAreKept(t *testing.T) {
	sc := sim.Scenario{Decisions: 60, Interval: 40, Burst: true}
	_, text := told(t, sc, sim.WithInvariant(never{sim.EventStable, 2}))
	_, tail, ok := strings.Cut(text, " routine steps (1 to ")
	require.True(t, ok)
	require.Len(t, regexp.MustCompile(`(?m)^ {0,4}\d+\. `).FindAllString(tail, -1), 100)
	require.Contains(t, tail, "VIOLATION of never")
	require.Contains(t, text, "Shrink the scenario")
}

// A long timeline omits retransmissions, but a client's later requests and their replies are not retransmissions.
func TestNewRequestsAreNotRetransmissions(t *testing.T) {
	s, _ := told(t, sim.Scenario{Decisions: 12, Clients: 1, Ahead: 1})
	var b bytes.Buffer
	require.NoError(t, s.FullText(&b))
	text := strings.Join(strings.Fields(b.String()), " ")
	require.Contains(t, text, "sends REQUESTS operation 9 of session 1 -> 0")
	require.Regexp(t, `REPLY \w+ from block 10`, text)
}

func TestOnlyFaultyClocksAreListed(t *testing.T) {
	ms := clock.Millisecond
	_, text := told(t, sim.Scenario{Decisions: 2, Clocks: []sim.Clock{
		{Replica: 0},
		{Replica: 1, Skew: -500},
		{Replica: 2, Grain: ms, Late: 2 * ms},
		{Replica: 3, Wall: []sim.Step{{At: ms, By: -clock.Second}}},
	}})
	require.NotContains(t, text, "clock of replica 0")
	require.Contains(t, text, "the clock of replica 1 runs 500 ppm slow\n")
	require.Contains(t, text, "the clock of replica 2 has a resolution of 1 ms, fires timers up to 2 ms late\n")
	require.Contains(t, text, "the clock of replica 3 moves its wall time back by 1 s at 1 ms (step ")
}
