package readings

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// model has four voters that submit one reading at a time, and deadlines at regular intervals. Voter 0 has the Holder.
type model struct {
	interval time.Duration                             // between deadlines
	ordering time.Duration                             // how long a reading takes
	ahead    func(elapsed time.Duration) time.Duration // the error of voter 0's clock, unless it is nil
	forge    func(m *model) uint64                     // what voter 3 reports at each step, unless it is nil

	down, idle bool // nothing is ordered; voter 0 gets no requests

	members *message.Members
	elapsed time.Duration
	agenda  Agenda
	holder  Holder
	flights [4]flight
	holding bool
	holds   int           // how many have begun
	late    time.Duration // the most by which a request has overtaken a deadline
}

type flight struct {
	Reading

	left time.Duration
}

const modelEpoch = uint64(1000 * time.Hour)

func voter(i int) message.PublicKey { return message.PublicKey{byte(i + 1)} }

func (m *model) start(t *testing.T) {
	var list []message.Member
	for i := range m.flights {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: voter(i), Power: 1})
	}
	var err error
	m.members, err = message.NewMembers(0, list)
	require.NoError(t, err)
	m.agenda.Now = modelEpoch
	m.agenda.Unstarted = None
}

func (m *model) clock(i int) uint64 {
	if i == 0 && m.ahead != nil {
		return modelEpoch + uint64(m.elapsed+m.ahead(m.elapsed))
	}
	return modelEpoch + uint64(m.elapsed)
}

func (m *model) run(d time.Duration) {
	for range d / Every {
		m.elapsed += Every
		if !m.down {
			m.order()
		}
		if !m.idle {
			m.request()
		}
		m.read()
	}
}

func (m *model) order() {
	block := make(map[message.PublicKey]Reading)
	for i := range m.flights {
		f := &m.flights[i]
		f.left -= Every
		if f.left == 0 {
			block[voter(i)] = f.Reading
		}
	}
	if m.forge != nil {
		block[voter(3)] = Reading{Earliest: m.forge(m)}
	}
	a := &m.agenda
	a.Take(m.members, block)
	a.Coming = (a.Now/uint64(m.interval) + 1) * uint64(m.interval)
	a.Deadline = a.Coming
}

func (m *model) request() {
	holding := m.holder.Holds(&m.agenda, voter(0), m.clock(0), clock.At(int64(m.elapsed)))
	switch {
	case !holding:
		m.late = max(m.late, time.Duration(minus(m.clock(1), m.agenda.Coming)))
	case !m.holding:
		m.holds++
	}
	m.holding = holding
}

func (m *model) read() {
	if m.flights[0].left <= 0 {
		m.holder.Observe(&m.agenda, m.clock(0))
	}
	for i := range m.flights {
		now := Reading{Earliest: m.clock(i), Latest: m.clock(i)}
		due := m.agenda.Due(voter(i), m.members, &now) != nil || i == 0 && m.holder.AwaitsReading()
		if due && m.flights[i].left <= 0 {
			m.flights[i] = flight{now, m.ordering}
		}
	}
}

func (m *model) outage() {
	m.down = true
	m.run(time.Minute)
	m.down = false
	m.run(20 * time.Second)
}

var forgeries = map[string]func(*model) uint64{
	"none":        nil,
	"the past":    func(*model) uint64 { return 1 },
	"the future":  func(*model) uint64 { return Latest },
	"small steps": func(m *model) uint64 { return m.agenda.Now + 1 },
	"a deadline":  func(m *model) uint64 { return m.agenda.Coming },
	"alternating": func(m *model) uint64 { return uint64(m.elapsed/(7*time.Second)%2) * Latest },
}

// Whatever one voter reports, slow ordering causes only a few holds, and each outage causes one that lasts (spec X19).
func TestToleranceFollowsOrdering(t *testing.T) {
	longtest.Slow(t)
	for name, forge := range forgeries {
		for _, ordering := range []time.Duration{Every, 1200 * time.Millisecond, 3 * time.Second} {
			for _, interval := range []time.Duration{200 * time.Millisecond, 5 * time.Second} {
				m := &model{interval: interval, ordering: ordering, forge: forge}
				m.start(t)
				m.run(time.Minute)
				require.LessOrEqual(t, m.holds, 2, "%s, %v, %v", name, ordering, interval)

				m.outage()
				m.outage()

				require.LessOrEqual(t, m.holds, 4, "%s, %v, %v", name, ordering, interval)
				require.LessOrEqual(t, m.late, max(time.Second, 4*ordering), "%s, %v, %v", name, ordering, interval)
			}
		}
	}
}

// A wrong clock causes another hold only once it has gained ten more seconds (spec X19).
func TestHoldsOfAWrongClock(t *testing.T) {
	for name, tc := range map[string]struct {
		ahead func(time.Duration) time.Duration
		holds int
	}{
		"behind":           {func(time.Duration) time.Duration { return -time.Hour }, 0},
		"slightly ahead":   {func(time.Duration) time.Duration { return 1500 * time.Millisecond }, 1},
		"far ahead":        {func(time.Duration) time.Duration { return time.Hour }, 1},
		"gaining 15 s":     {func(d time.Duration) time.Duration { return time.Hour + d/20 }, 2},
		"losing 15 s":      {func(d time.Duration) time.Duration { return time.Hour - d/20 }, 1},
		"wavering by 5 s":  {func(d time.Duration) time.Duration { return time.Hour + d%(5*time.Second) }, 1},
		"jumping on twice": {func(d time.Duration) time.Duration { return 30 * d.Truncate(2*time.Minute) }, 2},
	} {
		m := &model{interval: time.Second, ordering: Every, ahead: tc.ahead}
		m.start(t)

		m.run(5 * time.Minute)

		require.Equal(t, tc.holds, m.holds, name)
	}
}

// The tolerance ends with its cause, even if no request arrives before the next outage (spec X19).
func TestToleranceIsRestored(t *testing.T) {
	for name, m := range map[string]*model{
		"a fast clock":                   {ordering: Every, ahead: func(time.Duration) time.Duration { return time.Hour }},
		"a primary that delays readings": {ordering: 8 * time.Second},
	} {
		m.interval = time.Second
		m.start(t)
		m.run(time.Minute)
		m.ahead, m.ordering, m.idle = nil, Every, true
		m.run(10 * time.Second)

		m.down = true
		m.run(2 * time.Second)
		m.request()

		require.True(t, m.holding, name)
	}
}

// Slow ordering long ago lets no request overtake a distant deadline, although no reading has come since (spec X19).
func TestToleranceDoesNotOutlastSlowOrdering(t *testing.T) {
	m := &model{interval: time.Second, ordering: 3 * time.Second}
	m.start(t)
	m.run(30 * time.Second)
	m.interval = 3 * time.Minute
	m.run(2 * time.Minute)
	m.ordering, m.late = Every, 0

	m.outage()

	require.LessOrEqual(t, m.late, time.Second)
}

// A fast clock causes one hold, however far apart the deadlines are (spec X19).
func TestFastClockAndDistantDeadlines(t *testing.T) {
	m := &model{interval: 2 * time.Minute, ordering: Every, ahead: func(time.Duration) time.Duration { return 5 * time.Second }}
	m.start(t)

	m.run(7 * time.Minute)

	require.Equal(t, 1, m.holds)
}
