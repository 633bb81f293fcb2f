package watch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// source answers a WATCH. It returns nil to stay silent.
type source func(message.Watch) *message.Events

// retaining is a correct member with a range of events.
func retaining(removed, last uint64) source {
	return func(w message.Watch) *message.Events {
		m := &message.Events{Removed: removed, Last: last}
		switch {
		case w.After >= last && w.Wait:
			return nil
		case w.After >= removed && w.After < last:
			m.List = events("e").List
		}
		return m
	}
}

func always(m message.Events) source {
	return func(message.Watch) *message.Events { return &m }
}

// serve lets the first members answer for a number of round trips of 10 ms. The others are silent.
func (r *rig) serve(rounds int, members ...source) {
	for range rounds {
		asked := r.asked
		for i, member := range members {
			if m := member(asked[i]); m != nil {
				m.ID = asked[i].ID
				r.Hear(i, new(*m))
				r.flush()
			}
		}
		r.sleep(10 * clock.Millisecond)
	}
}

// A faulty member can neither cause nor hide a stall (spec W7).
func TestStall(t *testing.T) {
	idle := retaining(0, 0)
	for name, c := range map[string]struct {
		members []source
		want    Outcome
	}{
		"f+1 are idle":           {[]source{idle, idle}, Open},
		"one invents an event":   {[]source{always(events("x")), idle, idle}, Open},
		"all are silent":         {nil, Stalled},
		"only one answers":       {[]source{always(message.Events{})}, Stalled},
		"one denies an event":    {[]source{always(message.Events{}), retaining(0, 1)}, Stalled},
		"one withholds an event": {[]source{always(message.Events{Last: 1}), retaining(0, 1)}, Stalled},
	} {
		r := newRig(t)
		x, unlimited := r.submit(Fetch{Patience: clock.Second}), r.submit(Fetch{})
		r.serve(300, idle, idle, idle, idle)
		r.serve(70, c.members...)
		require.Equal(t, Open, x.Outcome, name)
		r.serve(80, c.members...)
		require.Equal(t, c.want, x.Outcome, name)
		require.Equal(t, Open, unlimited.Outcome, name)
	}
}

// Any number of fetches cost four probes per patience, each followed by a WATCH that waits (spec W7).
func TestFetchesShareProbes(t *testing.T) {
	r, idle := newRig(t), retaining(0, 0)
	for range 20 {
		r.submit(Fetch{Patience: clock.Second})
		r.serve(3, idle, idle, idle)
	}
	r.sent = [5]int{}
	r.serve(100, idle, idle, idle)
	require.Equal(t, 8, r.sent[0])
}

// A line that moves is no stall, even if it takes longer than the patience. One that stops is (spec W7).
func TestQueuedFetchesDoNotStall(t *testing.T) {
	r, correct := newRig(t), retaining(0, 1000)
	var line []*Fetch
	for i := range uint64(60) {
		line = append(line, r.submit(Fetch{After: 10 * i, Patience: 200 * clock.Millisecond}))
	}
	r.serve(50, correct, correct)
	require.Equal(t, Confirmed, line[45].Outcome)
	r.serve(30, correct, always(message.Events{Last: 1000}))
	require.Equal(t, Stalled, line[59].Outcome)
}

// Only confirmed events renew the patience of the fetches that wait for their turn (spec W7).
func TestExpiryRenewsNoPatience(t *testing.T) {
	r := newRig(t)
	expired := r.submit(Fetch{})
	x := r.submit(Fetch{After: 7, Patience: clock.Second})
	deadline := x.deadline
	r.sleep(clock.Millisecond)

	r.answer(message.Events{Removed: 5, Last: 9}, 0, 1, 2)

	require.Equal(t, Expired, expired.Outcome)
	require.Equal(t, deadline, x.deadline)
}
