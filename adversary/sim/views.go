package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has replicas answer queries from views of the state. As in a real replica, a reads.Views decides which query runs
// where, and for how long (spec Q8).

// Rare states of runs with Scenario.QueryViews.
const (
	viewOutlived   = "query answered from a view of an earlier block"
	queryDisplaced = "query displaced from its view"
	queryTimedOut  = "query timed out"
	querySkipped   = "ordered query skipped for lack of a view"
)

const (
	queryTimeout = clock.Second
	// shortQuery is for how long any query may keep a view.
	shortQuery = 100 * clock.Millisecond
)

// viewer is what a process has for its views.
type viewer struct {
	*reads.Views

	h         *host
	open      int
	own       []*ownRead // by the ID of their READ
	reviewing bool
}

// stateView is an open view.
type stateView struct {
	reads.View

	seq    message.Seq
	state  message.Digest
	orders bool // see message.Answers.Ordered

	began    clock.Instant // its job, on the process's clock
	canceled bool          // the job's context has ended
}

// withViews gives replicas few views. In most runs, a faulty client with one key or several tries to hold them all.
func (g *gen) withViews() {
	if !g.readsFor("query-views") {
		return
	}
	g.s.QueryViews = oneOf(g.src, "views", 2, 3, 3, 4)
	if !chance(g.src, "hold", 60) {
		return
	}
	f := Flood{Kind: FloodReads, Keys: oneOf(g.src, "keys", 1, 4), Every: 20 * clock.Millisecond, From: g.time() / 8}
	f.To = f.From + 12*f.Every
	targets := g.s.Replicas
	if chance(g.src, "ordered", 30) { // all replicas execute what one has received
		f.Kind = FloodQueries
		targets = 1
	}
	for r := range targets {
		f.Replica = r
		g.s.Floods = append(g.s.Floods, f)
	}
}

func (h *host) hasViews() bool { return h.w.sc.Reads && h.w.sc.QueryViews > 0 && !h.older() }

// startViewer gives a starting process its views.
func (h *host) startViewer() {
	if !h.hasViews() {
		return
	}
	s := &viewer{h: h}
	s.Views = reads.NewViews(reads.ViewsConfig{
		Limit: h.w.sc.QueryViews, Timeout: queryTimeout, Own: h.signer.Public(), Interrupt: s.interrupt, Connected: h.Connected,
	})
	s.Executed(h.app.seq)
	h.viewer = s
}

// queueOrdered returns exec.Config.QueueOrdered.
func (h *host) queueOrdered() func(int, *reads.Job) {
	if !h.hasViews() {
		return nil
	}
	return func(_ int, j *reads.Job) { h.viewer.Order(j) }
}

// takeRead queues a READ, and reports whether the replica answers it. A view has no events.
func (h *host) takeRead(client message.PublicKey, m *message.Read) bool {
	switch {
	case h.viewer == nil || m.Topic != message.TopicQuery:
		return h.reads.Add(client, m)
	case reads.IsWithdrawal(m):
		h.viewer.Withdraw(client, m.ID, m.Stale, h.now())
		return false
	}
	return h.viewer.Add(client, m)
}

func (s *viewer) addOwn(x *ownRead) {
	s.AddOwn(&message.Read{ID: uint64(len(s.own)), Queries: [][]byte{wideMask}})
	s.own = append(s.own, x)
	s.h.serveReads()
}

// serve begins the READs for which there is a view.
func (s *viewer) serve() {
	h := s.h
	for v := s.Resume(h.now()); v != nil; v = s.Resume(h.now()) {
		s.run(v)
	}
	for s.Wanted() {
		s.openView(s.Open)
	}
	if !s.reviewing && s.NeedsReview() {
		s.reviewing = true
		h.schedule(h.w.now.Add(reads.ReviewPause), s.review)
	}
}

// afterBlock begins the ordered queries of the last block.
func (s *viewer) afterBlock() {
	s.Executed(s.h.app.seq)
	if s.WantedForOrdered(s.h.now()) {
		s.openView(s.OpenOrdered)
	}
}

// openView opens a view, and closes it again unless assign finds a job for it.
func (s *viewer) openView(assign func(*reads.View, clock.Instant) bool) {
	h := s.h
	s.open++
	s.must(s.open <= 2*h.w.sc.QueryViews, "opens more than twice query_views views")
	v := &stateView{seq: h.app.seq, state: h.app.stateDigest(), orders: h.app.bound.OrdersQueries(h.app.Table().Level())}
	v.Tag = v
	if assign(&v.View, h.now()) {
		s.run(&v.View)
	} else {
		s.close(&v.View)
	}
}

func (s *viewer) close(views ...*reads.View) {
	for _, v := range views {
		s.open--
		s.Closed(v)
	}
}

