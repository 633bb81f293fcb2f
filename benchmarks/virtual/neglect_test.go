package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// secondTerm runs a light load until shortly before the term of replica 1 would end. Its clients do not complain, so
// only the backups judge the primary.
func secondTerm(t *testing.T, parameters string) (*benchmarks.Result, *world) {
	t.Helper()
	cfg := Config{Signed: true, Term: 10 * time.Second, Faulty: parameters, Regions: regions.Config{Map: "50ms"}}
	w, err := newWorld(cfg, &benchmarks.Load{Clients: 8, Outstanding: 1, Warm: time.Second, For: 17 * time.Second})
	require.NoError(t, err)
	w.uncomplaining = true
	r, err := w.run(t.Context())
	require.NoError(t, err)
	require.Empty(t, r.Unsafe)
	return r, w
}

// Each of these primaries outlasts the other timers, and loses its view when the backups' patience ends (spec T11).
func TestWastefulPrimaryIsDeposedInSeconds(t *testing.T) {
	longtest.Slow(t)
	for _, parameters := range []string{
		servesNobody,
		servesNobody + ",starve=1",
		"direct=omit,forwarded=omit,overdue=omit,fill=25,size=4000",
		"direct=omit,forwarded=omit,overdue=omit,cover=60",
		"direct=omit,forwarded=omit,overdue=450ms,filler=5",
		"client=omit",
		"feign-pull",
	} {
		r, _ := secondTerm(t, parameters)

		require.EqualValues(t, 1, r.Views, parameters)
		require.Greater(t, r.Faulty.Wait, 3*timeoutFloor, parameters)
		require.Less(t, r.Faulty.Wait, 6*timeoutFloor, parameters)
	}
}

// The requests of an open loop pile up while their client waits, so it must leave a deaf primary at its first timeout (spec X2).
func TestOpenLoopLeavesADeafPrimaryAtOnce(t *testing.T) {
	longtest.Slow(t)
	cfg := Config{Signed: true, Term: 4 * time.Second, Faulty: "direct=omit", Regions: regions.Config{Map: "20ms"}}
	w, err := newWorld(cfg, &benchmarks.Load{Clients: 4, Outstanding: 64, Payload: 256, Rate: 200, Seed: 1, Warm: time.Second, For: 7 * time.Second})
	require.NoError(t, err)

	r, err := w.run(t.Context())

	require.NoError(t, err)
	require.Zero(t, r.Views)
	require.Greater(t, r.Faulty.Wait, timeoutFloor/2)
	require.Less(t, r.Faulty.Wait, 2*timeoutFloor)
}

// The clients send the backups many small requests, and none to the primary. With a member that always
// suspects, one impatient backup would end the view (spec T11).
func TestFramingWithSmallRequestsDeposesNobody(t *testing.T) {
	longtest.Slow(t)

	r, w := secondTerm(t, "replicas=3,suspect,frame=400")

	require.Greater(t, w.flooded, int64(1<<20))
	require.Zero(t, r.Views)
	require.Less(t, r.Faulty.Wait, 2*timeoutFloor)
}

// One large request uses up a backup's limit on forwarding. The wait of those behind it is not the primary's doing.
func TestUnforwardedRequestsDeposeNobody(t *testing.T) {
	longtest.Slow(t)

	r, _ := secondTerm(t, "replicas=3,suspect,frame=100,large=50")

	require.Zero(t, r.Views)
}

// The patience is no bound, and the benchmark must be able to show that.
func TestAdaptedPrimaryOutlastsThePatience(t *testing.T) {
	longtest.Slow(t)
	for _, parameters := range []string{
		"direct=omit,forwarded=omit,overdue=900ms,cover=60",
		"ramp=50,forwarded=700ms,overdue=450ms,filler=5",
	} {
		r, _ := secondTerm(t, parameters)

		require.Zero(t, r.Views, parameters)
		require.Greater(t, r.Faulty.Wait, 4*timeoutFloor, parameters)
	}
}
