package rpc

import (
	"context"

	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
)

// pipelineMax bounds the replies that wait behind the oldest one that a socket owes. It then reads no further call.
const pipelineMax = 64

// enqueuer is a Backend that fixes the order of a transaction long before it can reply.
type enqueuer interface {
	// Enqueue begins BroadcastSync, which is also its BroadcastAsync, and returns the rest. The reply is small.
	Enqueue(ctx context.Context, tx types.Tx) func() (*ctypes.ResultBroadcastTx, error)
}

// pipeline begins a broadcast and leaves its reply to another goroutine. It reports false, and does nothing, if the
// call is of any other kind.
func (s *socket) pipeline(c request) bool {
	b, ok := s.backend.(enqueuer)
	if !ok || c.Method != "broadcast_tx_sync" && c.Method != "broadcast_tx_async" || len(c.ID) > idBytesMax {
		return false
	}
	p := c.parse(routes[c.Method].params)
	id, tx := c.ID, p.tx()
	if p.number(MinHeight) > 0 || p.err != nil || s.ctx.Err() != nil {
		return false
	}
	ctx, cancel := context.WithTimeoutCause(s.ctx, Timeout, errTimeout)
	wait := b.Enqueue(ctx, tx)
	s.owed.Add(1)
	s.replies <- func() {
		defer s.owed.Done()
		defer cancel()
		result, err := wait()
		if id != nil {
			s.send(respond(id, result, err))
		}
	}
	return true
}
