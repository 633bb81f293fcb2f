package exec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// offer returns the opening with which the replica makes an offer.
func (r *replica) offer(nonce uint64, o session.Offer) message.Request {
	q := opening(self, nonce)
	q.Awaited = r.Table().Awaited(o)
	return q
}

// install restarts the replica with an application that supports the versions up to newest.
func (r *replica) install(newest uint32) error {
	r.app.program.Newest = newest
	_, err := r.resume()
	return err
}

func TestAskVersionsReportsErrors(t *testing.T) {
	r := start(t)

	r.app.program = session.Program{Oldest: 2, Newest: 1}
	require.ErrorIs(t, r.AskVersions(), exec.ErrApplication)
	r.app.broken = "Versions"
	require.ErrorIs(t, r.AskVersions(), errBroken)
}

// The application gets no block and no state of a version that it does not support (spec X8).
func TestUnsupportedVersionStopsExecution(t *testing.T) {
	r := start(t)
	r.execute(r.offer(1, session.Offer{Newest: 1}))
	d := r.decide()

	require.Equal(t, &session.VersionError{Seq: 2, Version: 1}, r.Apply(d, r, nil))
	require.EqualValues(t, 1, r.app.applied)
	require.NoError(t, r.install(1))
	require.NoError(t, r.Apply(d, r, nil))
	require.EqualValues(t, 1, r.app.batch.Version)
	require.Equal(t, &session.VersionError{Seq: 2, State: true, Version: 1}, r.install(0))
}

// A replica opens a session only if that can change which version begins (spec X8, X10).
func TestMustOffer(t *testing.T) {
	one, two := session.Offer{Newest: 1}, session.Offer{Newest: 2}
	for name, c := range map[string]struct {
		newest        uint32        // that the application supports, while the cluster is at version 1
		said, highest session.Offer // in the session table, and ever
		first, second bool
	}{
		"nothing new":                 {newest: 1, said: one, highest: one},
		"upgraded":                    {newest: 2, said: one, highest: one, first: true, second: true},
		"offer was made":              {newest: 2, said: two, highest: two},
		"downgraded after its offer":  {newest: 1, said: two, highest: two, first: true, second: true},
		"downgraded before its offer": {newest: 1, said: one, highest: two, first: true},
		"offer for a current version": {newest: 1, said: session.Offer{Newest: 1, Alone: true}, highest: session.Offer{Newest: 1, Alone: true}},
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t)
			require.NoError(t, r.install(c.newest))
			r.execute(r.offer(1, one))
			r.execute(r.offer(2, c.said))

			r.Offered(c.highest.Awaited())

			require.Equal(t, c.first, r.MustOffer())
			require.Equal(t, c.second, r.MustOffer())
		})
	}
}
