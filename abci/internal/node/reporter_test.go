package node

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// reporterRig is the reporter of the first of two voters. The test decides when its reports are ordered.
type reporterRig struct {
	t              *testing.T
	view           atomic.Pointer[chain.View]
	flying         atomic.Pointer[turns.Report]
	claims, leaves atomic.Bool
	outcome        chan error
	left           chan struct{}
}

func runReporter(t *testing.T, test func(*reporterRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &reporterRig{t: t, outcome: make(chan error), left: make(chan struct{}, 1)}
		s := &turns.Schedule{Turn: 1, Voters: []turns.Voter{{}, {Key: message.PublicKey{1}}}}
		r.view.Store(&chain.View{Ready: true, TakesTurns: true, Turns: s, Outdated: make(chan struct{})})
		x := &reporter{view: r.view.Load, remaining: func() time.Duration { return 0 }, claims: r.claims.Load, leaves: r.leaves.Load, left: r.left, submit: r.submit, wall: clock.SystemWall{}}
		go x.run(t.Context())
		test(r)
	})
}

func (r *reporterRig) submit(ctx context.Context, op []byte) (_ []byte, err error) {
	report, _ := turns.ParseReport(op)
	r.flying.Store(&report)
	defer r.flying.Store(nil)
	select {
	case err = <-r.outcome:
	case <-ctx.Done():
	}
	return nil, err
}

func (r *reporterRig) change(f func(*turns.Schedule)) {
	v := *r.view.Load()
	v.Turns, v.Outdated = v.Turns.Copy(), make(chan struct{})
	f(v.Turns)
	close(r.view.Swap(&v).Outdated)
	synctest.Wait()
}

// after returns the report that is in flight after a time, or nil.
func (r *reporterRig) after(d time.Duration) *turns.Report {
	synctest.Sleep(d)
	return r.flying.Load()
}

// order orders the report that is in flight after a time.
func (r *reporterRig) order(d time.Duration) turns.Report {
	r.t.Helper()
	report := r.after(d)
	require.NotNil(r.t, report)
	r.change(func(s *turns.Schedule) { s.Voters[0].Said = *report })
	r.outcome <- nil
	synctest.Wait()
	return *report
}

func TestOutageCountsAsOneStep(t *testing.T) {
	runReporter(t, func(r *reporterRig) {
		require.Nil(t, r.after(time.Hour), "nobody holds the turn")
		r.change(func(s *turns.Schedule) { s.Voters[1].Holds = true })
		for steps := range uint8(turns.StepsMax) {
			require.Nil(t, r.after(turns.Wait(steps+1)-turns.Wait(steps)-1))
			require.NotNil(t, r.after(1))
			require.Equal(t, steps+1, r.order(time.Hour).Steps)
		}
		require.Nil(t, r.after(time.Hour))
		r.change(func(s *turns.Schedule) { s.Turn++ })
		require.EqualValues(t, 1, r.order(time.Hour).Steps)
	})
}

func TestReporterRepairsItsReport(t *testing.T) {
	runReporter(t, func(r *reporterRig) {
		r.change(func(s *turns.Schedule) { s.Voters[0].Said.Claims = true }) // from before a restart
		r.outcome <- pbft.ErrOverloaded
		require.Nil(t, r.after(0))
		require.False(t, r.order(reportAgain).Claims)
		require.Nil(t, r.after(time.Hour))
	})
}

func TestLeavingWaitsForAClaimInFlight(t *testing.T) {
	runReporter(t, func(r *reporterRig) {
		r.claims.Store(true)
		r.change(func(*turns.Schedule) {})
		r.claims.Store(false)
		r.leaves.Store(true)
		require.True(t, r.order(0).Claims)
		r.outcome <- pbft.ErrOverloaded
		r.after(reportAgain)
		require.Empty(t, r.left)
		require.False(t, r.order(0).Claims)
		require.Len(t, r.left, 1)
	})
}
