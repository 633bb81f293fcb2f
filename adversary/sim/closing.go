package sim

import (
	"fmt"
	"io"
	"sync"

	"github.com/twothirds-bft/twothirds/pbft"
)

// An application that implements io.Closer is closed exactly once: when its replica replaces it, or when the run ends.
// As in a real replica's check of a snapshot, the error of Close is ignored.

// closeApp closes an instance that no replica runs.
func (w *World) closeApp(app pbft.Application) {
	if c, ok := app.(io.Closer); ok {
		w.callAside("Close", func() { _ = c.Close() })
	}
}

// callAside makes a call of the application that need not be part of an event. If it does not return, the run fails.
func (w *World) callAside(name string, call func()) {
	what := name + " called runtime.Goexit, for example through a failed test assertion"
	isolated(func() {
		defer func() {
			if p := recover(); p != nil {
				what = fmt.Sprint(name, " panicked: ", p)
			}
		}()
		call()
		what = ""
	})
	if what != "" {
		w.fail("app", what)
	}
}

// isolated calls f in its own goroutine and waits for it, because an application may call runtime.Goexit.
func isolated(f func()) {
	var done sync.WaitGroup
	done.Go(f)
	done.Wait()
}

// closeReplaced closes the instances of a process, except for the newest keep.
func (h *host) closeReplaced(keep int) {
	h.abandonSnapshot()
	for len(h.instances) > keep {
		app := h.instances[0]
		h.instances = h.instances[1:]
		h.w.closeApp(app)
	}
}

// closeApps closes the instances that are still open, and removes their directories.
func (w *World) closeApps() {
	for _, h := range w.hosts {
		h.discardState()
	}
}
