package client_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// A read that is ordered for lack of answers, and then times out, names the cause as an operation does (spec Q3).
func TestOrderedReadNamesCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replicas, cl := started(t, func() pbft.Application { return new(readable) }, transport.Limits{}, func(cfg *client.Config) {
			cfg.QueryOperation = func(query []byte) []byte { return query }
		})
		_, err := cl.Do(within(t, time.Minute), []byte("write"))
		require.NoError(t, err)
		require.NoError(t, replicas[2].Close())
		require.NoError(t, replicas[3].Close())

		_, err = cl.Read(within(t, 3*time.Second), []byte("count"))
		require.Equal(t, uint64(1), cl.Status().Reads.Ordered)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "no quorum")
		require.NotErrorAs(t, err, new(*client.UnknownOutcomeError))
	})
}

// A client that knows only the genesis can read from an observer that has joined since (spec Q5, G11).
func TestReadFromUnknownObserver(t *testing.T) {
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		cl := f.dial(0, 1, 2, 3)
		cl.dropping(isEpoch)
		f.change("11110")
		f.start(4)
		synctest.Wait()
		require.Zero(t, cl.Members().Epoch())
		time.AfterFunc(time.Millisecond, func() { cl.dropping(nil) })
		_, err := cl.ReadStale(within(t, time.Minute), nil, client.Stale{From: []message.ReplicaID{4}})
		require.ErrorIs(t, err, client.ErrNoQuery, "only the observer can have said that its application has no Query")
		_, err = cl.ReadStale(within(t, time.Minute), nil, client.Stale{From: []message.ReplicaID{5}})
		require.ErrorIs(t, err, client.ErrNotMember)
	})
}

// After a timeout the client orders reads at once. If it can get no session, they wait for answers instead, and never
// end without an answer or an error (spec Q3, X11).
func TestUnansweredReadWithoutSession(t *testing.T) {
	withOracles(t, func(f *fleet, cfg *pbft.Config) {
		f.genesis.Sessions, cfg.Genesis.Sessions = 1, 1
	}, func(t *testing.T, f *fleet) {
		_, err := f.admin.Do(within(t, time.Minute), nil)
		require.NoError(t, err)
		late := f.dial(0, 1, 2, 3)
		counted(t)(late.Read(within(t, time.Minute), nil))
		late.loseReads()

		answer, err := late.Read(within(t, time.Second), nil)

		require.ErrorIs(t, err, context.DeadlineExceeded, "answer %q", answer)
		require.Positive(t, late.Status().Reads.Ordered)
	})
}

// If no replica says who the members are, a read from an unknown replica fails with that cause (spec Q5, G11).
func TestReadFromUnknownReplicaNamesCause(t *testing.T) {
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		cl := f.dial(0, 1, 2, 3)
		cl.dropping(isEpoch)

		_, err := cl.ReadStale(within(t, 100*time.Millisecond), nil, client.Stale{From: []message.ReplicaID{4}})

		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "no replica has answered")
	})
}
