package caller

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/preference"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	ms = clock.Millisecond

	hop      = 5 * ms  // between the client and a member
	ordering = 30 * ms // from the arrival of a request until all members have executed it
	usual    = hop + ordering + hop
)

// conduct returns how long a member delays a reply, and whether it falsifies it. A negative delay drops the reply.
type conduct func() (delay clock.Duration, forge bool)

func silent() (clock.Duration, bool) { return -1, false }
func wrong() (clock.Duration, bool)  { return 0, true }

func lateBy(d clock.Duration) conduct { return func() (clock.Duration, bool) { return d, false } }

// every returns the conduct of a member that fails in every nth reply.
func every(n int, fail conduct) conduct {
	count := 0
	return func() (clock.Duration, bool) {
		count++
		if count%n == 0 {
			return fail()
		}
		return 0, false
	}
}

// crowd is one client of a busy cluster, in virtual time. The members follow their preference.Table for every block.
type crowd struct {
	*bench
	tables   [7]preference.Table // by the offset of a member's id
	conducts [7]conduct
	events   []event
	executed map[*Call]bool // false while it is being ordered

	replies, prefers, alarms int // replies sent, PREFERs sent, and wake-ups of the client by its timer
}

type event struct {
	at clock.Instant
	do func()
}

// newCrowd returns a client that has chosen its repliers.
func newCrowd(t *testing.T, client int, powers ...uint64) *crowd {
	cfg := config(powers...)
	cfg.Key, cfg.Prefer = ring.Signer(1000+client).Public(), true
	w := &crowd{bench: newBench(t, cfg), executed: map[*Call]bool{}}
	w.run(8)
	return w
}

func (w *crowd) after(d clock.Duration, do func()) {
	e := event{w.now.Add(d), do}
	i := slices.IndexFunc(w.events, func(o event) bool { return o.at.After(e.at) })
	if i < 0 {
		i = len(w.events)
	}
	w.events = slices.Insert(w.events, i, e)
}

func (w *crowd) table(member int) *preference.Table { return &w.tables[w.members.At(member).ID-10] }

func (w *crowd) Sign(x *Call) (message.Digest, error) { return x.req.Digest(cluster), nil }

func (w *crowd) Prefer(p Preference) {
	w.prefers++
	table := w.table(p.To)
	w.after(hop, func() { table.Prefer(w.cfg.Key, &p.Prefer) })
}

// Send answers a request that was executed before only if the table asks for that, as a core that has not yet been told
// of the execution would.
func (w *crowd) Send(member int, m *message.Requests) bool {
	x := w.find(&message.Reply{Session: m.List[0].Session, Number: m.List[0].Number, Request: m.List[0].Digest(cluster), Code: message.ReplyBusy})
	r := done(x, "result")
	r.Session = session1()
	w.after(hop, func() {
		if missed := w.table(member).Asked(w.cfg.Key, m.List); len(missed) > 0 && w.executed[x] {
			w.reply(member, r)
		}
		if _, known := w.executed[x]; !known {
			w.executed[x] = false
			w.after(ordering, func() { w.execute(x, &m.List[0], r) })
		}
	})
	return true
}

func (w *crowd) execute(x *Call, q *message.Request, r message.Reply) {
	w.executed[x] = true
	for member := range w.members.Len() {
		if q.Type == message.RequestOpen || w.table(member).Wanted(q) {
			w.reply(member, r)
		}
	}
}

func (w *crowd) reply(member int, r message.Reply) {
	delay, forge := clock.Duration(0), false
	if w.conducts[member] != nil {
		delay, forge = w.conducts[member]()
	}
	r.Replica = w.members.At(member).ID
	if forge {
		r.Result = []byte("forged")
	}
	if delay >= 0 {
		w.replies++
		w.after(hop+delay, func() { w.Hear(member, &message.Replies{List: []message.Reply{r}}, w.now) })
	}
}

