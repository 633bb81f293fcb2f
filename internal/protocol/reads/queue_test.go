package reads

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

func key(i int) message.PublicKey { return message.PublicKey{byte(i), byte(i >> 8)} }

// drain returns the IDs of the reads that are ready, in their order.
func drain(q *Queue) (ids []uint64) {
	for p := q.Next(); p != nil; p = q.Next() {
		ids = append(ids, p.Read.ID)
	}
	return ids
}

// A read waits for the read point at its arrival, and not for a later one. A view change that lowers the point releases
// it (spec Q1).
func TestReadWaitsForItsPoint(t *testing.T) {
	var q Queue
	q.SetPoint(Point{Seq: 5, Tip: 9})
	q.Add(key(0), &message.Read{ID: 1})
	q.SetPoint(Point{Seq: 8, Tip: 9})
	q.Add(key(0), &message.Read{ID: 2})
	q.Executed(4)
	require.Empty(t, drain(&q))
	q.Executed(5)
	require.Equal(t, []uint64{1}, drain(&q))
	q.SetPoint(Point{Seq: 5, Tip: 5})
	require.Equal(t, []uint64{2}, drain(&q))
}

// A replica abstains from linearizable reads of other epochs and while it may not answer, but never from stale reads.
// The point of another epoch releases nothing (spec Q2, Q5).
func TestAbstention(t *testing.T) {
	var q Queue
	q.SetPoint(Point{Epoch: 1, Seq: 5, Tip: 5})
	require.False(t, q.Add(key(0), &message.Read{Epoch: 0}))
	require.False(t, q.Add(key(0), &message.Read{Epoch: 2}))
	require.True(t, q.Add(key(0), &message.Read{Epoch: 1, ID: 1}))
	q.SetPoint(Point{Epoch: 2, Abstains: true})
	require.False(t, q.Add(key(0), &message.Read{Epoch: 2}))
	require.True(t, q.Add(key(0), &message.Read{Stale: true, ID: 2}))
	require.Equal(t, []uint64{2}, drain(&q))
}

// Each client with ready reads gets one of them answered before any gets a second (spec Q4).
func TestClientsTakeTurns(t *testing.T) {
	var q Queue
	for _, id := range []uint64{10, 11, 12, 20, 21, 30} {
		q.Add(key(int(id/10)), &message.Read{ID: id})
	}
	require.Equal(t, []uint64{10, 20, 30, 11, 21, 12}, drain(&q))
}

// Reads that wait for a quorum are bounded for each client and in total, and leave space for stale reads (spec D1, Q5).
func TestQueueIsBounded(t *testing.T) {
	var q Queue
	q.SetPoint(Point{Seq: 1, Tip: 1})
	for range 100 {
		q.Add(key(0), new(message.Read))
	}
	require.Len(t, q.waiting, clientReadsMax)
	long := [][]byte{make([]byte, 1<<20)}
	for i := range 100 {
		q.Add(key(i), &message.Read{Queries: long})
	}
	require.InDelta(t, 2*queueBytes, q.bytes, 1<<20)

	for id := range uint64(100) {
		q.Add(key(0), &message.Read{ID: id, Stale: true})
	}
	require.Equal(t, clientReadsMax, q.Ready())
	for i := range 100 {
		q.Add(key(i), &message.Read{Stale: true, Queries: long})
	}
	require.InDelta(t, 2*queueBytes, q.readyBytes, 1<<20)

	require.False(t, q.Add(key(1000), &message.Read{Stale: true}), "a client that is kept out learns so, and can order its query")
	require.True(t, q.Add(key(0), &message.Read{Stale: true}))
}

