package exec_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// budgetOf returns the budget of a block that has one request of each client from 0 to n-1.
func budgetOf(n int, chain byte, cache exec.ReplyCache) *exec.Budget {
	batch := exec.Batch{Point: message.Point{Chain: message.Digest{chain}}, Cache: cache}
	for i := range n {
		batch.Requests = append(batch.Requests, message.Request{Client: message.PublicKey{byte(i)}})
	}
	return new(exec.NewBudget(batch))
}

// allowance is that of the operations in fits.
const allowance = 640

func fits(b *exec.Budget, client, written, result int) bool {
	return b.Begin(message.PublicKey{byte(client)}, message.SessionID{Pos: uint32(client)}, 6) && b.Charge(written, result)
}

// Whatever clients charge, a block stays within its bound, and an operation within its allowance waits only for its own
// client (spec X14).
func TestBlockStaysWithinItsBudget(t *testing.T) {
	const operations, largest = 1000, 16 << 20
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		clients := 1 + r.IntN(100)
		b := budgetOf(clients, byte(seed), nil)
		refused := make([]bool, clients)
		total := 0
		for range operations {
			client := r.IntN(clients)
			size := r.IntN(largest >> r.IntN(20))
			if fits(b, client, size/2, size-size/2) {
				require.False(t, refused[client])
				total += size
				continue
			}
			require.True(t, refused[client] || size > allowance)
			refused[client] = true
		}
		require.LessOrEqual(t, total, operations*allowance+exec.SharedBytes+2*largest)
	}
}

// A greedy client leaves half of the shared bytes to the next (spec X14).
func TestGreedyClientsLeaveSomeToOthers(t *testing.T) {
	b := budgetOf(3, 0, nil)
	for client, want := range []int{16, 8, 4} {
		got := 0
		for got < 100 && fits(b, client, allowance+1<<20, 0) {
			got++
		}
		require.Equal(t, want, got)
	}
}

// An operation of any size is executed in its share of the blocks, although others always come first (spec X14).
func TestLastClientWinsTheLot(t *testing.T) {
	wins := 0
	for chain := range byte(200) {
		b := budgetOf(4, chain, nil)
		require.True(t, fits(b, 0, math.MaxInt, math.MaxInt))
		require.True(t, fits(b, 3, allowance, 0))
		if fits(b, 3, math.MaxInt, 0) {
			wins++
		}
		require.False(t, fits(b, 3, allowance+1, 0))
	}
	require.InDelta(t, 50, wins, 15)
}

// crampedCache has room for 40,000 bytes, and the unread bytes of each client.
type crampedCache []int

func (crampedCache) ReplyRoom() int                         { return 40_000 }
func (c crampedCache) CachedBytes(id message.SessionID) int { return c[id.Pos] }

// Unread results postpone only long results, and only those of their own client (spec X14).
func TestLongResultsNeedRoomInTheCache(t *testing.T) {
	b := budgetOf(3, 0, crampedCache{10_001, 10_000, 0})

	require.True(t, fits(b, 0, 1<<20, allowance))
	require.False(t, fits(b, 0, 0, allowance+1))
	require.True(t, fits(b, 1, 0, 1<<20))
	require.True(t, fits(b, 2, 0, 1000))
	require.False(t, fits(b, 2, 0, 1000))
}

// The answers to a block's ordered queries are bounded, and a client's flood leaves another's query answered (spec Q3).
func TestOrderedQueriesHaveABudget(t *testing.T) {
	r := opened(t)
	r.app.state = make([]byte, 512<<10)
	var flood []message.Request
	for number := range uint64(100) {
		flood = append(flood, query(alice, number+1))
	}

	r.execute(append(flood, query(bob, 1))...)

	codes := make(map[message.ReplyCode]int)
	for _, reply := range r.replies[:len(flood)] {
		codes[reply.Code]++
	}
	require.Equal(t, map[message.ReplyCode]int{message.ReplyOK: 34, message.ReplyForgotten: 66}, codes)
	require.Equal(t, message.ReplyOK, r.replies[len(flood)].Code)
}

// An operation stays postponed whatever it charges afterwards, because its writes may have been undone (spec X14).
func TestRefusedOperationStaysPostponed(t *testing.T) {
	b := budgetOf(1, 0, crampedCache{10_001})
	require.False(t, fits(b, 0, 0, allowance+1))

	require.False(t, b.Charge(0, 0))
	require.True(t, b.Postponed())
}
