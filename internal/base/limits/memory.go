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

var memoryLimit = sync.OnceValue(readMemoryLimit)

// StateBytes returns the default budget for the caches and memtables of package state. It is a quarter of the memory
// limit, because the clients and the rest of the heap need the remainder. Without a limit, it is a tenth of the machine's
// memory, because other processes may run there.
func StateBytes() int64 { return stateBytes(memoryLimit(), machineMemory()) }

// MemoryBytes returns the limit on the process's memory, or the machine's memory if that is less.
func MemoryBytes() int64 { return min(memoryLimit(), machineMemory()) }

func stateBytes(limit, machine int64) int64 {
	if limit >= machine {
		return machine / 10
	}
	return limit / 4
}

// ClientBytes returns the default budget for the unfinished frames and unsent replies of all clients. It is an eighth
// of the limit on memory, and at most 256 MiB. Frames that are being handled come on top, so long frames and
// replies together can reach about three times this figure, besides the messages that are decoded from them.
func ClientBytes() int { return clientBytes(memoryLimit()) }

func clientBytes(limit int64) int { return int(min(limit/8, 256<<20)) }

// heap is the state of the soft limit.
var heap struct {
	sync.Mutex

	limit    int64 // on the process, if LimitHeap has set the soft limit; otherwise 0
	reserved int64 // by ReserveOutsideHeap
}

// LimitHeap sets Go's soft memory limit, so that garbage does not take the process beyond its own limit. It does
// nothing if there is no such limit, or if GOMEMLIMIT or the program has made a choice.
func LimitHeap() { limitHeap(memoryLimit()) }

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
