package limits

import (
	"math"
	"os"
	"runtime/debug"
	"sync"
)

const (
	unlimited int64 = math.MaxInt64
	// outsideHeap is the usual need of the program's code, its threads, and Pebble if it is built with cgo.
	outsideHeap = 128 << 20
	// assumedMemory stands for the machine's memory where that is unknown.
	assumedMemory = 4 << 30
)

// A process has two kinds of limits on its memory. The operating system kills or stalls a process that exceeds an
// enforced limit, so that limit determines the budgets and Go's soft limit. An advisory limit does not say how much
// memory there is, so it can only lower the budgets.
var (
	enforcedLimit = sync.OnceValue(readEnforcedLimit)
	reclaimLimit  = sync.OnceValue(readReclaimLimit)
)

// advisoryLimit returns the lesser of the cgroup's soft limit, and the one that GOMEMLIMIT or the program has chosen
// for Go. The result is not cached, because a program may choose at any time.
func advisoryLimit() int64 {
	heap.Lock()
	defer heap.Unlock()
	if heap.owned() {
		return reclaimLimit()
	}
	return min(reclaimLimit(), debug.SetMemoryLimit(-1))
}

// StateBytesMin is the least budget for the state. It has space for Pebble's smallest memtables and for some cache.
const StateBytesMin = 8 << 20

// StateBytes returns the default budget for the caches and memtables of package state. It is a quarter of the least
// limit, because the clients and the rest of the heap need the remainder. Without an enforced limit, it is at most a tenth
// of the machine's memory, because other processes may run there.
func StateBytes() int64 {
	available := stateBytes(enforcedLimit(), machineMemory())
	return max(min(available, advisoryLimit()/4), StateBytesMin)
}

// MemoryBytes returns the enforced limit on the process's memory, or the machine's memory if that is less.
func MemoryBytes() int64 { return min(enforcedLimit(), machineMemory()) }

func stateBytes(limit, machine int64) int64 {
	if limit >= machine {
		return machine / 10
	}
	return limit / 4
}

// ClientBytes returns the default budget for the unfinished frames and unsent replies of all clients. It is an eighth
// of the least limit, and at most 256 MiB. Frames that are being handled come on top, so long frames and
// replies together can reach about three times this figure, besides the messages that are decoded from them.
func ClientBytes() int { return clientBytes(min(enforcedLimit(), advisoryLimit())) }

func clientBytes(limit int64) int { return int(min(limit/8, 256<<20)) }

var heap heapLimit

// heapLimit is the state of Go's soft limit.
type heapLimit struct {
	sync.Mutex

	limit    int64 // on the process, if LimitHeap has set the soft limit; otherwise 0
	reserved int64 // by ReserveOutsideHeap
}

// owned reports whether LimitHeap has set the soft limit, and the program has not replaced it since.
func (h *heapLimit) owned() bool {
	return h.limit != 0 && debug.SetMemoryLimit(-1) == softLimit(h.limit, h.reserved)
}

// LimitHeap sets Go's soft memory limit, so that garbage does not take the process beyond its own limit. It does
// nothing if there is no such limit, or if GOMEMLIMIT or the program has made a choice.
func LimitHeap() { limitHeap(enforcedLimit()) }

func limitHeap(limit int64) {
	heap.Lock()
	defer heap.Unlock()
	chosen := os.Getenv("GOMEMLIMIT") != "" || debug.SetMemoryLimit(-1) != unlimited
	if limit != unlimited && !chosen {
		heap.limit = limit
		debug.SetMemoryLimit(softLimit(limit, heap.reserved))
	}
}

// ReserveOutsideHeap lowers the soft limit of LimitHeap for memory that Go does not count, until the result is called.
func ReserveOutsideHeap(bytes int64) (release func()) {
	add := func(bytes int64) {
		heap.Lock()
		defer heap.Unlock()
		if !heap.owned() {
			heap.limit = 0
		}
		heap.reserved += bytes
		if heap.limit != 0 {
			debug.SetMemoryLimit(softLimit(heap.limit, heap.reserved))
		}
	}
	add(bytes)
	return func() { add(-bytes) }
}

// softLimit leaves the heap at least half of the limit. Half of the usual reserve is meant for a database.
func softLimit(limit, reserved int64) int64 {
	usual := reserve(limit, outsideHeap)
	return max(limit-max(usual, usual/2+reserved), limit/2)
}
