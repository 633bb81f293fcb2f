// Package watchdog notices that a test has stopped making progress, and finds the call that has not returned.
//
// It reads the stacks of goroutines. Wrapping the application would be simpler, but would hide its type and its
// optional interfaces from invariants and from the simulator.
package watchdog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"go/build"
	"path"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"time"
)

// ticks is how often the watchdog looks for progress before it gives up. Counting looks and not time keeps it from
// firing after the process was suspended, for example by a debugger.
const ticks = 30

const label = "twothirds check"

var watchdogs atomic.Uint64

// Watchdog watches one function and the goroutines that it starts.
type Watchdog struct {
	patience time.Duration
	id       string
	progress atomic.Bool
}

// New returns a watchdog that gives up after patience without progress.
func New(patience time.Duration) *Watchdog {
	return &Watchdog{patience: patience, id: fmt.Sprint(watchdogs.Add(1))}
}

// Progress says that the work has advanced. It is cheap, and safe for concurrent use.
func (w *Watchdog) Progress() {
	if !w.progress.Load() {
		w.progress.Store(true)
	}
}

// Run calls f in a new goroutine and waits for it. If the work stops advancing, Run abandons f and returns an error
// that names the call. A goroutine that changes its profiler labels must derive them from ctx.
func (w *Watchdog) Run(f func(ctx context.Context)) error {
	if now := time.Now(); now == now.Round(0) { //nolint:staticcheck // only == compares the monotonic readings
		f(context.Background()) // this is a synctest bubble, whose clock jumps and has no monotonic reading
		return nil
	}
	ended := make(chan error, 1)
	go pprof.Do(context.Background(), pprof.Labels(label, w.id), func(ctx context.Context) {
		err := errors.New("the constructor, a workload or an invariant called runtime.Goexit, as a failed test assertion does")
		defer func() { ended <- err }()
		f(ctx)
		err = nil
	})
	tick := time.NewTicker(w.patience / ticks)
	defer tick.Stop()
	for idle := 0; idle < ticks; {
		select {
		case err := <-ended:
			return err
		case <-tick.C:
			idle++
			if w.progress.Swap(false) {
				idle = 0
			}
		}
	}
	return w.explain()
}

// explain describes where the watched goroutines are stuck.
func (w *Watchdog) explain() error {
	var profile bytes.Buffer
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a buffer does not fail
	var all, calls, stuck []string
	for stack := range strings.SplitSeq(profile.String(), "\n\n") {
		if !strings.Contains(stack, fmt.Sprintf("%q:%q", label, w.id)) {
			continue
		}
		frames := parse(stack)
		all = append(all, format(frames))
		if call := outsideLibrary(frames); call != nil {
			calls, stuck = append(calls, path.Base(call[len(call)-1].function)), append(stuck, format(call))
		}
	}
	if len(calls) == 0 {
		return fmt.Errorf("the test has not advanced for %v\n\nits goroutines\n%s", w.patience, strings.Join(all, "\n"))
	}
	return fmt.Errorf("%s has not returned for %v\n\nwhere it is\n%s\nwhat to do\n"+
		"     Look for an endless loop, or for a lock or a transaction that an earlier call has not released",
		strings.Join(calls, " or "), w.patience, strings.Join(stuck, "\n"))
}

type frame struct{ function, line string }

var (
	framePattern = regexp.MustCompile(`(?m)^#\t0x\w+\t+(.+)\+0x\w+\t+(.+)$`)
	// library matches the functions that call an application, a workload or an invariant.
	library = regexp.MustCompile(`^github\.com/twothirds-bft/twothirds/(adversary(/sim|/solo|/shrink|/story|/internal/\w+)?|(pbft|internal/protocol)(/[a-z/]+)?|internal/server/storeprobe)\.`)
)

// parse returns the frames of one stack of a goroutine profile, the innermost first.
func parse(stack string) (frames []frame) {
	for _, m := range framePattern.FindAllStringSubmatch(stack, -1) {
		frames = append(frames, frame{m[1], m[2]})
	}
	return frames
}

// standard reports whether a frame is in the standard library. With -trimpath, only its package's path shows that.
func (f frame) standard() bool {
	if root := build.Default.GOROOT; root != "" && filepath.IsAbs(f.line) {
		return strings.HasPrefix(f.line, filepath.ToSlash(root)+"/src/")
	}
	first, _, _ := strings.Cut(f.line, "/")
	return !filepath.IsAbs(f.line) && !strings.Contains(first, ".")
}

// outsideLibrary returns the part of a stack up to the outermost function of the user that the library has called, or
// nil. The background goroutines of a database have none.
func outsideLibrary(frames []frame) []frame {
	entered := false
	for i := len(frames) - 1; i >= 0; i-- {
		if library.MatchString(frames[i].function) {
			entered = true
		} else if entered && !frames[i].standard() {
			return frames[:i+1]
		}
	}
	return nil
}

func format(frames []frame) string {
	var b strings.Builder
	for _, f := range frames {
		fmt.Fprintf(&b, "     %s   %s\n", path.Base(f.function), f.line)
	}
	return b.String()
}
