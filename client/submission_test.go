package client_test

import (
	"bytes"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// step is like signed for a step of a plan.
func (f *fleet) step(plan byte, index uint32, powers string, forced bool) *message.Change {
	change := f.signed(powers)
	change.Step, change.Forced = message.StepID{Plan: message.Digest{plan}, Index: index}, forced
	f.sign(change)
	return change
}

// submit submits a change without the submitter's checks, as a faulty member would.
func (f *fleet) submit(change *message.Change) error {
	return f.admin.Reconfigure(within(f.t, time.Minute), change, true)
}

// send passes a message to the founders on the administrator's links.
func (f *fleet) send(m message.Message) {
	frame, err := wire.Append(nil, m)
	require.NoError(f.t, err)
	for _, key := range f.keys[:4] {
		f.admin.link.Send(key.Public(), transport.Frame{Data: bytes.Clone(frame)})
	}
	synctest.Wait()
}

// Nobody can give power to a member that does not run, unless the voters have signed that (spec G14).
func TestStepWaitsForTheNewMember(t *testing.T) {
	longtest.Slow(t)
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		require.NoError(t, f.submit(f.step(1, 0, "11110", false)))
		step := f.step(1, 1, "11011", false)

		err := f.submit(step)
		require.ErrorIs(t, err, client.ErrNotReady)
		require.ErrorContains(t, err, "replica 4 does not answer")

		f.start(4)
		require.NoError(t, f.admin.Reconfigure(within(t, time.Minute), step, false))
		require.NoError(t, f.submit(f.step(1, 2, "11-110", false)))
		require.NoError(t, f.submit(f.step(1, 3, "11-111", true)), "replica 5 does not run")
		f.admin.works(t)
	})
}

// The steps of a plan are void once another plan has begun their epoch, even with the same members (spec G15).
func TestAbandonedStepIsVoid(t *testing.T) {
	longtest.Slow(t)
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		require.NoError(t, f.submit(f.step(2, 0, "11110", false)))
		f.start(4)

		for _, forced := range []bool{false, true} {
			require.ErrorIs(t, f.submit(f.step(1, 1, "11011", forced)), client.ErrSuperseded)
		}
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, f.replicas[0].Members().Epoch())
		require.NoError(t, f.submit(f.step(2, 1, "11101", false)))
	})
}

// A step waits for level 2, and a change without a plan works at every level above 0 (spec F5, G3).
func TestStepNeedsLevelTwo(t *testing.T) {
	atLevelOne := func(f *fleet) {
		f.genesis.Level = message.ChangeLevel
		f.hold = true
	}
	inOneFleet(t, atLevelOne, func(t *testing.T, f *fleet) {
		step := f.step(1, 0, "2222", false)
		require.ErrorContains(t, f.admin.Reconfigure(within(t, time.Minute), step, false), "feature level 2 has not begun")
		require.ErrorContains(t, f.submit(step), "replica 0 has not reached feature level 2")
		f.change("2222")
	})
	inOneFleet(t, nil, func(_ *testing.T, f *fleet) { f.change("2222") })
}

// A submission whose confirmations have lapsed is made again, and one that a faulty member replays does not displace it
// (spec G14).
func TestLapsedStepIsConfirmedAgain(t *testing.T) {
	longtest.Slow(t)
	inOneFleet(t, func(f *fleet) { f.genesis.Interval = 1 }, func(t *testing.T, f *fleet) {
		var first atomic.Pointer[message.Requests]
		f.admin.dropping(func(m message.Message) bool {
			r, ok := m.(*message.Requests)
			return ok && (first.CompareAndSwap(nil, r) || r.List[0].Number == first.Load().List[0].Number)
		})
		outcome, step := make(chan error), f.step(1, 0, "2222", false)
		go func() { outcome <- f.submit(step) }()
		time.Sleep(2 * time.Second)
		require.NotNil(t, first.Load())

		other := f.dial(0, 1, 2, 3)
		for uint64(f.replicas[0].Status().Executed) <= first.Load().List[0].Number {
			other.works(t)
		}
		f.send(first.Load())
		require.Zero(t, f.replicas[0].Members().Epoch())

		require.NoError(t, <-outcome)
		for _, r := range f.replicas[:4] {
			require.Empty(t, r.Status().Left, "no view was lost")
		}
	})
}

// Questions cost a member at most one signature a second for each step that a quorum has signed, and none for any other
// (spec D4, G14).
func TestConfirmationsAreCached(t *testing.T) {
	var signed atomic.Int32
	counting := func(f *fleet) {
		f.tune = func(cfg *pbft.Config) {
			key := cfg.Key
			cfg.Key = signing.Func{Key: key.Public(), Do: func(msg []byte) ([]byte, error) {
				if len(msg) == len(new(message.Confirmation).AppendSigned(nil)) && bytes.HasPrefix(msg, new(message.Confirmation).AppendSigned(nil)[:11]) {
					signed.Add(1)
				}
				return key.Sign(msg)
			}}
		}
	}
	inOneFleet(t, counting, func(t *testing.T, f *fleet) {
		time.Sleep(time.Second)
		step, few := f.step(1, 0, "2222", false), f.step(2, 0, "2222", false)
		few.Votes = few.Votes[:2]
		other := f.dial(0, 1, 2, 3)
		ask := func() {
			for range 5 {
				f.send(&message.FetchConfirmation{Step: step})
				f.send(&message.FetchConfirmation{Step: few})
				other.works(t)
			}
		}
		start := time.Now()
		ask()
		require.Less(t, time.Since(start), time.Second)
		require.EqualValues(t, 4, signed.Load())
		time.Sleep(time.Second)
		ask()
		require.EqualValues(t, 8, signed.Load())
	})
}