// run does operations one after the other, and returns their latencies. It resets the counts first.
func (w *crowd) run(operations int) (took []clock.Duration) {
	w.replies, w.prefers, w.alarms = 0, 0, 0
	for range operations {
		x, began := w.submitted("op"), w.now
		for next := w.Turn(w.now, w); !isSettled(x); {
			if w.now.Sub(began) > 10*clock.Second {
				require.Fail(w.t, "an operation is not answered")
			}
			if len(w.events) == 0 || next.Before(w.events[0].at) {
				w.alarms++
				w.now = next
				next = w.Turn(w.now, w)
				continue
			}
			e := w.events[0]
			w.events, w.now = w.events[1:], e.at
			e.do()
			if w.Pending(w.now) {
				next = w.Turn(w.now, w)
			}
		}
		require.Equal(w.t, "result", string(x.results[0]))
		took = append(took, w.now.Sub(began))
	}
	return took
}

// replying returns the members that have not been told to be quiet.
func (w *crowd) replying() (list []int) {
	for i := range w.members.Len() {
		if !w.table(i).Quiet(w.cfg.Key) {
			list = append(list, i)
		}
	}
	return list
}

// delayed returns the number of latencies above a limit.
func delayed(took []clock.Duration, limit clock.Duration) int {
	return len(slices.DeleteFunc(slices.Clone(took), func(d clock.Duration) bool { return d <= limit }))
}

// Without faults an operation costs f+1 replies, and neither a PREFER nor a wake-up. The primary is a replier, and the
// others are spread over the backups (spec H1).
func TestRepliersAreFewAndSpread(t *testing.T) {
	var clients [4]int
	for client := range 90 {
		w := newCrowd(t, client, 1, 1, 1, 1)
		require.Zero(t, delayed(w.run(10), usual))
		require.Equal(t, [3]int{20, 0, 0}, [3]int{w.replies, w.prefers, w.alarms})
		for _, member := range w.replying() {
			clients[member]++
		}
	}
	require.Equal(t, 90, clients[0])
	for _, n := range clients[1:] {
		require.InDelta(t, 30, n, 10)
	}
}

// Repliers are counted by voting power, and an observer is never one (spec H1, G2).
func TestRepliersHaveAWeakQuorum(t *testing.T) {
	for client := range 20 {
		w := newCrowd(t, client, 1, 1, 1, 1)
		w.change("132103")
		w.run(8)
		require.Zero(t, delayed(w.run(5), usual))
		require.NotContains(t, w.replying(), 4)
		require.LessOrEqual(t, len(w.replying()), 3)
	}
}

// A faulty replier delays at most a few operations, none of them by the retry timeout, and is then replaced. That also
// holds if it stays within the grace period or fails only now and then, and if it is the primary (spec H3).
func TestFaultyReplierIsReplaced(t *testing.T) {
	for name, fault := range map[string]func() conduct{
		"silent":           func() conduct { return silent },
		"wrong":            func() conduct { return wrong },
		"slow":             func() conduct { return lateBy(clock.Second) },
		"just fast enough": func() conduct { return lateBy(usual / 2) },
		"at times silent":  func() conduct { return every(3, silent) },
		"at times wrong":   func() conduct { return every(3, wrong) },
		"at times slow":    func() conduct { return every(3, lateBy(usual/2)) },
	} {
		for which := range 2 {
			w := newCrowd(t, 0, 1, 1, 1, 1)
			w.conducts[w.replying()[which]] = fault()
			took := w.run(12)
			require.Positive(t, delayed(took, usual), name)
			require.Less(t, slices.Max(took), RetryMin/2, name)
			require.Zero(t, delayed(took[5:], usual), name)
			require.Zero(t, w.stats.Retransmitted, name)
			require.LessOrEqual(t, delayed(w.run(trialRounds+100), usual+10*ms), 10, "%s: it stays out of the p99 when it is tried again", name)
		}
	}
}

// Replies that differ make the client ask the rest without any wait (spec H3).
func TestDifferingRepliesAskTheRest(t *testing.T) {
	w := newCrowd(t, 0, 1, 1, 1, 1)
	w.conducts[w.replying()[1]] = wrong
	require.Equal(t, []clock.Duration{usual + 2*hop}, w.run(1))
	require.EqualValues(t, 1, w.stats.Fallbacks)
}

