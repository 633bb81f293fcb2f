package virtual_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// prefers is the number of replicas that a client tells not to reply. They still do, because it is alone (spec H2).
const prefers = 2

// Sequential operations have exact costs. Each replica signs a PREPARE and a COMMIT for each, and a CHECKPOINT every
// 128 blocks. The body and each vote go to three replicas.
func TestSpend(t *testing.T) {
	longtest.Slow(t)
	work := virtual.Work{Clients: 1, Outstanding: 1, Payload: 1000, Operations: 256}
	s, err := virtual.Spend(t.Context(), virtual.Config{}, work)
	require.NoError(t, err)
	require.Equal(t, 256, s.Operations)
	require.Equal(t, uint64(4*256), s.Executed)
	require.Equal(t, uint64(4*256), s.Blocks)
	require.Equal(t, uint64(4*(2*256+2)), s.Signed)
	require.GreaterOrEqual(t, s.Frames, 256*(3+8*3))
	require.Equal(t, 256*(1+4)+prefers, s.Letters, "asked of one, answered by all")
	require.GreaterOrEqual(t, s.Turns, int(s.Syncs))

	again, err := virtual.Spend(t.Context(), virtual.Config{}, work)
	require.NoError(t, err)
	require.Equal(t, s, again)

	work.Idle = 10 * time.Second
	idle, err := virtual.Spend(t.Context(), virtual.Config{}, work)
	require.NoError(t, err)
	require.Equal(t, s.Signed, idle.Signed, "idle replicas sign nothing")
	require.GreaterOrEqual(t, idle.Turns, s.Turns)

	work.Silent, work.Idle = 1, 0
	s, err = virtual.Spend(t.Context(), virtual.Config{}, work)
	require.NoError(t, err)
	require.Equal(t, uint64(3*256), s.Executed)
}

// Each replica verifies a client's signature once, either when it receives the request or when it receives the block.
func TestSpendSigned(t *testing.T) {
	work := virtual.Work{Clients: 1, Outstanding: 1, Operations: 64}
	plain, err := virtual.Spend(t.Context(), virtual.Config{}, work)
	require.NoError(t, err)
	signed, err := virtual.Spend(t.Context(), virtual.Config{Signed: true}, work)
	require.NoError(t, err)
	require.InDelta(t, 4*64, signed.Verified-plain.Verified, 8, "the plain ones are votes")
}

func TestSpendErrors(t *testing.T) {
	longtest.Slow(t)
	_, err := virtual.Spend(t.Context(), virtual.Config{Replicas: 3}, virtual.Work{Clients: 1, Outstanding: 1, Operations: 1})
	require.ErrorIs(t, err, virtual.ErrConfig)
	_, err = virtual.Spend(t.Context(), virtual.Config{}, virtual.Work{})
	require.ErrorIs(t, err, benchmarks.ErrLoad)
	_, err = virtual.Spend(t.Context(), virtual.Config{}, virtual.Work{Clients: 1, Outstanding: 1, Operations: 1, Silent: 2})
	require.Error(t, err, "two of four are no quorum")
}

// Concurrent operations share a request. A request costs one frame to the primary and one from each replica, and its
// fixed CPU cost is paid once.
func TestBundles(t *testing.T) {
	longtest.Slow(t)
	work := virtual.Work{Clients: 1, Payload: 256, Operations: 504}
	for outstanding, frames := range map[int]int{1: 5 * 504, 2: 5 * 252, 14: 5 * 36} {
		work.Outstanding = outstanding
		s, err := virtual.Spend(t.Context(), virtual.Config{}, work)
		require.NoError(t, err)
		require.Equal(t, 504, s.Operations)
		require.Equal(t, uint64(4*504), s.Executed, "operations, not requests")
		require.InDelta(t, frames, s.Letters, prefers)
	}
	free := virtual.Costs{Request: time.Millisecond, Operation: time.Microsecond}
	s, err := virtual.Spend(t.Context(), virtual.Config{Costs: &free}, virtual.Work{Clients: 1, Outstanding: 20, Operations: 100})
	require.NoError(t, err)
	require.Equal(t, 4*5*(time.Millisecond+19*time.Microsecond), s.CPU)
}

// Once the window has grown, a request has as many operations as fit: here 252 of 256 bytes in 64 KiB.
func TestBundlesGrowWithTheWindow(t *testing.T) {
	const full, growing = 40, 8
	s, err := virtual.Spend(t.Context(), virtual.Config{}, virtual.Work{Clients: 1, Outstanding: full * 252, Payload: 256, Operations: 1})
	require.NoError(t, err)
	require.LessOrEqual(t, s.Letters, 5*(full+growing))
}

// Operations that exceed the window, one request or one frame are split over several, and all are answered in order.
func TestBundlesAreFull(t *testing.T) {
	longtest.Slow(t)
	for payload, requests := range map[int]int{0: 2, 256: 6, 40_000: 300} {
		s, err := virtual.Spend(t.Context(), virtual.Config{Log: "memory"}, virtual.Work{Clients: 1, Outstanding: 300, Payload: payload, Operations: 1})
		require.NoError(t, err)
		require.Equal(t, 300, s.Operations)
		require.Equal(t, uint64(4*300), s.Executed)
		require.GreaterOrEqual(t, s.ClientBytes, uint64(300*payload), payload)
		require.LessOrEqual(t, s.ClientBytes, uint64(300*(payload+4+4*12)+requests*1000), payload)
	}
	r := play(t, virtual.Config{}, benchmarks.Load{Clients: 4, Outstanding: 300, Payload: 16, For: 100 * time.Millisecond})
	require.Equal(t, r.Submitted, r.Ordered)
}
