package story_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/story"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// never is an invariant that breaks at the first event of a kind at a replica, so that there are violations without a
// bug.
type never struct {
	kind    sim.EventKind
	replica int
}

func (never) Name() string { return "never" }

func (n never) OnEvent(_ *sim.World, e sim.Event) error {
	if e.Kind == n.kind && e.Replica == n.replica {
		return errors.New("replica 2 went too far, evidence 1")
	}
	return nil
}

func (never) AtEnd(*sim.World) error { return nil }

// fork is a scenario in which primary 0 equivocates and is replaced.
func fork() sim.Scenario {
	ms := clock.Millisecond
	return sim.Scenario{
		Name: "two chains", About: "a primary with <b>two</b> stories", Seed: 5, Decisions: 3, Clients: 1, Ahead: 1,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "equivocate"}},
		Cuts:      []sim.Cut{{Side: []int{3}, From: 15 * ms, To: 19 * ms}},
		Pauses:    []sim.Pause{{Replica: 1, From: 10 * ms, To: 14 * ms}},
		Crashes:   []sim.Crash{{Replica: 3, At: 16 * ms, Down: 15 * ms}},
		Heal:      100 * ms,
	}
}

func told(t *testing.T, sc sim.Scenario, opts ...sim.Option) (*story.Story, string) {
	t.Helper()
	s := story.New(sc, opts...)
	var b bytes.Buffer
	require.NoError(t, s.Text(&b))
	return s, b.String()
}

func entering(replica int) sim.Option { return sim.WithInvariant(never{sim.EventEnter, replica}) }

func TestText(t *testing.T) {
	s, text := told(t, fork(), entering(2))
	require.NotNil(t, s.Broken())
	equivocate, err := liar.Parse("equivocate")
	require.NoError(t, err)
	words := strings.Join(strings.Fields(text), " ")
	for _, want := range []string{
		"two chains a primary with", `Invariant "never" violated at `, "went too far, evidence 1 (two PREPAREs of one view on two chains)",
		"replica 0 faulty: it is Byzantine", "- equivocate: " + strings.Split(equivocate.About, ";")[0], "replicas 1, 2, 3 correct",
		"4 replicas, of which 1 may be faulty; a quorum is 3", "partition between replica 3 and all others, from 15 ms to 19 ms",
		"View 0, primary replica 0", "sends REQUESTS to open a session -> ", "1b", "(Byzantine: already proposed 1a for this view and sequence number)",
		"(Byzantine: already voted for 1a in this view)", "has evidence against replica 0: two PREPAREs of one view on two chains",
		"VIOLATION of never", "AT THE VIOLATION", "replica 0 !", "The violation occurred at replica 2 (correct).",
		"Replica 0 is faulty: it is Byzantine. It sent Byzantine messages in step", "Replicas with evidence against it: ",
		"is the first that violates an invariant. In it, replica 2 enters view 1", ", replica 2 receives NEW-VIEW",
	} {
		require.Contains(t, words, want)
	}
	for line := range strings.Lines(text) {
		require.LessOrEqual(t, len([]rune(line)), 140, line)
	}
	_, again := told(t, fork(), entering(2))
	require.Equal(t, text, again)
}

// The timeline omits events after the violation and events that did not contribute to it.
func TestTextLeavesOut(t *testing.T) {
	s, text := told(t, sim.Scenario{Decisions: 12, Burst: true}, sim.WithInvariant(never{sim.EventStable, 2}))
	require.NotNil(t, s.Broken())
	require.NotContains(t, text, "STATUS view", "a long timeline omits STATUS")
	require.Contains(t, text, "No replica is Byzantine in this run")

	s, text = told(t, sim.Scenario{Decisions: 2})
	require.Nil(t, s.Broken())
	require.Contains(t, text, "No invariant was violated: ")
	require.Contains(t, text, "AT THE END")

	s, text = told(t, sim.Scenario{
		Window: 9, Disks: []sim.Disk{{Replica: 7}}, Clocks: []sim.Clock{{Replica: -1}}, Cuts: []sim.Cut{{Side: []int{-3, 12}}},
	})
	require.NoError(t, s.HTML(io.Discard))
	require.Equal(t, "scenario", s.Broken().Oracle)
	require.Contains(t, text, `Invariant "scenario" violated at 0`)
}

