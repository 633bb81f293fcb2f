package limits

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Go collects once the garbage equals the live heap. The caches of package state lie outside the heap, so a replica or a
// gateway has only a few live megabytes, and would collect after every dozen long answers. This file therefore chooses the
// percentage of GOGC anew after each collection. A fixed higher one would also multiply the memory in a flood.

const (
	// garbageBytes is how much garbage may gather in a process without a small limit on memory.
	garbageBytes = 48 << 20
	// defaultPercent is Go's default for GOGC, and heapBytesMin the heap that it allows in any case.
	defaultPercent = 100
	heapBytesMin   = 4 << 20
)

// GatherGarbage lets garbage gather to a floor between collections, for the rest of the process. It does nothing if GOGC is
// set, or while the program has its own percentage from debug.SetGCPercent.
func GatherGarbage() {
	if os.Getenv("GOGC") != "" {
		return
	}
	p := &percentage{chosen: defaultPercent}
	p.followByFinalizers()
	p.followByCleanups()
}

// percentage is the setting of the collector.
type percentage struct {
	mu     sync.Mutex
	chosen int64
}

// followByFinalizers chooses now, and early after each collection. An object with a pointer shares its memory with no other.
func (p *percentage) followByFinalizers() {
	p.choose()
	runtime.SetFinalizer(new(*byte), func(**byte) { p.followByFinalizers() })
}

// followByCleanups goes on if a finalizer of the program blocks all others. It is not enough by itself, because a cleanup waits for
// the end of the sweep, which a busy process reaches only just before its next collection.
func (p *percentage) followByCleanups() {
	p.choose()
	runtime.AddCleanup(new(*byte), (*percentage).followByCleanups, p)
}

// choose sets the percentage, unless it is no longer the one chosen last. Later calls still matter then, because a program may
// restore the high percentage that it has found.
func (p *percentage) choose() {
	p.mu.Lock()
	defer p.mu.Unlock()
	samples := []metrics.Sample{
		{Name: "/gc/gogc:percent"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	next := nextPercent(p.chosen, value(1)+value(2)+value(3), garbageFloor(min(enforcedLimit(), advisoryLimit())))
	if value(0) != p.chosen || next == p.chosen {
		return // each change stops the world
	}
	if found := debug.SetGCPercent(int(next)); int64(found) != p.chosen {
		debug.SetGCPercent(found) // the program has chosen just now
		return
	}
	p.chosen = next
}

func garbageFloor(limit int64) int64 { return min(garbageBytes, limit/16) }

// nextPercent returns a percentage that allows between three quarters of the floor and all of it, or else the default.
// It prefers the current one.
func nextPercent(current, live, floor int64) int64 {
	most := 100 * floor / max(live, heapBytesMin)
	if current <= most && current >= most*3/4 {
		return current
	}
	return max(most*7/8, defaultPercent)
}
