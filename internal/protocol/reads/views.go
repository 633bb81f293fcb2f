package reads

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// ReviewPause is how often the driver calls Views.Review.
	ReviewPause = 20 * clock.Millisecond
	// shortTime is how long any job may keep a view.
	shortTime = 100 * clock.Millisecond
	// lightWork is the most that a light client has recently spent in jobs of over turnMax.
	lightWork share.Work = 1000
)

// ViewsConfig describes a Views.
type ViewsConfig struct {
	Limit   int               // of the views for READs, and separately for ordered queries; at least 2
	Timeout clock.Duration    // of a job
	Own     message.PublicKey // the key of this replica
	// Connected reports whether an answer can reach a client.
	Connected func(message.PublicKey) bool
	// Interrupt must make the running job of a view end soon. It must not call the Views.
	Interrupt func(*View)
}

// Views decides when a replica opens a view of its application's state, and which queries run on it (spec Q8).
//
// A view has one user at a time, because a transaction of a database cannot be shared. It is opened between two blocks, and only
// for a job that waits. It then serves READs one after the other until the next block has been executed. The ordered queries of
// a block share a view of their own.
//
// # Short and long jobs
//
// If any job could keep its view, a few endless queries would stop all reads. So a job may run for over 100 ms only if it
// becomes long. One view of each kind is never used by a long job, and one client's long jobs have at most half of the views.
// A READ that cannot become long is interrupted, and waits in a second queue until it can begin as a long job. It is therefore
// interrupted only once.
//
// # Whose turn it is
//
// Clients take turns. Every second turn goes to this replica's own process or else to a light client, which is one that has
// had no job of over 16 ms in the last few seconds. The ordered queries of a block run in the order of their clients' recent time,
// and the last view for them is only for light clients. An ordered query cannot wait for a later view, so it is skipped instead,
// and its client reads again. While the processors are short, clients with costly jobs also rest (pace.go).
type Views struct {
	cfg   ViewsConfig
	queue Queue // READs that have not run
	slow  Queue // READs that wait to become long
	favor bool  // the next turn is for the own process or a light client
	wary  bool  // the last job took so long that it pays to check whether the next one's client has left
	pace  pace

	spent, heavy share.Accounts[message.PublicKey] // the time of all jobs, and of those over turnMax

	open    [2]int  // views for READs, and for ordered queries
	busy    []*View // that have a job, in the order in which those began
	idle    []*View // of the last block; empty while a block is executed
	inBlock bool
	quota   int // how many more jobs may begin during this block

	ordered []*Job // of the block that is being executed
	skipped []*Job // ordered ones whose clients have not been told
}

// The kinds of views.
const (
	forReads = iota
	forOrdered
)

// View is the state after one block.
type View struct {
	Seq message.Seq
	Job *Job // that runs on it, or nil
	Tag any  // for use by the driver

	kind    int
	opened  clock.Instant
	waiting []*Job // further ordered ones
}

// Job is a READ or a request of queries.
type Job struct {
	Client message.PublicKey
	// Read is nil for a request, unless that holds a certified READ (spec Q7).
	Read *message.Read
	// These are nil for a READ. Reply has only empty answers at first. The driver must send it, even if the job is interrupted.
	Request *message.Request
	Reply   *message.Reply

	// Sending is the time that the driver has taken to send the answers. It is not charged, because the kernel tends to pause a
	// process there.
	Sending clock.Duration

	// Interrupted says why the job must end, and since when. What its running query returns depends on time, and must not be sent.
	Interrupted Interruption
	Since       clock.Instant

	pending *Pending
	began   clock.Instant
	long    bool
}

// Interruption is why a job must end.
type Interruption uint8

// The interruptions.
const (
	NotInterrupted Interruption = iota
	CallerLeft
	TimedOut
	Displaced // it has run for 100 ms and cannot become long
)

// NewViews returns a Views without jobs. The driver must call SetPoint and Executed before Add.
func NewViews(cfg ViewsConfig) *Views {
	return &Views{cfg: cfg, pace: pace{views: cfg.Limit, debts: make(map[account]debt)}}
}

// SetPoint is Queue.SetPoint.
func (s *Views) SetPoint(point Point) { s.queue.SetPoint(point) }

