package reads

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A replica holds only a client's newest WATCH, until its event exists or the client has left (spec W4).
func TestWatchesAreBounded(t *testing.T) {
	longtest.Slow(t)
	var q Queue
	stays := message.PublicKey{1}
	connected := func(key message.PublicKey) bool { return key == stays }
	for after := range uint64(100) {
		q.AddWatch(stays, &message.Watch{After: after})
		q.AddWatch(stays, &message.Watch{After: after})
		p := q.Next()
		if after%2 == 0 {
			q.AddWatch(stays, &message.Watch{After: after})
		}
		q.Park(p, connected)
		require.Equal(t, 1, q.Ready()+q.Parked())
	}
	for i := range 200 {
		q.AddWatch(message.PublicKey{2, byte(i)}, &message.Watch{After: 1000})
		q.Park(q.Next(), connected)
		require.LessOrEqual(t, len(q.watches.of), 2)
	}
	q.Emitted(99)
	require.Zero(t, q.Ready())
	q.Emitted(100)
	require.Equal(t, stays, q.Next().Client)
	require.Zero(t, q.Ready()+q.bytes+q.readyBytes+len(q.clients))

	const most = 2 * queueBytes / readOverhead
	for i := range most + 1 {
		q.AddWatch(message.PublicKey{3, byte(i), byte(i >> 8), byte(i >> 16)}, new(message.Watch))
	}
	require.Equal(t, most, q.Ready())
}

// A client has one WATCH in the queue, whatever reads it sends beside it and whatever other clients do (spec W4).
func TestWatchBesideReads(t *testing.T) {
	var q Queue
	q.Add(key(0), &message.Read{ID: 1})
	q.AddWatch(key(0), &message.Watch{ID: 2})
	q.Add(key(0), &message.Read{ID: 3})
	require.EqualValues(t, 1, q.Next().Read.ID)
	q.AddWatch(key(1), &message.Watch{ID: 4})

	q.AddWatch(key(0), &message.Watch{ID: 5})

	require.Equal(t, 3, q.Ready())
	require.EqualValues(t, 5, q.Next().Watch.ID)
}
