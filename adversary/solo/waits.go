package solo

import (
	"flag"
	"runtime"
	"strings"
)

// waits reports whether an application waits for other goroutines in Execute or Query. Such an application cannot run
// in a synctest bubble: if a goroutine outside the bubble answers it, the process crashes. If the probe fails, the
// application is assumed to wait.
func (x *Tester) waits(blocks [][]Op) bool {
	if f := flag.Lookup("test.blockprofile"); f == nil || f.Value.String() == "" {
		runtime.SetBlockProfileRate(1)
		defer runtime.SetBlockProfileRate(0)
	}
	before := blocked()
	answered := x.probe(func(a *actor) { a.performAll(newScript(blocks[:min(len(blocks), 8)], 0)) })
	return blocked() > before || !answered
}

// blocked returns how often the block profile shows an actor waiting for its application.
func blocked() (n int64) {
	var records []runtime.BlockProfileRecord
	size, ok := runtime.BlockProfile(nil)
	for !ok {
		records = make([]runtime.BlockProfileRecord, size+64)
		size, ok = runtime.BlockProfile(records)
	}
	for _, r := range records[:size] {
		frames := runtime.CallersFrames(r.Stack())
		for more := true; more; {
			var f runtime.Frame
			if f, more = frames.Next(); strings.HasSuffix(f.Function, "solo.(*actor).perform") {
				n += r.Count
				break
			}
		}
	}
	return n
}