func TestTwinsAndLiveness(t *testing.T) {
	_, text := told(t, sim.Scenario{Twins: []int{0}, Decisions: 3, Burst: true})
	require.Regexp(t, `replica 0' +faulty: it runs as twins`, text)

	sc := sim.Scenario{Decisions: 2, Limit: clock.Second, Rules: []sim.Rule{{Do: sim.Drop, Kinds: []string{"COMMIT", "BLOCKS"}, Always: true}}}
	s, text := told(t, sc)
	require.Equal(t, "I13", s.Broken().Oracle)
	require.Contains(t, text, "COMMIT, BLOCKS: dropped, even after the network heals")
	require.Regexp(t, `Replica 2 waits for \w+`, text)
}

func TestJSONLines(t *testing.T) {
	s := story.New(fork(), entering(2))
	var b bytes.Buffer
	require.NoError(t, s.JSONLines(&b))
	lines, lies, past := 0, 0, 0
	kinds := map[string]bool{}
	for raw := range strings.Lines(b.String()) {
		var l struct {
			At            *int64
			Kind, Message string
			Replica       *int
			Lie           string
			Past          bool
		}
		require.NoError(t, json.Unmarshal([]byte(raw), &l))
		require.NotNil(t, l.At)
		require.Equal(t, l.Kind == "violation", l.Replica == nil)
		require.Equal(t, l.Kind == "send" || l.Kind == "deliver" || l.Kind == "lost", l.Message != "", raw)
		kinds[l.Kind] = true
		lines++
		if l.Lie != "" {
			lies++
		}
		if l.Past {
			past++
		}
	}
	require.Equal(t, len(s.Events), lines)
	require.Positive(t, lies)
	require.Positive(t, past)
	require.Less(t, past, lines)
	for _, k := range []string{"send", "deliver", "boot", "crash", "pause", "enter", "evidence", "violation"} {
		require.True(t, kinds[k], k)
	}
}

// ShiViz requires that the first line parses all entries, that each host's own clock counts 1, 2, 3, and that no clock
// decreases.
func TestShiViz(t *testing.T) {
	s := story.New(fork(), entering(2))
	var b bytes.Buffer
	require.NoError(t, s.ShiViz(&b))
	head, log, _ := strings.Cut(b.String(), "\n\n")
	re := regexp.MustCompile(strings.ReplaceAll(head, "(?<", "(?P<"))
	entries := re.FindAllStringSubmatch(log, -1)
	require.Equal(t, strings.Count(log, "\n"), 2*len(entries))
	require.Greater(t, len(entries), 20)
	at := map[string]map[string]int{}
	for _, e := range entries {
		host, now := e[re.SubexpIndex("host")], map[string]int{}
		require.NoError(t, json.Unmarshal([]byte(e[re.SubexpIndex("clock")]), &now))
		require.Equal(t, at[host][host]+1, now[host])
		for other, n := range at[host] {
			require.GreaterOrEqual(t, now[other], n)
		}
		at[host] = now
	}
	require.Contains(t, at, "client0")
	require.Positive(t, at["replica2"]["replica0"])
}

// The page needs no other resources, and escapes the text of the scenario.
func TestHTML(t *testing.T) {
	s := story.New(fork(), entering(2))
	var b, again bytes.Buffer
	require.NoError(t, s.HTML(&b))
	require.NoError(t, s.HTML(&again))
	require.Equal(t, b.String(), again.String())
	page := b.String()
	require.NotContains(t, page, "http:")
	require.NotContains(t, page, "https:")
	require.NotContains(t, page, " src=")
	require.NotContains(t, page, "@import")
	require.NotContains(t, page, "ZgotmplZ", "what a template refuses to print")
	require.NotContains(t, page, "<b>two</b>")
	require.Contains(t, page, "&lt;b&gt;two&lt;/b&gt;")
	require.Contains(t, page, "default-src 'none'")
	for _, m := range regexp.MustCompile(`url\(([^)]*)\)`).FindAllStringSubmatch(page, -1) {
		require.True(t, strings.HasPrefix(m[1], "#"), m[0])
	}
	for _, want := range []string{`class="band down"`, `class="band paused"`, `class="cutband"`, ` lie"`, `class="mark evidence"`, `id="violation"`} {
		require.Contains(t, page, want)
	}
}

// Only part of a very long run is drawn, and the page says so.
func TestLargeStory(t *testing.T) {
	longtest.Slow(t)
	s := story.New(sim.Scenario{Decisions: 150, Burst: true, Clients: 3})
	var b bytes.Buffer
	require.NoError(t, s.HTML(&b))
	require.Contains(t, b.String(), "it shows only faults, view changes and Byzantine messages.")
	require.Less(t, b.Len(), 4_000_000)
	require.Equal(t, 3000, strings.Count(b.String(), `class="msg `))
}

