package pbft

import (
	"sync"

	"github.com/twothirds-bft/twothirds/pbft/internal/goroutine"
)

// lentBlocks has the blocks that the replicas of this process are executing, by goroutine. A Block that an
// application builds for a module has nothing else that would lead to the replica, or tell it from a test's.
var lentBlocks = struct {
	sync.Mutex

	of map[int64]*Block
}{of: make(map[int64]*Block)}

// setLent records the block that the calling goroutine executes, which may be nil. It returns the previous one.
func setLent(b *Block) (previous *Block) {
	id := goroutine.ID()
	lentBlocks.Lock()
	defer lentBlocks.Unlock()
	previous = lentBlocks.of[id]
	lentBlocks.of[id] = b
	if b == nil {
		delete(lentBlocks.of, id)
	}
	return previous
}

// findLent returns the block that the calling goroutine executes, or nil, and whether any goroutine executes one.
func findLent() (own *Block, executing bool) {
	id := goroutine.ID()
	lentBlocks.Lock()
	defer lentBlocks.Unlock()
	return lentBlocks.of[id], len(lentBlocks.of) > 0
}
