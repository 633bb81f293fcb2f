package solo

import (
	"go/build"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// location is a line of the application's source. The zero value is an unknown line.
type location struct {
	file string
	line int
}

// String returns file:line, relative to the working directory if that is shorter.
func (l location) String() string {
	if l.file == "" {
		return ""
	}
	return storeprobe.Position(l.file, l.line)
}

// source returns the text of the line, or "" if the file cannot be read.
func (l location) source() string {
	b, _ := os.ReadFile(l.file)
	if lines := strings.Split(string(b), "\n"); l.line > 0 && l.line <= len(lines) {
		return strings.TrimSpace(lines[l.line-1])
	}
	return ""
}

// methodLocation returns where a method begins. It looks behind the wrappers that the compiler generates for value
// receivers and embedded fields.
func methodLocation(t reflect.Type, name string) location {
	if t == nil || t.Kind() == reflect.Interface {
		return location{}
	}
	m, ok := t.MethodByName(name)
	if !ok {
		return location{}
	}
	if f := runtime.FuncForPC(m.Func.Pointer()); f != nil {
		if file, line := f.FileLine(f.Entry()); strings.HasSuffix(file, ".go") {
			return location{file, line}
		}
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
		if _, ok := t.MethodByName(name); ok {
			return methodLocation(t, name)
		}
	}
	// If several embedded types have the method, it takes Go's rules of depth to choose, so no line is named.
	var embedded []reflect.Type
	for i := 0; t.Kind() == reflect.Struct && i < t.NumField(); i++ {
		f := t.Field(i)
		if f.Type.Kind() != reflect.Pointer && f.Type.Kind() != reflect.Interface {
			f.Type = reflect.PointerTo(f.Type)
		}
		if _, ok := f.Type.MethodByName(name); ok && f.Anonymous {
			embedded = append(embedded, f.Type)
		}
	}
	if len(embedded) != 1 {
		return location{}
	}
	return methodLocation(embedded[0], name)
}

// panicLocation returns the innermost line of a panic that is outside the standard library, and whether that line calls
// Block.Abort. callers is the stack of a deferred function during the panic.
func panicLocation(callers []uintptr) (at location, aborted bool) {
	frames, below := runtime.CallersFrames(callers), false
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		standard := strings.HasPrefix(f.Function, "runtime.") || strings.HasPrefix(f.Function, "internal/") ||
			strings.HasPrefix(f.File, filepath.ToSlash(build.Default.GOROOT)+"/src/")
		if below && strings.HasSuffix(f.Function, "/pbft.(*Block).Abort") {
			aborted = true
		} else if below && !standard && strings.HasSuffix(f.File, ".go") {
			return location{f.File, f.Line}, aborted
		}
		below = below || f.Function == "runtime.gopanic"
	}
	return location{}, aborted
}
