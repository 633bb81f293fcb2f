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
)

var memoryLimit = sync.OnceValue(readMemoryLimit)

// CacheBytes returns the default size of the database's cache.
func CacheBytes() int64 { return min(reserve(memoryLimit(), outsideHeap)/2, 64<<20) }

// ClientBytes returns the default budget for the unfinished frames and unsent replies of all clients. It is an eighth
// of the limit on memory, and at most 256 MiB. Frames that are being handled come on top, so long frames and
// replies together can reach about three times this figure, besides the messages that are decoded from them.
func ClientBytes() int { return clientBytes(memoryLimit()) }

func clientBytes(limit int64) int { return int(min(limit/8, 256<<20)) }

// LimitHeap sets Go's soft memory limit, so that garbage does not take the process beyond its own limit. It does
// nothing if there is no such limit, or if GOMEMLIMIT or the program has made a choice.
func LimitHeap() { limitHeap(memoryLimit()) }

func limitHeap(limit int64) {
	chosen := os.Getenv("GOMEMLIMIT") != "" || debug.SetMemoryLimit(-1) != unlimited
	if limit != unlimited && !chosen {
		debug.SetMemoryLimit(limit - reserve(limit, outsideHeap))
	}
}