// Add is like Queue.Add. It ignores the retransmission of a READ that has begun.
func (s *Views) Add(client message.PublicKey, m *message.Read) (answers bool) {
	begun := s.running(client, m.ID, false) != nil || s.slow.clients[client].find(m.ID) != nil
	return begun || s.queue.Add(client, m)
}

// AddOwn takes a READ of this replica's process, which the driver must bound. It waits for the block that is being executed,
// because that process gets the results of a block before it ends.
func (s *Views) AddOwn(m *message.Read) {
	p := &Pending{Client: s.cfg.Own, Read: m, until: s.queue.executed}
	if s.inBlock {
		p.until++
	}
	s.queue.insert(p)
}

// Withdraw gives up a client's READ with an ID, or else its request with that number.
func (s *Views) Withdraw(client message.PublicKey, id uint64, request bool, now clock.Instant) {
	if !request {
		s.queue.Withdraw(client, id)
		s.slow.Withdraw(client, id)
	}
	if v := s.running(client, id, request); v != nil {
		s.interrupt(v, CallerLeft, now)
	}
	withdrawn := func(j *Job) bool { return j.is(client, id, request) }
	s.ordered = s.skip(s.ordered, withdrawn)
	for _, v := range s.busy {
		v.waiting = s.skip(v.waiting, withdrawn)
	}
}

// skip moves the ordered jobs that match from a list to the skipped ones.
func (s *Views) skip(list []*Job, match func(*Job) bool) []*Job {
	return slices.DeleteFunc(list, func(j *Job) bool {
		skips := match(j)
		if skips {
			s.skipped = append(s.skipped, j)
		}
		return skips
	})
}

// running returns the view on which a READ or a request runs, or nil.
func (s *Views) running(client message.PublicKey, id uint64, request bool) *View {
	for _, v := range s.busy {
		if v.Job.is(client, id, request) {
			return v
		}
	}
	return nil
}

func (j *Job) is(client message.PublicKey, id uint64, request bool) bool {
	if request {
		return j.Request != nil && j.Request.Number == id && j.Client == client
	}
	return j.Read != nil && j.Read.ID == id && j.Client == client
}

// BeginBlock is called before a block is executed. The driver must close the views that it returns. The others begin only as many
// jobs as wait now. So a database whose writer waits for its readers waits only for those jobs.
func (s *Views) BeginBlock() (idle []*View) {
	idle = s.idle
	s.idle = nil
	s.inBlock = true
	s.pace.blocks = true
	s.quota = s.queue.Ready()
	return idle
}

// Executed takes the last block that the application has executed.
func (s *Views) Executed(seq message.Seq) {
	s.inBlock = false
	s.queue.Executed(seq)
}

// Wanted reports whether the driver should open a view for READs, once Resume has returned nil.
func (s *Views) Wanted() bool {
	if s.inBlock || s.open[forReads] == s.cfg.Limit {
		return false
	}
	return s.queue.seek(s.mayRead) || s.seekSlow()
}

// Open takes a new view of the last block, and reports whether it has a job. If not, the driver must close it.
func (s *Views) Open(v *View, now clock.Instant) bool {
	v.Seq = s.queue.executed
	s.open[forReads]++
	return s.assign(v, now)
}

// Resume returns an idle view that now has a job, or nil.
func (s *Views) Resume(now clock.Instant) *View {
	last := len(s.idle) - 1
	if last < 0 || !s.assign(s.idle[last], now) {
		return nil
	}
	v := s.idle[last]
	s.idle = slices.Delete(s.idle, last, last+1)
	return v
}

// assign gives a view the READ whose turn it is, and reports whether there is one. It drops those of clients that have left, or a
// client could fill the queue by connecting with one key after the other.
func (s *Views) assign(v *View, now clock.Instant) bool {
	s.heavy.Age(now)
	for {
		p, long := s.next()
		if p == nil {
			return false
		}
		s.queue.Withdraw(p.Client, p.Read.ID) // its retransmissions
		if !s.wary && !long || s.cfg.Connected(p.Client) {
			s.start(v, &Job{Client: p.Client, Read: p.Read, pending: p, long: long}, now)
			return true
		}
	}
}

