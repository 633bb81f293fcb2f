package reads

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	queryTimeout = 30 * clock.Second
	ownKey       = 999
	endless      = 1000 * clock.Second
)

// stage drives a Views with four views of each kind. The time that a job takes is its ID or number.
type stage struct {
	*Views

	now      clock.Instant
	late     clock.Duration // each review
	seq      message.Seq
	gone     message.PublicKey // a client without a link
	starts   map[uint64]int    // by ID
	answered []uint64
	skipped  []uint64
}

func newStage() *stage {
	s := &stage{now: clock.At(int64(clock.Second)), gone: key(1 << 15), starts: map[uint64]int{}}
	s.Views = NewViews(ViewsConfig{
		Limit: 4, Timeout: queryTimeout, Own: key(ownKey),
		Connected: func(client message.PublicKey) bool { return client != s.gone }, Interrupt: func(*View) {},
	})
	return s
}

func idOf(j *Job) uint64 {
	if j.Request != nil {
		return j.Request.Number
	}
	return j.Read.ID
}

// read adds a READ that takes some time, and returns its ID.
func (s *stage) read(client int, takes clock.Duration) uint64 {
	s.Add(key(client), &message.Read{ID: uint64(takes), Queries: [][]byte{nil}})
	s.dispatch()
	return uint64(takes)
}

func (s *stage) dispatch() {
	for v := s.Resume(s.now); v != nil; v = s.Resume(s.now) {
		s.starts[idOf(v.Job)]++
	}
	for s.Wanted() {
		v := new(View)
		if s.Open(v, s.now) {
			s.starts[idOf(v.Job)]++
		} else {
			s.Closed(v)
		}
	}
}

// block executes a block in which each client has a request that takes the time of the same position.
func (s *stage) block(clients []int, takes ...clock.Duration) {
	for _, v := range s.BeginBlock() {
		s.Closed(v)
	}
	for i, client := range clients {
		s.Order(&Job{Client: key(client), Request: &message.Request{Client: key(client), Number: uint64(takes[i])}})
	}
	s.seq++
	s.Executed(s.seq)
	if s.WantedForOrdered(s.now) {
		s.OpenOrdered(new(View), s.now)
	}
	s.dispatch()
}

// pass lets time pass, and ends the jobs that have run for their time or were interrupted.
func (s *stage) pass(d clock.Duration) {
	for end := s.now.Add(d); s.now.Before(end); {
		s.now = s.now.Add(ReviewPause)
		for _, j := range s.Review(s.now, s.late) {
			s.skipped = append(s.skipped, idOf(j))
		}
		for _, v := range slices.Clone(s.Busy()) {
			if v.Job.Interrupted != NotInterrupted || s.now.Sub(v.Job.began) >= clock.Duration(idOf(v.Job)) {
				s.finish(v)
			}
		}
		s.dispatch()
	}
}

func (s *stage) finish(v *View) {
	answered := v.Job.Interrupted == NotInterrupted
	if answered {
		s.answered = append(s.answered, idOf(v.Job))
	}
	if s.Finish(v, answered, s.now) {
		s.Closed(v)
	} else if v.Job != nil {
		s.starts[idOf(v.Job)]++
	}
}

func (s *stage) opened() int {
	open, _, _ := s.Status(s.now)
	return open
}

// A view is opened only for a READ that is ready, is used again until the next block, and serves no later READ after that
// (spec Q8).
func TestViewsFollowBlocks(t *testing.T) {
	s := newStage()
	s.SetPoint(Point{Seq: 1, Tip: 1})
	s.read(0, 1)
	require.Zero(t, s.opened())

	s.block(nil)
	s.pass(ReviewPause)
	s.read(0, clock.Second)
	require.Equal(t, 1, s.opened())

	s.block(nil)
	s.pass(clock.Second)
	require.Equal(t, []uint64{1, uint64(clock.Second)}, s.answered)
	require.Zero(t, s.opened())
}

// During a block, a view begins only the jobs that were waiting before, so a writer that waits for its readers goes on (spec Q8).
func TestViewsEndDuringABlock(t *testing.T) {
	s := newStage()
	for i := range 6 {
		s.read(i, clock.Duration(1+i))
	}
	s.BeginBlock()

	for i := range 20 {
		s.read(i, clock.Duration(100+i))
		s.pass(ReviewPause)
	}

	require.Len(t, s.answered, 6)
	require.Zero(t, s.opened())
}

// The own process gets the results of a block before that ends, so its queries wait for the next view (spec Q8).
func TestOwnQueryWaitsForTheRunningBlock(t *testing.T) {
	s := newStage()
	for i := range 5 {
		s.read(i, clock.Duration(1+i))
	}
	s.BeginBlock()
	s.AddOwn(&message.Read{ID: 9})
	s.pass(clock.Second)
	require.NotContains(t, s.answered, uint64(9))

	s.Executed(1)
	s.pass(2 * ReviewPause)

	require.Contains(t, s.answered, uint64(9))
}