func TestWatchesAreDescribed(t *testing.T) {
	_, text := told(t, sim.Scenario{Watch: 8, Decisions: 3, Clients: 1, Byzantine: []sim.Liar{{Replica: 3, Behaviour: "deny-events"}}})
	for _, want := range []string{"after event 0, waiting", "0000000000000001 of block", "has emitted 1 and removed 0", ": refuses"} {
		require.Contains(t, text, want)
	}
}

// A forgery that contradicts no other message is marked too, with the fields that differ.
func TestForgeriesAreMarked(t *testing.T) {
	badSignature := liar.Behaviour{Name: "bad-signature", New: func(e *liar.Env) liar.Sender {
		return func(to message.ReplicaID, m message.Message) {
			if c, ok := m.(*message.Commit); ok {
				forged := *c
				forged.Sig = make([]byte, len(c.Sig))
				m = &forged
			}
			e.Send(to, m)
		}
	}}

	_, text := told(t, sim.Scenario{Decisions: 2, Byzantine: []sim.Liar{{Replica: 3, Behaviour: "bad-signature"}}}, sim.WithBehaviours(badSignature))

	words := strings.Join(strings.Fields(text), " ")
	require.Contains(t, words, "bad-signature: a behaviour that is not built in")
	require.Regexp(t, `COMMIT \d \(view 0\) -> [0-2, ]+ \(Byzantine: differs from the correct message in Sig\)`, words)
	require.NotRegexp(t, `base 0\) -> [0-2, ]+ \(Byzantine`, words)
}

// A violation that more than f faulty replicas have caused is no failure, but the timeline does not deny it.
func TestViolationBeyondF(t *testing.T) {
	sc := sim.Scenario{Beyond: true, Limit: clock.Second, Byzantine: []sim.Liar{{Replica: 0, Behaviour: "silent"}, {Replica: 1, Behaviour: "silent"}}}

	s, text := told(t, sc)

	require.Nil(t, s.Broken())
	require.NotContains(t, text, "No invariant was violated")
	require.Contains(t, text, "as more than f faulty replicas may cause")
	require.Contains(t, text, "VIOLATION of beyond f: I13")
}

// Text from a scenario file stays text wherever the page describes a fault.
func TestFaultsAreEscaped(t *testing.T) {
	const tag = "<script>alert(1)</script>"
	s := story.New(sim.Scenario{
		Name: tag, Byzantine: []sim.Liar{{Behaviour: tag}}, Disks: []sim.Disk{{Fault: tag}}, Links: sim.Links{Spread: tag},
		Rules: []sim.Rule{{Do: tag, Kinds: []string{tag}}},
	})
	var b bytes.Buffer

	require.NoError(t, s.HTML(&b))

	require.NotContains(t, b.String(), "<script>alert")
	require.Contains(t, b.String(), "<li>&lt;script&gt;alert(1)&lt;/script&gt;: a behaviour")
}

// After a restart, the summary leads back to the crash, and not to a message that the previous process received.
func TestViolationAtARestart(t *testing.T) {
	sc := sim.Scenario{Heal: clock.Second, Crashes: []sim.Crash{{Replica: 2, At: 10 * clock.Millisecond, Down: clock.Millisecond}}}

	_, text := told(t, sc, sim.WithInvariant(restarting{never{sim.EventBoot, 2}}))

	require.Contains(t, strings.Join(strings.Fields(text), " "), "In it, replica 2 restarts; decides 1. Before it, at 10 ms, replica 2 crashes.")
}

// restarting is like never, but ignores the beginning of the run.
type restarting struct{ never }

func (r restarting) OnEvent(w *sim.World, e sim.Event) error {
	if e.At == 0 {
		return nil
	}
	return r.never.OnEvent(w, e)
}

// The faults that a run ends too early for are listed as such.
func TestUnreachedFaults(t *testing.T) {
	voters := []int{0, 1, 2, 3}
	sc := sim.Scenario{
		Heal: clock.Second, Crashes: []sim.Crash{{Replica: 1, At: clock.Second}},
		Changes: []sim.Change{{Voters: voters, Rival: true}, {Voters: voters, Rival: true}},
	}

	_, text := told(t, sc, sim.WithInvariant(never{sim.EventDecide, 2}))

	require.Contains(t, text, "crashes at 1 s; the restart follows 0 later (did not take effect)\n")
	require.Contains(t, text, "epoch 1 competes with that of a second operator\n")
	require.Contains(t, text, "epoch 2 competes with that of a second operator (did not take effect)\n")
}