// next removes the READ whose turn it is from its queue, or returns nil.
func (s *Views) next() (p *Pending, long bool) {
	if !s.inBlock && s.seekSlow() {
		return s.slow.Next(), true
	}
	if !s.queue.seek(s.mayRead) {
		return nil, false
	}
	s.favorTurn()
	return s.queue.Next(), false
}

func (s *Views) start(v *View, j *Job, now clock.Instant) {
	j.began = now
	v.Job = j
	s.busy = append(s.busy, v)
}

// seekSlow gives the turn of the second queue to a client that may have another long job, and reports whether there is one.
func (s *Views) seekSlow() bool {
	return s.slow.seek(func(client message.PublicKey) bool { return s.mayRead(client) && s.mayBeLong(client, forReads) })
}

func (s *Views) favorTurn() {
	s.favor = !s.favor
	if s.favor && !s.queue.seek(func(client message.PublicKey) bool { return client == s.cfg.Own }) {
		s.queue.seek(func(client message.PublicKey) bool { return s.isLight(client) && s.mayRead(client) })
	}
}

func (s *Views) isLight(client message.PublicKey) bool { return s.heavy.Of(client) <= lightWork }

func (s *Views) mayRead(client message.PublicKey) bool { return !s.pace.rests(client, forReads) }

func (s *Views) mayBeLong(client message.PublicKey, kind int) bool {
	var all, own int
	for _, v := range s.busy {
		if v.kind != kind || !v.Job.long {
			continue
		}
		all++
		if v.Job.Client == client {
			own++
		}
	}
	return all < s.cfg.Limit-1 && own < s.cfg.Limit/2
}

// MayGoOn reports whether the job of a view may begin another of its queries. Its client asks for the others again.
func (s *Views) MayGoOn(v *View, now clock.Instant) bool {
	others := len(v.waiting) > 0 || v.kind == forReads && s.queue.Ready() > 0
	return v.Job.Interrupted == NotInterrupted && (!others || now.Sub(v.Job.began) <= turnMax)
}

// Finish ends the job of a view. answered says that at least its first query has an answer. The view then has its next job, or
// is idle, or must be closed.
func (s *Views) Finish(v *View, answered bool, now clock.Instant) (mustClose bool) {
	j := v.Job
	v.Job = nil
	s.busy = without(s.busy, v)
	s.charge(j, v.kind, now)
	if v.kind == forOrdered {
		return !s.assignOrdered(v, now)
	}
	if j.Interrupted == Displaced && !answered {
		s.postpone(j.pending)
	}
	switch {
	case v.Seq != s.queue.executed:
		return true
	case s.inBlock:
		s.quota--
		return s.quota < 0 || !s.assign(v, now)
	case !s.assign(v, now):
		s.idle = append(s.idle, v)
	}
	return false
}

func (s *Views) charge(j *Job, kind int, now clock.Instant) {
	took := now.Sub(j.began) - j.Sending
	s.wary = took > freeTime
	s.spent.Age(now)
	s.spent.Add(j.Client, took.Microseconds())
	if took > turnMax {
		s.heavy.Age(now)
		s.heavy.Add(j.Client, took.Microseconds())
	}
	if j.Client != s.cfg.Own {
		s.pace.charge(j, kind, took, now)
	}
}

// postpone puts a READ into the second queue. If that is full, its client asks again.
func (s *Views) postpone(old *Pending) {
	p := &Pending{Client: old.Client, Read: old.Read, asker: s.slow.clients[old.Client], size: old.size}
	if p.Client == s.cfg.Own || s.slow.hasSpace(p) {
		s.slow.insert(p)
	}
}

// Closed records that the driver has closed a view.
func (s *Views) Closed(v *View) { s.open[v.kind]-- }

