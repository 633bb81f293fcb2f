package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// complainer is a driver that records PREFERs. Some members answer its pings.
type complainer struct {
	*oneThread

	answering   int
	pinged      bool
	preferences []Preference
}

func (w *complainer) Ping()               { w.pinged = true }
func (w *complainer) Prefer(p Preference) { w.preferences = append(w.preferences, p) }

func (w *complainer) waitUnanswered(d clock.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(ms) {
		for i := 0; i < w.answering && w.pinged; i++ {
			w.Heard(i, w.now)
		}
		w.pinged = false
		w.Turn(w.now, w)
	}
}

func newComplainer(t *testing.T, answering int) *complainer {
	w := &complainer{oneThread: newOneThread(t, func(cfg *Config) { cfg.Prefer = true }), answering: answering}
	w.distance.took = ms
	return w
}

// A complaint repeats what each member has been told (spec T13).
func TestNeglectedClientComplainsToAll(t *testing.T) {
	w := newComplainer(t, 2)
	w.repliers.members[3].quiet = true
	require.NoError(t, w.Submit(&Op{}))

	w.waitUnanswered(4 * RetryMin)
	require.Empty(t, w.preferences)

	w.waitUnanswered(RetryMin)
	require.Equal(t, []Preference{{To: 0}, {To: 1}, {To: 2}, {To: 3, Prefer: message.Prefer{Quiet: true}}}, w.preferences)
}

// One member that answers may be faulty, and so does not show that the client reaches the cluster.
func TestCutOffClientDoesNotComplain(t *testing.T) {
	w := newComplainer(t, 1)
	require.NoError(t, w.Submit(&Op{}))

	w.waitUnanswered(20 * clock.Second)

	require.Empty(t, w.preferences)
}

func TestLongOperationGetsMoreTimeInTheFirstView(t *testing.T) {
	w := newComplainer(t, 4)
	w.cfg.OpBytesMax = 1 << 20
	require.NoError(t, w.Submit(&Op{Data: make([]byte, smallLoad+2*slowRate)}))

	w.waitUnanswered(3 * clock.Second)
	require.Empty(t, w.preferences)

	w.waitUnanswered(clock.Second)
	require.Len(t, w.preferences, 4)
}

func TestBacklogGetsMoreTimeInTheFirstView(t *testing.T) {
	w := newComplainer(t, 4)
	for range 100 * opsPerFloor {
		require.NoError(t, w.Submit(&Op{}))
	}

	w.waitUnanswered((backlogFloors + 1) * 2 * RetryMin)
	require.Empty(t, w.preferences)

	w.waitUnanswered(RetryMin)
	require.Len(t, w.preferences, 4)
}

// A new client learns the view from the answers to its opening, whose latency is thus the present primary's.
func TestFirstViewNeedNotBeViewZero(t *testing.T) {
	w := newComplainer(t, 4)
	w.Caller = New(w.cfg, w.now)
	w.distance.took = ms
	w.Open()
	w.waitUnanswered(ms)
	for i := range 2 {
		w.Hear(i, &message.Replies{View: 5}, w.now)
	}
	w.answer("")
	require.NoError(t, w.Submit(&Op{}))

	w.waitUnanswered(4 * RetryMin)
	require.Empty(t, w.preferences)

	w.waitUnanswered(RetryMin)
	require.Len(t, w.preferences, 4)
}

func TestNumberKeptForAProofHidesNoWait(t *testing.T) {
	w := newComplainer(t, 4)
	require.NoError(t, w.Submit(&Op{Keep: true}))
	w.waitUnanswered(ms)
	w.answer("done")
	require.NoError(t, w.Submit(&Op{}))

	w.waitUnanswered(5 * RetryMin)

	require.Len(t, w.preferences, 4)
}

func TestShortRetryMinHastensNoComplaint(t *testing.T) {
	w := &complainer{oneThread: newOneThread(t, func(cfg *Config) { cfg.RetryMin = ms }), answering: 4}
	require.NoError(t, w.Submit(&Op{}))

	w.waitUnanswered(4 * RetryMin)

	require.Empty(t, w.preferences)
}

// A member that replies already would take the PREFER for a complaint.
func TestChangeOfMembersIsNoComplaint(t *testing.T) {
	w := newComplainer(t, 4)
	w.repliers.members[3].quiet = true
	w.tell(2, true) // this one is never sent
	next, err := message.NewMembers(1, w.members.List())
	require.NoError(t, err)

	w.SetMembers(next, w.now)
	w.waitUnanswered(ms)

	require.Equal(t, []Preference{{To: 3}}, w.preferences)
}
