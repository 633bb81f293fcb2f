package limits

import (
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNextPercent(t *testing.T) {
	const floor = 48 << 20
	for _, current := range []int64{100, 101, 150, 400, 1050} {
		for live := int64(0); live < 3*floor; live += 1 << 20 {
			next := nextPercent(current, live, floor)

			garbage := next * max(live, heapBytesMin) / 100
			require.GreaterOrEqual(t, next, int64(defaultPercent))
			require.LessOrEqual(t, garbage, max(floor, live))
			require.Greater(t, garbage, int64(floor*7/10))
			require.Equal(t, next, nextPercent(next, live, floor), "a steady heap needs no change")
		}
	}
}

func TestSmallLimitLowersTheFloor(t *testing.T) {
	require.EqualValues(t, garbageBytes, garbageFloor(unlimited))
	require.EqualValues(t, 8<<20, garbageFloor(128<<20))
	require.EqualValues(t, defaultPercent, nextPercent(1050, 0, garbageFloor(16<<20)))
}

func gcPercent() int {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

func awaitPercent(t *testing.T, is func(percent int) bool) {
	t.Helper()
	require.Eventually(t, func() bool {
		runtime.GC()
		return is(gcPercent())
	}, 20*time.Second, time.Millisecond)
}

// inOwnProcess reports whether the test has a process of its own, and otherwise runs it in one. GatherGarbage cannot be undone.
func inOwnProcess(t *testing.T) bool {
	t.Helper()
	if garbageFloor(min(enforcedLimit(), reclaimLimit())) < garbageBytes {
		t.Skip("this process has too small a limit on memory")
	}
	if os.Getenv("LIMITS_TEST") == t.Name() {
		return true
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "LIMITS_TEST="+t.Name(), "GOGC=", "GOMEMLIMIT=")
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return false
}

func TestGatherGarbage(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	t.Setenv("GOGC", "100")
	GatherGarbage()
	require.Equal(t, defaultPercent, gcPercent())

	t.Setenv("GOGC", "")
	GatherGarbage()
	require.Greater(t, gcPercent(), 400)

	live := make([]byte, 2*garbageBytes)
	awaitPercent(t, func(percent int) bool { return percent == defaultPercent })
	runtime.KeepAlive(live)
	awaitPercent(t, func(percent int) bool { return percent > 400 })

	before := debug.SetGCPercent(77)
	require.Never(t, func() bool {
		runtime.GC()
		return gcPercent() != 77
	}, 50*time.Millisecond, time.Millisecond, "the program's own choice stays")

	debug.SetGCPercent(before)
	live = make([]byte, 2*garbageBytes)
	awaitPercent(t, func(percent int) bool { return percent == defaultPercent })
	runtime.KeepAlive(live)
}
