package limits

import (
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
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

func TestBlockedFinalizerDoesNotFreezeThePercentage(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	GatherGarbage()
	blocked := make(chan struct{})
	runtime.SetFinalizer(new(*byte), func(**byte) {
		close(blocked)
		select {}
	})
	runtime.GC()
	<-blocked
	require.Greater(t, gcPercent(), 400)

	live := make([]byte, 2*garbageBytes)

	awaitPercent(t, func(percent int) bool { return percent == defaultPercent })
	runtime.KeepAlive(live)
}

// garbageInFlood makes the live heap exceed the floor while all processors are busy. It returns how many bytes are allocated
// between the collection that sees this and the return to the default percentage.
func garbageInFlood() int64 {
	const pieceBytes = 4 << 10
	live := make([]atomic.Pointer[[pieceBytes]byte], garbageBytes*5/4/pieceBytes)
	var pieces, late atomic.Int64
	var flood sync.WaitGroup
	for range 64 {
		flood.Go(func() {
			samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gogc:percent"}}
			for i := pieces.Add(1); i < 1<<30/pieceBytes; i = pieces.Add(1) {
				live[i%int64(len(live))].Store(new([pieceBytes]byte))
				if i%256 != 0 {
					continue
				}
				metrics.Read(samples)
				if samples[0].Value.Uint64() > garbageBytes/2 && samples[1].Value.Uint64() > 400 {
					late.Add(256 * pieceBytes)
				}
			}
		})
	}
	flood.Wait()
	return late.Load()
}

func TestFloodLowersThePercentageSoon(t *testing.T) {
	longtest.Slow(t)
	if !inOwnProcess(t) {
		return
	}
	runtime.GOMAXPROCS(2)
	GatherGarbage()
	var late []int64
	for range 7 {
		awaitPercent(t, func(percent int) bool { return percent > 700 })
		late = append(late, garbageInFlood()>>20)
	}

	slices.Sort(late)
	t.Log("MiB:", late)
	require.Less(t, late[len(late)/2]<<20, int64(3*garbageBytes))
}