// Under random inputs, a read is released exactly when the replica has executed a read point and a tip that it has had
// since the read arrived, and nothing stays behind (spec Q1, Q5).
func TestQueueAgainstModel(t *testing.T) {
	type wait struct{ point, until message.Seq }
	for seed := range uint64(200) {
		var (
			q        Queue
			point    Point
			executed message.Seq
		)
		rnd, model := rand.New(rand.NewPCG(seed, 0)), make(map[uint64]wait)
		near := func() message.Seq { return executed + message.Seq(rnd.IntN(4)) }
		for id := range uint64(100) {
			switch step := rnd.IntN(4); {
			case step == 0 || id == 99:
				executed += message.Seq(1 + 9*(id/99))
				q.Executed(executed)
			case step == 1:
				point.Seq = near()
				point.Tip = max(point.Seq, near())
				q.SetPoint(point)
				for id, w := range model {
					model[id] = wait{min(w.point, point.Seq), min(w.until, point.Tip)}
				}
			default:
				m := &message.Read{ID: id, Stale: rnd.IntN(2) == 0, AtLeast: near()}
				w := wait{until: min(m.AtLeast, point.Tip)}
				if !m.Stale {
					w.point = point.Seq
				}
				q.Add(key(rnd.IntN(8)), m)
				model[id] = w
			}
			var want []uint64
			for id, w := range model {
				if executed >= max(w.point, w.until) {
					want = append(want, id)
					delete(model, id)
				}
			}
			require.ElementsMatch(t, want, drain(&q), "seed %d", seed)
		}
		require.Zero(t, len(q.clients)+len(q.waiting)+len(q.turns)+q.bytes+q.readyBytes, "seed %d", seed)
	}
}

// The copies of a read that has not been answered yet get one answer (spec Q4).
func TestRetransmissionsShareAnAnswer(t *testing.T) {
	var q Queue
	q.SetPoint(Point{Seq: 1, Tip: 1})
	for range 2 { // they wait for a block, and then they are ready at once
		for _, id := range []uint64{1, 1, 2, 1} {
			q.Add(key(0), &message.Read{ID: id})
		}
		q.Add(key(1), &message.Read{ID: 1})
		q.Executed(1)
		require.Equal(t, []uint64{1, 1, 2}, drain(&q))
		require.Zero(t, q.bytes)
		require.Empty(t, q.clients)
	}
}

// A client's limit holds whatever other clients do, and although its stale reads are answered meanwhile (spec D1).
func TestWaitingReadsStayCounted(t *testing.T) {
	var q Queue
	q.SetPoint(Point{Seq: 1, Tip: 1})

	for range 2 * clientReadsMax {
		q.Add(key(0), new(message.Read))
		q.Add(key(0), &message.Read{Stale: true})
		q.Add(key(1), &message.Read{Stale: true})
		drain(&q)
	}

	require.Len(t, q.waiting, clientReadsMax)
}

// The question whether a replica understands hashes gets its response at once, and takes no turn (spec Q6).
func TestQuestionAboutHashesIsNotQueued(t *testing.T) {
	var q Queue
	q.SetPoint(Point{})

	require.False(t, q.Add(key(0), &message.Read{ID: 1, Hashes: true}))
	require.True(t, q.Add(key(0), &message.Read{ID: 2, Hashes: true, Queries: [][]byte{nil}}))

	require.Equal(t, []uint64{2}, drain(&q))
}

// A withdrawal removes the ready and the waiting copies of its READ, and nobody else's. The queue then forgets their client
// (spec Q8).
func TestWithdrawal(t *testing.T) {
	var q Queue
	q.Add(key(0), &message.Read{ID: 1})
	q.Add(key(1), &message.Read{ID: 1})
	q.SetPoint(Point{Seq: 5, Tip: 5})
	q.Add(key(0), &message.Read{ID: 1})

	require.False(t, q.Add(key(0), &message.Read{ID: 1, Hashes: true}))
	require.False(t, q.Add(key(1), &message.Read{ID: 1, Hashes: true, Stale: true}), "that names a request")
	q.Executed(5)

	require.Equal(t, key(1), q.Next().Client)
	require.Nil(t, q.Next())
	require.Empty(t, q.clients)
	require.Zero(t, q.bytes+q.readyBytes)
}
