// Package panics finds the source line at which the application panicked, for an error message.
package panics

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
)

// Site returns the file and line of the panic that its caller, a deferred function, has recovered.
func Site() string {
	pcs := make([]uintptr, 32)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs)]) // without Callers, this function and its caller
	for {
		f, more := frames.Next()
		if !more || !strings.HasPrefix(f.Function, "runtime.") {
			return fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line)
		}
	}
}
