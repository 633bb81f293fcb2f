// Package panics describes the source line and the value of a panic, for an error message.
package panics

import (
	"fmt"
	"path/filepath"
	"reflect"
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

// Text returns at most 1,000 characters that describe the value of a panic. It does not panic itself.
func Text(value any) (text string) {
	text = fmt.Sprintf("a value of type %T", value)
	defer func() { _ = recover() }()
	switch v := value.(type) {
	case error:
		text = v.Error()
	case fmt.Stringer:
		text = v.String()
	default: // other kinds may contain a cycle, on which package fmt would overflow the stack
		if r := reflect.ValueOf(v); r.Kind() == reflect.String || r.CanInt() || r.CanUint() {
			text = fmt.Sprint(v)
		}
	}
	return fmt.Sprintf("%.1000s", text)
}