// query orders a query, and reports whether it was answered. The quiet members forget it before they are asked. The
// faulty one replies as fault says, but only if the query then fails, so that no result exposes it.
func (w *crowd) query(faulty int, fault func(*message.Reply)) bool {
	o := &Op{Data: []byte("query"), Query: true}
	require.NoError(w.t, w.Submit(o))
	x, out := o.call, w.Output(w.now)
	for _, p := range out.Prefer {
		w.table(p.To).Prefer(w.cfg.Key, &p.Prefer)
	}
	w.Launch(out.Sign, []message.Digest{x.req.Digest(cluster)}, []error{nil}, w.now)
	w.pass(usual)
	replying := w.replying()
	hear := func(member int, r message.Reply) {
		r.Replica = w.members.At(member).ID
		if member == faulty && len(replying) == 2 {
			fault(&r)
		}
		w.Hear(member, &message.Replies{List: []message.Reply{r}}, w.now)
	}
	answer := done(x, string(message.AppendParts(nil, [][]byte{[]byte("answer")})))
	forgotten := answer
	forget(&forgotten)
	hear(faulty, answer)
	for _, member := range replying {
		hear(member, answer)
	}
	for member := 0; !isSettled(x); member++ {
		w.askRest(x)
		if !slices.Contains(replying, member) {
			hear(member, forgotten)
		}
	}
	return x.err == nil
}

func forget(r *message.Reply) { r.Code, r.Result = message.ReplyForgotten, nil }

// Members that are asked late have forgotten an ordered query, so a faulty replier can make it fail. The correct
// repliers are not blamed for that, and the next queries succeed (spec H3).
func TestForgottenQuerySucceedsNextTime(t *testing.T) {
	for name, fault := range map[string]func(*message.Reply){
		"forgetful": forget,
		"wrong":     func(r *message.Reply) { r.Result = message.AppendParts(nil, [][]byte{[]byte("forged")}) },
		"silent":    func(r *message.Reply) { r.Request = message.Digest{} },
	} {
		for which := range 2 {
			w, failed := newCrowd(t, 0, 1, 1, 1, 1), 0
			faulty := w.replying()[which]
			for range 50 {
				if !w.query(faulty, fault) {
					failed++
				}
			}
			require.Equal(t, 1, failed, "%s replier %d", name, which)
			require.LessOrEqual(t, len(w.replying()), 3)
		}
	}
}

// A replier that becomes slower by a little with each reply is replaced before it has added much (spec H3).
func TestCreepingReplierIsReplaced(t *testing.T) {
	w, delay := newCrowd(t, 0, 1, 1, 1, 1), clock.Duration(0)
	w.conducts[w.replying()[1]] = func() (clock.Duration, bool) { delay += ms / 10; return delay, false }
	require.Zero(t, delayed(w.run(300), usual+usual/7))
}

// f repliers that fail together are replaced, although their replacements may be faulty too (spec H3).
func TestSeveralFaultyRepliers(t *testing.T) {
	for faulty := range 6 {
		w := newCrowd(t, 0, 1, 1, 1, 1, 1, 1, 1)
		w.conducts[faulty], w.conducts[faulty+1] = silent, lateBy(usual/2)
		took := w.run(20)
		require.Less(t, slices.Max(took), RetryMin)
		require.Zero(t, delayed(took[5:], usual))
	}
}

// A slow replier goes on replying as long as its replacements have not answered (spec H1).
func TestReplierStaysUntilItsReplacementAnswers(t *testing.T) {
	w := newCrowd(t, 0, 1, 1, 1, 1)
	w.conducts = [7]conduct{nil, silent, silent, silent}
	w.conducts[w.replying()[1]] = lateBy(usual / 2)
	require.Zero(t, delayed(w.run(20), usual+usual/2))
	require.Zero(t, w.stats.Fallbacks)
}

