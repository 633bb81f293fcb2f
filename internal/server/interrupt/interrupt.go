package interrupt

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
)

// insistence is how often SIGINT or SIGTERM must arrive to end the process at once. Twice is common: users double a
// Ctrl-C, and timeout(1) signals both its child and the process group.
const insistence = 3

var serving, reloading, attached atomic.Bool

// Serve declares that the process is a server, which needs a reader only for its log on standard error. A client can
// provoke SIGPIPE, and must not thereby stop a server whose unused standard output is closed.
func Serve() { serving.Store(true) }

// Reload declares that the process is a server that handles SIGHUP itself. With endWithTerminal, SIGHUP still stops it
// if its terminal has closed.
func Reload(endWithTerminal bool) {
	Serve()
	attached.Store(endWithTerminal)
	reloading.Store(true)
}

// Immediately lets the first signal end the process. It is for a command that has nothing to clean up, and that
// computes or waits where a context cannot interrupt it.
func Immediately() { signal.Reset(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE) }

// Status returns the exit status that shells report for a process that a signal has ended.
func Status(s syscall.Signal) int { return 128 + int(s) }

// Run calls work with a context that ends when the process is asked to stop. It returns the first signal that asked for
// that, or 0, and the error of work.
func Run(ctx context.Context, work func(context.Context) error) (syscall.Signal, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first atomic.Int32
	stop := func(s syscall.Signal) {
		first.CompareAndSwap(0, int32(s))
		cancel()
	}
	signals := []syscall.Signal{syscall.SIGINT, syscall.SIGTERM}
	for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGPIPE} {
		if !signal.Ignored(s) { // A handler would undo nohup, or the program's own choice.
			signals = append(signals, s)
		}
	}
	var releases []func()
	for _, s := range signals {
		releases = append(releases, handle(s, stop))
	}
	err := work(ctx)
	for _, release := range releases {
		release()
	}
	return syscall.Signal(first.Load()), err
}

// handle calls stop whenever s asks the process to stop. Each signal has its own queue, so that a flood of one cannot
// displace another. release returns once the signals that have arrived are handled.
func handle(s syscall.Signal, stop func(syscall.Signal)) (release func()) {
	arrivals := make(chan os.Signal, insistence)
	signal.Notify(arrivals, s)
	var handling sync.WaitGroup
	handling.Go(func() {
		count := 0
		for range arrivals {
			if asksToStop(s) {
				stop(s)
				count++
				escalate(s, count)
			}
		}
	})
	return func() {
		signal.Stop(arrivals)
		close(arrivals)
		handling.Wait()
	}
}

func asksToStop(s syscall.Signal) bool {
	const pipe = os.ModeNamedPipe | os.ModeSocket
	switch s {
	case syscall.SIGPIPE: // A write to any broken network connection raises it too.
		return hungUp(os.Stderr, pipe) || !serving.Load() && hungUp(os.Stdout, pipe)
	case syscall.SIGHUP:
		return !reloading.Load() || attached.Load() && hungUp(os.Stderr, os.ModeCharDevice)
	}
	return true
}

func escalate(s syscall.Signal, count int) {
	switch {
	case count == insistence-1 && s == syscall.SIGINT:
		// The write may block, and must not delay the next signal.
		go fmt.Fprintln(os.Stderr, "\nStill stopping. Press Ctrl-C once more to quit without cleaning up.")
	case count == insistence && (s == syscall.SIGINT || s == syscall.SIGTERM):
		os.Exit(Status(s))
	}
}