// A slow READ runs once, however often it is retransmitted, and also if a copy was waiting for a later block (spec Q8).
func TestRetransmissionsDoNotRun(t *testing.T) {
	s := newStage()
	s.SetPoint(Point{Seq: 1, Tip: 1})
	id := s.read(0, 8*clock.Second)
	s.SetPoint(Point{Seq: 2, Tip: 2})
	s.read(0, 8*clock.Second)

	for range 7 {
		s.block(nil)
		s.read(0, 8*clock.Second)
		s.pass(clock.Second)
	}
	s.pass(queryTimeout)

	require.Equal(t, []uint64{id}, s.answered)
	require.Equal(t, 1, s.starts[id])
}

// A job ends when it is withdrawn, when its link is lost, and after the timeout. Nobody else can withdraw it (spec Q8).
func TestInterruptions(t *testing.T) {
	for name, tc := range map[string]struct {
		cause func(*stage)
		want  Interruption
	}{
		"withdrawn":    {func(s *stage) { s.Withdraw(key(0), uint64(endless), false, s.now) }, CallerLeft},
		"by another":   {func(s *stage) { s.Withdraw(key(1), uint64(endless), false, s.now) }, NotInterrupted},
		"as a request": {func(s *stage) { s.Withdraw(key(0), uint64(endless), true, s.now) }, NotInterrupted},
		"link lost":    {func(s *stage) { s.gone = key(0) }, CallerLeft},
		"timeout":      {func(s *stage) { s.pass(queryTimeout) }, TimedOut},
	} {
		s := newStage()
		s.read(0, endless)
		j := s.Busy()[0].Job

		tc.cause(s)
		s.pass(clock.Second)

		require.Equal(t, tc.want, j.Interrupted, name)
		require.Equal(t, 1, s.starts[uint64(endless)], name)
	}
}

// While jobs are slow, the READs of a client that has left do not begin (spec Q8).
func TestReadsOfAbsentClientsAreDropped(t *testing.T) {
	s := newStage()
	s.gone = key(0)
	for i := range 30 {
		s.read(0, endless+clock.Duration(i))
	}

	s.pass(2 * shortTime)

	require.Len(t, s.starts, 4)
	_, waiting, _ := s.Status(s.now)
	require.Zero(t, waiting)
}

// A request that is withdrawn before its turn does not begin, and gets its reply (spec Q8).
func TestWithdrawnRequestIsSkipped(t *testing.T) {
	s := newStage()
	s.block([]int{1, 2}, 1, endless)

	s.Withdraw(key(2), uint64(endless), true, s.now)
	s.pass(ReviewPause)

	require.Equal(t, []uint64{uint64(endless)}, s.skipped)
	require.Zero(t, s.opened())
}

// Long jobs leave one view to short ones, and those of one client leave half (spec Q8).
func TestLongJobsLeaveViews(t *testing.T) {
	for clients, want := range map[int]int{1: 2, 2: 3, 32: 3} {
		s := newStage()
		for i := range 32 {
			s.read(i%clients, endless+clock.Duration(i))
		}
		s.pass(5 * clock.Second)
		require.Len(t, s.Busy(), want)

		s.read(0, 1)
		s.pass(ReviewPause)

		require.Equal(t, []uint64{1}, s.answered)
	}
}

// A slow READ gets its turn although others keep sending endless ones, and is interrupted only once. One that is withdrawn while it
// waits for that does not run again (spec Q8).
func TestDisplacedReadGetsItsTurn(t *testing.T) {
	s := newStage()
	for i := range 3 {
		s.read(i, endless+clock.Duration(i))
	}
	s.pass(clock.Second)
	id := s.read(10, clock.Second)
	withdrawn := s.read(11, 2*clock.Second)
	s.pass(clock.Second)
	s.Withdraw(key(11), withdrawn, false, s.now)

	for i := range 300 {
		s.read(i%3, endless+clock.Duration(3+i))
		s.pass(shortTime)
		if !slices.Contains(s.answered, id) {
			s.read(10, clock.Second)
		}
	}

	require.Equal(t, []uint64{id}, s.answered)
	require.Equal(t, 2, s.starts[id])
	require.Equal(t, 1, s.starts[withdrawn])
}

// While 16 keys keep sending new endless queries, the own process waits for at most two turns, and so does a light client if the
// keys are not light themselves (spec Q8).
func TestFavoredTurns(t *testing.T) {
	s := newStage()
	for i := range 32 * 8 {
		s.read(i%16, endless+clock.Duration(i))
	}
	s.AddOwn(&message.Read{ID: 1})
	s.pass(2 * (shortTime + ReviewPause))
	require.Equal(t, []uint64{1}, s.answered)

	s.pass(5 * clock.Second)
	s.read(100, 2)
	s.pass(2 * (shortTime + ReviewPause))

	require.Equal(t, []uint64{1, 2}, s.answered)
}

