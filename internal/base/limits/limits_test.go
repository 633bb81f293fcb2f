package limits

import (
	"log/slog"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDescriptorsAreLeftForTheLog(t *testing.T) {
	for _, limit := range []int{128, 256, 1024, 12288, 65536, 1 << 20} {
		s := divide(limit)
		require.Greater(t, limit-s.Clients-s.Admin-max(3*s.Handshakes+s.Tables, s.Upstream), fixedDescriptors, "limit %d", limit)
	}
	require.Equal(t, 10000, divide(12048).Clients)
}

func TestSetAside(t *testing.T) {
	before := Descriptors().Clients
	release := SetAside(10)
	require.Equal(t, before-10, Descriptors().Clients)
	release()
	require.Equal(t, before, Descriptors().Clients)
}

func TestFit(t *testing.T) {
	var text strings.Builder
	log := slog.New(slog.NewTextHandler(&text, nil))
	a, b, c := 1, 99, 300

	Fit(log, "test", 400, &a, &b, &c)
	require.Equal(t, []int{1, 99, 300}, []int{a, b, c})
	require.Empty(t, text.String())

	Fit(log, "test", 100, &a, &b, &c)
	require.Equal(t, []int{1, 24, 75}, []int{a, b, c})
	require.Contains(t, text.String(), "wanted=400 limit=100")
}

// restoreHeap undoes the test's calls of limitHeap when it ends.
func restoreHeap(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	t.Cleanup(func() {
		debug.SetMemoryLimit(before)
		heap.limit = 0
	})
}

func TestHeapFollowsTheLimit(t *testing.T) {
	restoreHeap(t)
	for _, c := range []struct {
		env                  string
		program, limit, want int64
	}{
		{"", unlimited, unlimited, unlimited},
		{"", unlimited, 128 << 20, 64 << 20},
		{"", unlimited, 1 << 30, 896 << 20},
		{"", unlimited, 16 << 30, 15 << 30},
		{"off", unlimited, 1 << 30, unlimited},
		{"", 2 << 30, 1 << 30, 2 << 30},
	} {
		t.Setenv("GOMEMLIMIT", c.env)
		debug.SetMemoryLimit(c.program)
		limitHeap(c.limit)
		require.Equal(t, c.want, debug.SetMemoryLimit(-1), "%+v", c)
	}
}

func TestClientBytesFollowTheLimit(t *testing.T) {
	require.Equal(t, 16<<20, clientBytes(128<<20))
	require.Equal(t, 96<<20, clientBytes(768<<20))
	require.Equal(t, 256<<20, clientBytes(16<<30))
	require.Equal(t, 256<<20, clientBytes(unlimited))
}

func TestStateBytesFollowTheMemory(t *testing.T) {
	require.Equal(t, int64(2<<30), stateBytes(unlimited, 20<<30))
	require.Equal(t, int64(2<<30), stateBytes(64<<30, 20<<30))
	require.Equal(t, int64(192<<20), stateBytes(768<<20, 20<<30))
}

// The heap, the state and the program's code fit into the limit together.
func TestHeapMakesRoomForTheState(t *testing.T) {
	restoreHeap(t)
	t.Setenv("GOMEMLIMIT", "")
	debug.SetMemoryLimit(unlimited)
	limitHeap(1 << 30)

	release := ReserveOutsideHeap(256 << 20)
	require.EqualValues(t, (1024-256-64)<<20, debug.SetMemoryLimit(-1))

	release()
	require.EqualValues(t, 896<<20, debug.SetMemoryLimit(-1))
}

// setLimits replaces the limits of the operating system, and removes Go's, until the test ends.
func setLimits(t *testing.T, enforced, reclaim int64) {
	restoreHeap(t)
	t.Setenv("GOMEMLIMIT", "")
	debug.SetMemoryLimit(unlimited)
	realEnforced, realReclaim := enforcedLimit, reclaimLimit
	t.Cleanup(func() { enforcedLimit, reclaimLimit = realEnforced, realReclaim })
	enforcedLimit = func() int64 { return enforced }
	reclaimLimit = func() int64 { return reclaim }
}

func TestBudgetsFollowTheLeastLimit(t *testing.T) {
	for _, c := range []struct{ enforced, reclaim, chosen, state, clients int64 }{
		{unlimited, unlimited, 200 << 20, 50 << 20, 25 << 20},
		{unlimited, 200 << 20, unlimited, 50 << 20, 25 << 20},
		{400 << 20, 200 << 20, unlimited, 50 << 20, 25 << 20},
		{400 << 20, unlimited, 200 << 20, 50 << 20, 25 << 20},
		{200 << 20, unlimited, 400 << 20, 50 << 20, 25 << 20},
		{200 << 20, unlimited, unlimited, 50 << 20, 25 << 20}, // the soft limit of LimitHeap does not count
		{unlimited, unlimited, 16 << 20, StateBytesMin, 2 << 20},
	} {
		setLimits(t, c.enforced, c.reclaim)
		debug.SetMemoryLimit(c.chosen)

		LimitHeap()

		require.Equal(t, c.state, StateBytes(), "%+v", c)
		require.EqualValues(t, c.clients, ClientBytes(), "%+v", c)
	}
}

func TestAdvisoryLimitRaisesNoBudget(t *testing.T) {
	setLimits(t, unlimited, unlimited)
	before := StateBytes()

	debug.SetMemoryLimit(machineMemory() - 1)

	require.Equal(t, before, StateBytes())
}

// A program may choose its limit in a function that twothirds.Main calls.
func TestLaterChoiceOfTheProgramStays(t *testing.T) {
	setLimits(t, 1<<30, unlimited)
	LimitHeap()

	debug.SetMemoryLimit(200 << 20)
	require.EqualValues(t, 50<<20, StateBytes())

	t.Cleanup(ReserveOutsideHeap(50 << 20))
	require.EqualValues(t, 200<<20, debug.SetMemoryLimit(-1))
}