// The grace period grows with the latency, and with lags that all backups show, so that clients do not keep asking
// every member of a loaded cluster (spec H3).
func TestLoadedRepliersGetMoreTime(t *testing.T) {
	w := newCrowd(t, 0, 1, 1, 1, 1)
	slow, slower := lateBy(RetryMin/2), lateBy(RetryMin*4/5)
	w.conducts = [7]conduct{slow, slow, slow, slow}
	w.run(20)
	w.conducts = [7]conduct{slow, slower, slower, slower}
	w.run(1)
	require.Zero(t, w.stats.Fallbacks)

	w = newCrowd(t, 0, 1, 1, 1, 1)
	for backup := 1; backup < 4; backup++ {
		w.conducts[backup] = every(5, lateBy(RetryMin/3))
	}
	w.run(100)
	require.LessOrEqual(t, w.stats.Fallbacks, uint64(3), "each backup's lag is a surprise only once")
}

// If all repliers become slow together, the client finds faster members when all reply once (spec H3).
func TestOtherMembersAreTried(t *testing.T) {
	w := newCrowd(t, 0, 1, 1, 1, 1)
	for _, member := range w.replying() {
		w.conducts[member] = lateBy(usual)
	}
	require.Zero(t, delayed(w.run(trialRounds + 10)[trialRounds:], usual))
}

// A preference ends with its connection, and the client states it again (spec H1).
func TestPreferenceIsRepeatedOnANewLink(t *testing.T) {
	w := newCrowd(t, 0, 1, 1, 1, 1)
	before := w.replying()
	for member := range 4 {
		w.table(member).Forget(w.cfg.Key)
		w.LinkUp(member, w.now)
	}
	require.Zero(t, delayed(w.run(3), usual))
	require.Equal(t, before, w.replying())
}

// After a change of members, those that were quiet reply again, so the loss of the repliers costs nothing (spec H1).
func TestRepliersAreChosenAnewAfterAChange(t *testing.T) {
	w := newCrowd(t, 0, 1, 1, 1, 1)
	powers := []byte("111111")
	for _, member := range w.replying() {
		powers[member] = '-'
	}
	w.change(string(powers))
	require.Zero(t, delayed(w.run(1), usual))
	require.Len(t, w.replying(), 4)
	require.Zero(t, delayed(w.run(7), usual))
	require.Len(t, w.replying(), 2)
}

// A client that left the primary's successor because the view change took long returns to it (spec X2).
func TestClientReturnsToThePrimary(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.route.miss(0, false, b.now)
	b.route.miss(1, false, b.now)
	require.Equal(t, 2, b.route.best)
	b.noteView(2, 1, b.now)
	b.noteView(3, 1, b.now)
	require.Equal(t, 1, b.route.best)

	b.route.choose(2, b.now)
	b.route.hit(2, 60*ms, b.now)
	b.route.hit(1, 50*ms, b.now)
	require.Equal(t, 2, b.route.best, "a late answer does not undo a miss")
	b.pass(2 * probeEvery)
	b.route.hit(1, 50*ms, b.now)
	require.Equal(t, 1, b.route.best, "one message delay less is enough for the primary")
}

// Under load, one late answer does not drive a client from the primary, but two in a row do (spec X2).
func TestOnePauseKeepsThePrimary(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.flow.sample(usual)
	for _, target := range []int{0, 1} {
		b.pass(RetryMax)
		b.turn()
		b.pass(usual)
		b.answer(2, done(x, ""))
		b.answer(3, done(x, ""))
		require.Equal(t, target, b.route.best)
		x = b.submitted("op")
		b.turn()
	}
}

// The time between two replies may be an outage. A faulty member can arrange that, by replying before the others can.
// Later operations must not wait as long for a missing reply (spec H3).
func TestOutageBetweenRepliesIsNoLag(t *testing.T) {
	for _, outages := range []int{1, 10} {
		w := newCrowd(t, 0, 1, 1, 1, 1)
		for range outages {
			for member := range 4 {
				w.tell(member, false) // as on new links
			}
			late := lateBy(8 * clock.Second)
			w.conducts = [7]conduct{nil, late, late, late}
			w.run(1)
			w.conducts = [7]conduct{}
			w.run(20)
		}

		w.conducts[w.replying()[1]] = silent
		took := w.run(1000)

		require.Less(t, slices.Max(took), 2*RetryMin)
		require.LessOrEqual(t, delayed(took, usual), 2, "the silent replier is replaced")
	}
}
