package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// Clients that repeatedly open new sessions are served, and the requests that they resend are answered but not executed
// again (spec X1).
func TestReopenedSessions(t *testing.T) {
	sc := sim.Scenario{Seed: 3, Decisions: 40, Clients: 2, Ahead: 2, Reopen: 3, Burst: true}
	r := sim.Play(sc)
	require.Nil(t, r.Failure)
	require.Greater(t, r.Marks["old operations sent again in the next session"], uint64(4))
	require.Zero(t, r.Marks["session evicted under its client"])
	require.Greater(t, r.Requests, 20)
}

// If there are fewer sessions than clients, clients lose their sessions, open new ones, and are still served. Only
// level 0 evicts a session that is in use.
func TestEvictedSessions(t *testing.T) {
	sc := sim.Scenario{Seed: 3, Decisions: 60, Clients: 3, Ahead: 1, Sessions: 2, Heal: 500 * ms, Levels: sim.Levels{Period: 1000 * ms}}
	r := sim.Play(sc)
	require.Nil(t, r.Failure)
	require.Positive(t, r.Marks["session evicted under its client"])
	require.Positive(t, r.Requests)
	sc.Sessions = 3
	require.Zero(t, sim.Play(sc).Marks["session evicted under its client"])
}