// The requests of a block share a view, light clients first. Those behind a slow one are skipped, and no longer held (spec Q8).
func TestOrderedQueriesShareAView(t *testing.T) {
	s := newStage()
	s.block([]int{1}, 40*clock.Millisecond)
	s.pass(shortTime)

	s.block([]int{1, 2, 3}, 1, 2, endless)
	require.True(t, s.Holds(&message.Request{Client: key(1), Number: 1}))
	require.False(t, s.Holds(&message.Request{Client: key(1), Number: 1, Session: message.SessionID{Seq: 1}}))
	s.pass(clock.Second)

	require.Equal(t, []uint64{uint64(40 * clock.Millisecond), 2}, s.answered)
	require.Equal(t, []uint64{1}, s.skipped)
	require.False(t, s.Holds(&message.Request{Client: key(1), Number: 1}))
	require.True(t, s.Holds(&message.Request{Client: key(3), Number: uint64(endless)}))
	require.Equal(t, 1, s.opened())
}

// Keys that order an endless query in every block hold three views, and get the last one only while they are light. A client
// with short queries stays light (spec Q8).
func TestLastOrderedViewIsForLightClients(t *testing.T) {
	s := newStage()
	for i := range 100 {
		s.block([]int{i % 5}, endless+clock.Duration(i))
		s.pass(ReviewPause)
		require.LessOrEqual(t, s.opened(), 4)
	}
	require.Equal(t, 3, s.opened())
	s.charge(&Job{Client: key(100), began: s.now.Add(-turnMax)}, forReads, s.now)

	s.block([]int{4, 100}, endless, 1)
	s.pass(ReviewPause)

	require.Equal(t, []uint64{1}, s.answered)
	require.Contains(t, s.skipped, uint64(endless))
	require.Equal(t, 3, s.opened())
}

// strain executes blocks for some time, in which each of the clients keeps sending READs that take one ReviewPause. It returns how
// many of them were answered.
func (s *stage) strain(d clock.Duration, blocks bool, clients int) int {
	s.answered = nil
	for range d / ReviewPause {
		for client := range clients {
			s.read(client, ReviewPause)
		}
		if blocks {
			s.block(nil)
		}
		s.pass(ReviewPause)
	}
	return len(s.answered)
}

// While blocks are executed and the timers are late, costly jobs get a sixteenth of the views' time, however many keys send them.
// Otherwise they get all of it (spec Q8).
func TestCostlyClientsRestUnderStrain(t *testing.T) {
	for name, tc := range map[string]struct {
		late    clock.Duration
		blocks  bool
		clients int
		want    int
	}{
		"four keys":      {5 * clock.Millisecond, true, 4, 278},
		"32 keys":        {5 * clock.Millisecond, true, 32, 278},
		"without blocks": {5 * clock.Millisecond, false, 4, 4000},
		"punctual":       {0, true, 4, 4000},
	} {
		s := newStage()
		s.late = tc.late
		s.strain(5*clock.Second, tc.blocks, tc.clients)

		answered := s.strain(20*clock.Second, tc.blocks, tc.clients)

		require.InEpsilon(t, tc.want, answered, 0.1, name)
	}
}

// A client that rests gets no reply to its ordered queries, and the others do not wait for it. The rest ends with the strain
// (spec Q8).
func TestRestConcernsOnlyItsClient(t *testing.T) {
	s := newStage()
	s.late = 5 * clock.Millisecond
	for !s.pace.rests(key(0), forReads) {
		s.strain(ReviewPause, true, 32)
	}
	require.False(t, s.Holds(&message.Request{Client: key(0)}), "its READs do not count against its ordered queries")
	for !s.pace.rests(key(0), forOrdered) {
		s.block([]int{0}, 3*ReviewPause)
		s.pass(3 * ReviewPause)
	}
	s.pass(shortTime)
	s.answered = nil

	s.block([]int{0, 100}, 1, 2)
	s.pass(3 * ReviewPause)

	require.Contains(t, s.answered, uint64(2))
	require.NotContains(t, append(s.answered, s.skipped...), uint64(1))
	require.True(t, s.Holds(&message.Request{Client: key(0)}))
	s.pass(strainLife + ReviewPause)
	require.False(t, s.Holds(&message.Request{Client: key(0)}))
	require.False(t, s.NeedsReview())
}

// Single slow jobs, as the pauses of a process cause them, cost their client nothing, and cheap clients do not raise the price of
// the others' jobs. Jobs that each take several seconds are charged (spec Q8).
func TestWhatIsCharged(t *testing.T) {
	s := newStage()
	charge := func(client int, took clock.Duration) {
		s.pace.blocks = true
		s.pace.review(s.now, ReviewPause)
		s.pace.charge(&Job{Client: key(client), Read: &message.Read{Queries: [][]byte{nil}}}, forReads, took, s.now)
	}
	for i := range 1000 {
		charge(i/4, clock.Duration(1-i%2)*shortTime)
	}
	require.Empty(t, s.pace.debts)

	for range 2 {
		s.now = s.now.Add(10 * clock.Second)
		charge(0, 10*clock.Second)
	}

	require.True(t, s.pace.rests(key(0), forReads))
}