// Review interrupts the jobs that must end, and returns the ordered ones that were skipped. An earlier reply to those would let
// their clients order them again in a tight loop. late is by how much the driver's timer has missed ReviewPause. READs may be
// wanted afterwards.
func (s *Views) Review(now clock.Instant, late clock.Duration) (skipped []*Job) {
	s.pace.review(now, late)
	for _, v := range s.busy {
		if now.Sub(v.opened) >= shortTime {
			s.skipped = append(s.skipped, v.waiting...)
			v.waiting = nil
		}
		j := v.Job
		switch took := now.Sub(j.began); {
		case took >= s.cfg.Timeout:
			s.interrupt(v, TimedOut, now)
		case took < shortTime:
		case !s.cfg.Connected(j.Client):
			s.interrupt(v, CallerLeft, now)
		case j.long || j.Interrupted != NotInterrupted:
		case s.mayBeLong(j.Client, v.kind) && (v.kind == forOrdered || !s.seekSlow()):
			j.long = true
		default:
			s.interrupt(v, Displaced, now)
		}
	}
	skipped = slices.DeleteFunc(s.skipped, func(j *Job) bool { return s.pace.rests(j.Client, forOrdered) })
	s.skipped = nil
	return skipped
}

// interrupt interrupts the job of a view. A displaced job would run again, so a later reason replaces that one.
func (s *Views) interrupt(v *View, why Interruption, now clock.Instant) {
	switch j := v.Job; j.Interrupted {
	case NotInterrupted:
		j.Interrupted = why
		j.Since = now
		s.cfg.Interrupt(v)
	case Displaced:
		j.Interrupted = why
	}
}

// Busy returns the views that have a job. The list is valid until the next call.
func (s *Views) Busy() []*View { return s.busy }

// NeedsReview reports whether the driver must go on calling Review.
func (s *Views) NeedsReview() bool {
	return len(s.busy)+len(s.ordered)+len(s.skipped)+s.queue.Ready()+s.slow.Ready()+len(s.pace.debts) > 0
}

// Status returns the number of open views, the number of READs that wait only for a view, and the age of the oldest running job.
func (s *Views) Status(now clock.Instant) (open, waiting int, longest clock.Duration) {
	if len(s.busy) > 0 {
		longest = now.Sub(s.busy[0].Job.began)
	}
	return s.open[forReads] + s.open[forOrdered], s.queue.Ready() + s.slow.Ready(), longest
}

// Order takes a request of queries in the block that is being executed.
func (s *Views) Order(j *Job) { s.ordered = append(s.ordered, j) }

// Holds reports whether a request of queries runs or waits to run. A copy of it must not be answered as forgotten meanwhile, or
// its client would begin again, and a slow query would never end. It also holds all requests of a client that rests, because
// that client's attempts would only fill the blocks.
func (s *Views) Holds(q *message.Request) bool {
	same := func(j *Job) bool { return j.is(q.Client, q.Number, true) && j.Request.Session == q.Session }
	has := func(v *View) bool { return same(v.Job) || slices.ContainsFunc(v.waiting, same) }
	return s.pace.rests(q.Client, forOrdered) || slices.ContainsFunc(s.busy, has) || slices.ContainsFunc(s.ordered, same)
}

// WantedForOrdered is called after a block, and reports whether the driver must open a view and call OpenOrdered.
func (s *Views) WantedForOrdered(now clock.Instant) bool {
	if len(s.ordered) == 0 {
		return false
	}
	s.spent.Age(now)
	s.heavy.Age(now)
	slices.SortStableFunc(s.ordered, func(a, b *Job) int { return cmp.Compare(s.spent.Of(a.Client), s.spent.Of(b.Client)) })
	free := s.cfg.Limit - s.open[forOrdered]
	s.ordered = s.skip(s.ordered, func(j *Job) bool {
		return free == 0 || free == 1 && !s.isLight(j.Client) || s.pace.rests(j.Client, forOrdered)
	})
	return len(s.ordered) > 0
}

// OpenOrdered is like Open for the requests of the last block.
func (s *Views) OpenOrdered(v *View, now clock.Instant) bool {
	v.Seq = s.queue.executed
	v.kind = forOrdered
	v.opened = now
	v.waiting = s.ordered
	s.ordered = nil
	s.open[forOrdered]++
	return s.assignOrdered(v, now)
}

func (s *Views) assignOrdered(v *View, now clock.Instant) bool {
	for len(v.waiting) > 0 && s.pace.rests(v.waiting[0].Client, forOrdered) {
		s.skipped = append(s.skipped, v.waiting[0])
		v.waiting = v.waiting[1:]
	}
	if len(v.waiting) == 0 {
		return false
	}
	s.start(v, v.waiting[0], now)
	v.waiting = v.waiting[1:]
	return true
}
