package virtual

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	servesNobody = "direct=omit,forwarded=omit,overdue=omit,filler=5"
	servesSlowly = "direct=1200ms,forwarded=1200ms,overdue=950ms,filler=5"
)

// oneRound returns a cluster, and a light load that lasts for a round of its terms.
func oneRound(term time.Duration, parameters string) (Config, benchmarks.Load) {
	cfg := Config{Signed: true, Term: term, Faulty: parameters, Regions: regions.Config{Map: "20ms"}}
	return cfg, benchmarks.Load{Clients: 2, Outstanding: 1, For: 5*term + 3*time.Second}
}

func tryText(t *testing.T, cfg Config, load benchmarks.Load, how fidelity) Finding {
	t.Helper()
	m, err := faulty.Parse(cfg.Faulty, 4)
	require.NoError(t, err)
	f, err := try(t.Context(), cfg, load, m, how)
	require.NoError(t, err)
	return f
}

// A member that serves nobody costs a few timeouts (spec T11), and so does one that is only slow (spec T13). The estimates
// agree with the full run.
func TestFaultyMemberCostsAFewTimeouts(t *testing.T) {
	longtest.Slow(t)
	const term = 10 * time.Second
	cfg, load := oneRound(term, "replicas=1")
	free := tryText(t, cfg, load, complete)

	for parameters, share := range map[string]float64{servesNobody: 0.93, servesSlowly: 0.95} {
		cfg.Faulty = parameters + ",overstay"
		for _, how := range []fidelity{shortened, sampled, complete} {
			f := tryText(t, cfg, load, how)
			f.relativeTo(free)

			require.Equal(t, 1, f.Rounds)
			require.InDelta(t, share, f.Share, 0.05, "%s at fidelity %d", parameters, how)
			require.Greater(t, f.Wait, 2*timeoutFloor)
			require.Less(t, f.Wait, 6*timeoutFloor)
		}
	}
}

func TestHandoversAreNotViewChanges(t *testing.T) {
	longtest.Slow(t)
	for parameters, views := range map[string]uint64{"replicas=2": 0, "replicas=2,overstay": 1} {
		cfg, load := oneRound(4*time.Second, parameters)

		r, err := Run(t.Context(), cfg, load)

		require.NoError(t, err)
		require.Equal(t, views, r.Views, parameters)
		require.Equal(t, 5-views, r.Handovers, parameters)
	}
}

func TestWaitIncludesUnansweredOperations(t *testing.T) {
	cfg, load := oneRound(time.Minute, "replicas=0,client=omit")
	load.For = 3 * timeoutFloor // the primary is replaced soon after that
	load.Payload = 2 << 10      // the client does not complain of such an operation yet (spec T13)
	load.Drain = 1

	r, err := Run(t.Context(), cfg, load)

	require.NoError(t, err)
	require.Less(t, r.Latency.Max, timeoutFloor)
	require.Greater(t, r.Faulty.Wait, 2*timeoutFloor)
}

func TestFloodThatFillsALinkIsSetApart(t *testing.T) {
	for parameters, want := range map[string]bool{"own=5,size=100": false, "own=5,size=8000": true} {
		cfg, load := oneRound(0, parameters)
		cfg.Bandwidth = 125_000

		require.Equal(t, want, tryText(t, cfg, load, complete).saturates, parameters)
	}
}

// Each parameter reverses whether replica 1 sends its successor a certain message, in the two first views.
func TestParametersChangeWhatIsSent(t *testing.T) {
	longtest.Slow(t)
	type match func(message.Message) bool
	kind := func(k message.Kind) match { return func(m message.Message) bool { return m.Kind() == k } }
	status := func(is func(*message.Status) bool) match {
		return func(m message.Message) bool { return m.Kind() == message.KindStatus && is(m.(*message.Status)) }
	}
	sent := func(parameters string) (list []message.Message) {
		cfg, load := oneRound(2*time.Second, parameters)
		cfg.Interval = 8
		load.For = 3 * time.Second
		w, err := newWorld(cfg, &load)
		require.NoError(t, err)
		w.replicas[1].tamper = func(to *replica, p *packet) *packet {
			if to.at == 2 && p.from.member != nil {
				list = append(list, p.msg)
			}
			return p
		}
		_, err = w.measureFaulty(t.Context())
		require.NoError(t, err)
		return list
	}
	correct := sent("replicas=1")

	for parameters, is := range map[string]match{
		"proposals=omit":    kind(message.KindBody),
		"starve=1":          kind(message.KindBody),
		"checkpoints=omit":  kind(message.KindCheckpoint),
		"view-changes=omit": kind(message.KindViewChange),
		"new-views=omit":    kind(message.KindNewView),
		"statuses=omit":     kind(message.KindStatus),
		"suspect":           kind(message.KindSuspect),
		"pulls":             kind(message.KindFetch),
		"complain":          kind(message.KindRequests),
		"invented=5":        kind(message.KindRequests),
		"votes=omit":        func(m message.Message) bool { return m.Kind() == message.KindCommit && m.(*message.Commit).View == 0 },
		"mute":              status(func(s *message.Status) bool { return s.Mute }),
		"behind":            status(func(s *message.Status) bool { return s.Behind }),
		"full-window":       status(func(s *message.Status) bool { return s.Stable > 0 }),
		"no-tip":            status(func(s *message.Status) bool { return s.Tip > 0 }),
		"lagging":           status(func(s *message.Status) bool { return s.Tip < s.Decided }),
		"ahead":             status(func(s *message.Status) bool { return s.Tip < s.Decided }),
	} {
		require.NotEqual(t, slices.ContainsFunc(correct, is), slices.ContainsFunc(sent(parameters), is), parameters)
	}
}

// The search finds a harmful member by itself, and Run repeats the figures that it reports.
func TestSearchFindsARepeatableMember(t *testing.T) {
	longtest.Only(t)
	cfg, load := oneRound(2*time.Second, "")
	s, err := newSearch(t.Context(), cfg, load)
	require.NoError(t, err)
	for len(s.tried) <= founders {
		require.NoError(t, s.explore(t.Context()))
	}

	found, err := s.confirm(t.Context(), complete)

	require.NoError(t, err)
	require.Less(t, found.Slowest[0].Share, 0.8)
	require.Greater(t, found.Longest.Wait, cfg.Term)
	cfg.Faulty = found.Slowest[0].Parameters
	r, err := Run(t.Context(), cfg, load)
	require.NoError(t, err)
	require.Equal(t, found.Slowest[0].FaultyFigures, *r.Faulty)
}