// run begins the job of a view. The queries of a flood never end, and a few others are long.
func (s *viewer) run(view *reads.View) {
	h, j, v := s.h, view.Job, view.Tag.(*stateView)
	v.began = h.now()
	v.canceled = false
	s.must(j.Request != nil || v.seq == h.app.seq, "begins a READ on a view that lacks an executed block")
	if j.Client != h.signer.Public() && j.Client != cheaterKey && !h.w.isClient(j.Client) {
		return
	}
	deliver := s.evaluate(v, j)
	most := 200 * clock.Microsecond
	if chance(h.w.readSrc, "slow", 5) {
		most = 2 * shortQuery
	}
	h.schedule(h.w.now.Add(clock.Duration(h.w.readSrc.Draw("query", uint64(most)))), func() {
		if v.Job == j && !v.canceled {
			s.must(j.Interrupted == reads.NotInterrupted, "answers a query that it has interrupted")
			h.w.Sometimes(viewOutlived, v.seq < h.app.seq)
			deliver()
			s.finish(view, true)
		}
	})
}

// evaluate runs the queries of a job, and returns the function that hands over their answers.
func (s *viewer) evaluate(v *stateView, j *reads.Job) (deliver func()) {
	h := s.h
	answer := func(query []byte) []byte { return h.w.answerFrom(v.state, query) }
	more := func() bool { return s.MayGoOn(&v.View, h.now()) && !chance(h.w.readSrc, "cut", 10) }
	switch {
	case j.Read == nil:
		result := reads.EvaluateOrdered(j.Request.Queries(), answer, more)
		return func() { j.Reply.Result = result }
	case j.Client == h.signer.Public():
		return func() { h.endOwnRead(s.own[j.Read.ID], v.seq) }
	}
	list, toSign := h.app.AnswerWith(j.Client, j.Read, answer, more)
	return func() {
		m := h.attest(j.Client, j.Read, &message.Answers{ID: j.Read.ID, Seq: v.Seq, Ordered: v.orders, List: list}, toSign)
		if i := slices.IndexFunc(h.w.clients, func(c *simClient) bool { return c.key == j.Client }); i >= 0 {
			h.sendAnswers(h.w.clients[i], m)
		}
	}
}

// interrupt ends a job a little later, as a query does that checks its context.
func (s *viewer) interrupt(v *reads.View) {
	v.Tag.(*stateView).canceled = true
	w := s.h.w
	s.h.schedule(w.now.Add(clock.Duration(w.readSrc.Draw("deaf", uint64(5*clock.Millisecond)))), func() {
		w.Sometimes(queryDisplaced, v.Job.Interrupted == reads.Displaced)
		w.Sometimes(queryTimedOut, v.Job.Interrupted == reads.TimedOut)
		s.finish(v, false)
	})
}

func (s *viewer) finish(v *reads.View, answered bool) {
	switch j := v.Job; {
	case j.Request != nil:
		s.h.reply(j.Request, *j.Reply)
	case j.Interrupted == reads.Displaced: // it runs again
	case j.Client == s.h.signer.Public(): // after a pause, it may have timed out
		s.h.barrier.forget(s.own[j.Read.ID])
	default:
		s.h.owed.settle(j.Client, j.Read.ID)
	}
	if s.Finish(v, answered, s.h.now()) {
		s.close(v)
	} else if v.Job != nil {
		s.run(v)
	}
	s.h.serveReads()
}

func (s *viewer) review() {
	h := s.h
	now := h.now()
	late := clock.Duration(h.at%2) * reads.ReviewPause // every second replica is short of processors
	for _, j := range s.Review(now, late) {
		h.w.Sometimes(querySkipped, true)
		h.reply(j.Request, *j.Reply)
	}
	s.checkLongJobs(now)
	s.reviewing = false
	h.serveReads()
}

// checkLongJobs checks after a review that long jobs leave a view of each kind, and that no client has over half of them.
func (s *viewer) checkLongJobs(now clock.Instant) {
	type holder struct {
		ordered bool
		client  message.PublicKey // zero for all clients
	}
	held := map[holder]int{}
	for _, view := range s.Busy() {
		v, j := view.Tag.(*stateView), view.Job
		if v.canceled || now.Sub(v.began) < shortQuery {
			continue
		}
		all, own := holder{ordered: j.Request != nil}, holder{j.Request != nil, j.Client}
		held[all]++
		held[own]++
		s.must(now.Sub(v.began) < queryTimeout, "lets a query run beyond its timeout")
		s.must(held[all] < s.h.w.sc.QueryViews, "leaves no view for short queries")
		s.must(held[own] <= s.h.w.sc.QueryViews/2, "lets the long queries of one client hold more than half of the views")
	}
}

func (s *viewer) must(ok bool, violation string) {
	if !ok {
		s.h.w.fail("Q8", fmt.Sprintf("replica %d %s, after block %d", s.h.at, violation, s.h.app.seq))
	}
}

// busy reports whether some READ runs, or waits for a view.
func (s *viewer) busy() bool {
	_, waiting, _ := s.Status(s.h.now())
	return waiting+len(s.Busy()) > 0
}
