//go:build !race && !386 && !s390x

package sockio

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func socketPair(t testing.TB, flags int) (near, far *os.File) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|flags, 0)
	require.NoError(t, err)
	near, far = os.NewFile(uintptr(fds[0]), "near"), os.NewFile(uintptr(fds[1]), "far")
	t.Cleanup(func() {
		near.Close()
		far.Close()
	})
	return near, far
}

func TestBlockingSocketDoesNotBlock(t *testing.T) {
	near, far := socketPair(t, 0)
	buf := make([]byte, 8<<20)

	_, err := Read(near.Fd(), buf)
	require.ErrorIs(t, err, syscall.EAGAIN)

	written, err := Write(far.Fd(), buf)
	require.NoError(t, err)
	require.Less(t, written, len(buf))
	_, err = Write(far.Fd(), buf)
	require.ErrorIs(t, err, syscall.EAGAIN)

	n, err := Read(near.Fd(), buf[:10])
	require.NoError(t, err)
	require.Equal(t, 10, n)

	require.NoError(t, near.Close())
	_, err = Write(far.Fd(), buf)
	require.ErrorIs(t, err, syscall.EPIPE)
}

func TestWatchdogStopsWhenIdle(t *testing.T) {
	w := &watchdog{timer: time.NewTimer(time.Hour)}
	require.False(t, w.running())
	w.tick()
	require.True(t, w.running())

	for range idlePeriods {
		w.timer.Stop()
		w.tick()
	}

	require.False(t, w.timer.Stop(), "an idle process has no timer")
	require.False(t, w.running())
}

func TestBubbleDoesNotStallTheWatchdog(t *testing.T) {
	w := &watchdog{}
	w.timer = time.AfterFunc(time.Hour, w.tick)
	defer w.timer.Stop()

	synctest.Test(t, func(*testing.T) { w.running() })

	require.Eventually(t, func() bool { return w.left.Load() == 0 }, 10*time.Second, period)
}

// await reads a byte as package tcp does.
func await(f *os.File) {
	c, _ := f.SyscallConn()
	_ = c.Read(func(fd uintptr) bool {
		_, err := Read(fd, make([]byte, 1))
		return !errors.Is(err, syscall.EAGAIN)
	})
}

// delayBehindComputation lets an idle process receive a byte, after which a goroutine on each processor computes. It
// returns how long they keep another goroutine from a second byte. Another process sends both, so that this one makes
// no ordinary system call.
func delayBehindComputation(t testing.TB, processors int, idle string, limit time.Duration) time.Duration {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
	first, firstFar := socketPair(t, syscall.SOCK_NONBLOCK)
	second, secondFar := socketPair(t, syscall.SOCK_NONBLOCK)
	sender := exec.Command("sh", "-c", "sleep 0.05; echo; sleep "+idle+"; echo; sleep 0.001; echo >&2")
	sender.Stdout, sender.Stderr = firstFar, secondFar
	require.NoError(t, sender.Start())
	var arrived atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		await(second)
		arrived.Store(true)
	})

	await(first)
	await(first)
	began := time.Now()
	for range processors {
		running.Go(func() {
			for !arrived.Load() && time.Since(began) < limit {
			}
		})
	}
	running.Wait()

	delay := time.Since(began)
	require.NoError(t, sender.Wait())
	return delay
}

// Without the watchdog, the monitor sleeps for a minute, and the computation does not end before its limit.
func TestComputationIsPreempted(t *testing.T) {
	longtest.Slow(t)
	const limit = 20 * time.Second
	for _, processors := range []int{1, 2} {
		for _, idle := range []string{"0.005", "0.1"} { // while the timer runs, and after it has stopped
			require.Less(t, delayBehindComputation(t, processors, idle, limit), limit)
		}
	}
}

// BenchmarkDelayBehindComputation reports the median and the longest delay with one processor.
func BenchmarkDelayBehindComputation(b *testing.B) {
	var delays []time.Duration
	for b.Loop() {
		idle := []string{"0.002", "0.007", "0.012", "0.017", "0.05"}[len(delays)%5]
		delays = append(delays, delayBehindComputation(b, 1, idle, time.Second))
	}
	slices.Sort(delays)
	b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(delays[len(delays)-1].Seconds()*1000, "longest-ms")
	b.ReportMetric(0, "ns/op")
}
