package caller

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// oneThread is a single-threaded driver that records what is sent to whom.
type oneThread struct {
	*Caller
	t     *testing.T
	now   clock.Instant
	asked []string
	last  message.Request
	ended []*Call
	bytes [4]int // of the operations that each member was sent
}

func newOneThread(t *testing.T, changes ...func(*Config)) *oneThread {
	w := &oneThread{t: t, now: clock.At(1)}
	cfg := config(1, 1, 1, 1)
	cfg.Unsigned = true
	cfg.Ended = func(x *Call) { w.ended = append(w.ended, x) }
	for _, change := range changes {
		change(&cfg)
	}
	w.Caller = New(cfg, w.now)
	w.turn()
	require.Empty(t, w.asked)
	w.Open()
	w.turn()
	require.Zero(t, w.Status().Session)
	w.answer("")
	require.NotZero(t, w.Status().Session)
	w.ended = nil
	return w
}

func (w *oneThread) turn() clock.Instant { return w.Turn(w.now, w) }

// Sign implements Shell.
func (w *oneThread) Sign(x *Call) (message.Digest, error) { return x.req.Digest(cluster), nil }

// Send implements Shell.
func (w *oneThread) Send(member int, m *message.Requests) bool {
	for i := range m.List {
		w.bytes[member] += len(m.List[i].Op)
	}
	w.last = m.List[len(m.List)-1]
	w.asked = append(w.asked, fmt.Sprintf("%d: %d", member, w.last.Number))
	return true
}

// answer makes f+1 members reply to the last request.
func (w *oneThread) answer(result string) {
	for i := range 2 {
		w.Hear(i, &message.Replies{List: []message.Reply{{
			Replica: w.members.At(i).ID, Request: w.last.Digest(cluster), Seq: 1, Session: message.SessionID{Seq: 1},
			Number: w.last.Number, Result: []byte(result),
		}}}, w.now)
	}
	w.asked = nil
}

// A Caller that is driven by Turn sends a request to one member, broadcasts it after a timeout, and accepts f+1
// matching replies.
func TestTurn(t *testing.T) {
	w := newOneThread(t)
	o := &Op{Data: []byte("operation")}
	require.NoError(t, w.Submit(o))
	require.Empty(t, w.asked, "nothing is sent before the turn")
	due := w.turn()
	require.Equal(t, []string{"0: 1"}, w.asked)
	require.Equal(t, w.now.Add(RetryMin), due)
	w.now, w.asked = due, nil
	require.True(t, w.turn().After(w.now))
	require.Equal(t, []string{"1: 1", "2: 1", "3: 1"}, w.asked, "member 0 holds it")
	require.Empty(t, w.ended)
	w.answer("done")
	require.Equal(t, []*Call{o.Call()}, w.ended)
	result, err := o.Outcome()
	require.NoError(t, err)
	require.Equal(t, "done", string(result))
}

// Timeouts grow with an unusual number of bytes, up to their bound. A steady load fails over as fast as a small one.
func TestUnusualBytesStretchTheTimeout(t *testing.T) {
	w := newOneThread(t)
	w.cfg.OpBytesMax = 1 << 20
	timeout := func(bytes int) clock.Duration {
		o := &Op{Data: make([]byte, bytes)}
		require.NoError(t, w.Submit(o))
		w.turn()
		defer w.answer("done")
		return o.Call().due.Sub(w.now)
	}

	require.Equal(t, 4*RetryMin, timeout(4<<10))
	require.Equal(t, 64*RetryMin, timeout(64<<10), "the default bound stretches")
	for range 5 {
		timeout(64 << 10)
	}
	require.Equal(t, RetryMin, timeout(64<<10))
	require.Zero(t, w.numberedBytes)
}

// The backlog of a dead target does not count as a burst, so it does not delay the broadcast.
func TestBacklogIsNoBurst(t *testing.T) {
	w := newOneThread(t)
	submit := func() {
		require.NoError(t, w.Submit(&Op{Data: []byte("operation")}))
		w.turn()
		w.now = w.now.Add(clock.Millisecond)
	}
	for range 50 {
		submit()
		w.answer("done")
	}
	start := w.now
	for len(w.asked) == 0 || w.asked[len(w.asked)-1][0] == '0' {
		submit()
		w.now = w.now.Add(20 * clock.Millisecond)
		require.Less(t, w.now.Sub(start), 2*RetryMin)
	}
}
