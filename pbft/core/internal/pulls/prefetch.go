package pulls

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/ranges"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/internal/memsize"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// prefetch is the state of a replica that lags far behind and pulls blocks in parallel (spec N9). One answer holds at
// most one checkpoint interval, and a busy cluster decides more than that in a round trip. The replica therefore asks
// all backups at once, each for a different range. It only stores blocks that a certificate proves, and it backs off
// exponentially from a member that does not answer.
type prefetch struct {
	active    bool           // ranges are being pulled, or wait to be applied
	pulls     []rangePull    // the slots of all members; see pullsTo
	interval  message.Seq    // Config.Interval
	next      int            // the member to ask next
	segments  []segment      // answers that are not applied yet, ordered by their first seq
	block     int            // mean payload bytes of the blocks in recent answers; 0 until an answer has arrived
	extra     int            // bytes beyond pullsFirst short answers that may be outstanding; negative on narrow links
	answerMax int            // Config.AnswerBytes
	helped    clock.Instant  // when an answer was last stored, or else when prefetching began
	grace     clock.Duration // added to the timeout of every pull; see updateGrace
	queued    bool           // answers are arriving, so a late one is probably behind them; see Core.Arriving
}

// rangePull is a pull of a range of decided or inherited blocks from one member.
type rangePull struct {
	open     bool
	from     message.Seq    // exclusive
	to       message.Seq    // inclusive
	chain    message.Digest // at to, if the blocks are inherited
	headers  bool           // no bodies were requested
	sent     clock.Instant
	due      clock.Instant // after this time, other members are asked for the range
	retryAt  clock.Instant // after this time, a member that has timed out may be asked again
	timeouts int           // consecutive timeouts of the member before this pull; 0 once it has answered
	passed   int           // later pulls that have been answered since this one was due; see notePassed
}

func (q *rangePull) inherited() bool { return q.chain != message.Digest{} }

// awaited reports whether the pull is unanswered and has neither timed out nor been given up as lost.
func (a *prefetch) awaited(q *rangePull, now clock.Instant) bool {
	return q.open && q.passed < passedMax && (a.queued || now.Before(q.due.Add(a.grace)))
}

// segment is an answer with the consecutive blocks above blocks.From, up to end.
type segment struct {
	blocks   *message.Blocks
	verified message.Verified // the same answer, for the kernel
	end      message.Seq
}

// Limits on pulls of decided blocks.
const (
	pullsFirst    = ranges.Intervals + 1 // outstanding pulls in total, until answers have arrived
	pullsLeast    = 3                    // the same on the narrowest link
	answerLeast   = 64 << 10             // bytes that a pull asks for on a narrow link; with fewer, the proofs would weigh too much
	PrefetchBytes = 64 << 20             // memory of the segments; beyond it the highest segments are dropped
	passedMax     = 4                    // a late pull is lost once this many later ones have been answered
	slowestRate   = 32 << 10             // bytes per second on the narrowest link that the grace allows for
	timeoutsMax   = 6                    // the backoff from a silent member ends at 2^6 timeouts
)

// nextRange returns the next range to pull, which excludes from and includes to. The range is neither stored nor
// requested, and lies within reach of the decided chain. If there is no such range, from equals to. A pull
// that has timed out by now does not count as a request. With the zero Instant, that applies only to lost pulls.
func (a *prefetch) nextRange(decided, interval message.Seq, now clock.Instant) (from, to message.Seq) {
	at, end := decided, ranges.Reach(decided, interval)
	for k := 0; at < end; {
		for k < len(a.segments) && a.segments[k].end <= at {
			k++
		}
		var next message.Seq
		if k < len(a.segments) && a.segments[k].blocks.From.Seq <= at {
			next = a.segments[k].end
		} else {
			next = a.requestedTo(at, now)
		}
		if next == at {
			return at, a.rangeEnd(at, interval, now)
		}
		at = next
	}
	return end, end
}

// rangeEnd returns the end of the range above from that fits into one answer and is neither stored nor requested.
func (a *prefetch) rangeEnd(from, interval message.Seq, now clock.Instant) message.Seq {
	to := min((from/interval+1)*interval, from+a.span())
	if k := slices.IndexFunc(a.segments, func(s segment) bool { return s.blocks.From.Seq > from }); k >= 0 {
		to = min(to, a.segments[k].blocks.From.Seq)
	}
	for i := range a.pulls {
		if e := &a.pulls[i]; a.awaited(e, now) && e.from > from {
			to = min(to, e.from)
		}
	}
	return to
}

// requestedTo returns the end of the outstanding pulls that include the block after at, or at if there is none.
func (a *prefetch) requestedTo(at message.Seq, now clock.Instant) message.Seq {
	to := at
	for i := range a.pulls {
		if e := &a.pulls[i]; a.awaited(e, now) && e.from <= at && at < e.to {
			to = max(to, e.to)
		}
	}
	return to
}

// awaitsAnswer reports whether any pull is outstanding and has not timed out.
func (a *prefetch) awaitsAnswer(now clock.Instant) bool {
	return slices.ContainsFunc(a.pulls, func(e rangePull) bool { return a.awaited(&e, now) })
}

// pullsTo returns the pull slots of member i, oldest first.
func (a *prefetch) pullsTo(i int) []rangePull {
	most := ranges.Most(a.interval)
	return a.pulls[i*most : (i+1)*most]
}

// nextMember returns the next member for which has is true and that may be asked, or -1.
func (a *prefetch) nextMember(has func(i int) bool, now clock.Instant) int {
	n := len(a.pulls) / ranges.Most(a.interval)
	for k := range n {
		i := (a.next + k) % n
		if a.mayAsk(a.pullsTo(i), now) && has(i) {
			return i
		}
	}
	return -1
}

// mayAsk reports whether the member with these pulls may get another. A member that has timed out gets one at a time.
func (a *prefetch) mayAsk(list []rangePull, now clock.Instant) bool {
	n := countOpen(list)
	if a.timedOut(list, now) {
		return !now.Before(list[n-1].retryAt.Add(a.grace))
	}
	return n < len(list)
}

// timedOut reports whether the oldest of the pulls has timed out.
func (a *prefetch) timedOut(list []rangePull, now clock.Instant) bool {
	return list[0].open && !a.awaited(&list[0], now)
}

// expireRetries times out the pulls to members that had timed out before, if no other pull is awaited, and reports
// whether it did. A silent member would otherwise hold up the stored ranges for a whole timeout with each retry. A
// retry stands if no answer has been stored since it was sent, because the others may be no faster.
func (a *prefetch) expireRetries(now clock.Instant) (expired bool) {
	if slices.ContainsFunc(a.pulls, func(e rangePull) bool { return e.timeouts == 0 && a.awaited(&e, now) }) {
		return false
	}
	for i := range a.pulls {
		if e := &a.pulls[i]; a.awaited(e, now) && e.sent.Before(a.helped) {
			e.due = now.Add(-a.grace)
			expired = true
		}
	}
	return expired
}

// shorten applies a timeout that has fallen to the outstanding pulls. One from a past congestion would otherwise hold up
// their ranges, and up to 64 times as long their members.
func (a *prefetch) shorten(timeout clock.Duration) {
	for i := range a.pulls {
		if e := &a.pulls[i]; e.open {
			e.due = part.Earliest(e.due, e.sent.Add(timeout))
			e.retryAt = part.Earliest(e.retryAt, e.sent.Add(timeout<<e.timeouts))
		}
	}
}

// endBackoff forgets the pulls to member i if it has timed out, and has answered an ordinary pull that was sent after
// them. They are lost, and its link works again.
func (a *prefetch) endBackoff(i int, sent clock.Instant) {
	list := a.pullsTo(i)
	if a.timedOut(list, sent) && list[countOpen(list)-1].sent.Before(sent) {
		clear(list)
	}
}

// countOpen returns the number of unanswered pulls, which are at the front of the list.
func countOpen(list []rangePull) int {
	if n := slices.IndexFunc(list, func(e rangePull) bool { return !e.open }); n >= 0 {
		return n
	}
	return len(list)
}

// notePull records a pull that was sent to member i and times out after timeout, and returns the record.
func (a *prefetch) notePull(i int, from message.Seq, to message.Point, now clock.Instant, timeout clock.Duration) *rangePull {
	a.next = i + 1
	list, times := a.pullsTo(i), 0
	n := countOpen(list)
	if a.timedOut(list, now) {
		times = min(list[n-1].timeouts+1, timeoutsMax)
	}
	if n == len(list) {
		n = copy(list, list[1:])
	}
	list[n] = rangePull{
		open: true, from: from, to: to.Seq, chain: to.Chain,
		sent: now, due: now.Add(timeout), retryAt: now.Add(timeout << times), timeouts: times,
	}
	return &list[n]
}

// repeated reports whether member i has several unanswered pulls of the blocks above from.
func (a *prefetch) repeated(i int, from message.Seq) bool {
	count := 0
	for _, e := range a.pullsTo(i) {
		count += part.Btoi(e.open && e.from == from)
	}
	return count > 1
}

// noteAnswer records that member i has answered a pull, even after its timeout. It returns when the pull was sent, or
// zero if there was none.
//
// Members mostly answer in order, so the earlier pulls to i count as lost. Those of higher ranges do not, unless they
// had timed out. This pull then repeats one that may only have been overtaken, and each false loss would cause more.
func (a *prefetch) noteAnswer(i int, from message.Seq) (sent clock.Instant) {
	list := a.pullsTo(i)
	k := slices.IndexFunc(list, func(e rangePull) bool { return e.open && e.from == from })
	if k < 0 {
		return clock.Instant{}
	}
	sent = list[k].sent
	kept := slices.DeleteFunc(list[:k], func(e rangePull) bool { return e.from < from || !a.awaited(&e, sent) })
	kept = append(kept, list[k+1:]...)
	kept = slices.DeleteFunc(kept, func(e rangePull) bool { return e.from == from }) // this may be the answer to a retry
	for j := range kept {
		kept[j].timeouts = 0
	}
	clear(list[len(kept):])
	return sent
}

// notePassed records that a pull which was sent at the given time has been answered. The members share this replica's
// link, so an earlier pull that is passed again and again is not waiting for that link, and counts as lost. A member that
// is silent or trickles bytes could otherwise hold up the decided chain while there are other ranges to pull. Under load
// that need never end, because the replica drops the proposals above its window, and then has to pull them too (spec N9).
func (a *prefetch) notePassed(sent, now clock.Instant) {
	for k := range a.pulls {
		e := &a.pulls[k]
		late := e.open && !now.Before(e.due.Add(a.grace))
		if late && e.sent.Before(sent) {
			e.passed = min(e.passed+1, passedMax)
		}
	}
}

// bytes returns the memory of the stored answers.
func (a *prefetch) bytes() (sum int) {
	for i := range a.segments {
		sum += memsize.Message(a.segments[i].blocks)
	}
	return sum
}

// sizeOf returns the payload bytes in an answer.
func sizeOf(m *message.Blocks) (sum int) {
	for k := range m.Blocks {
		sum += len(m.Blocks[k].Raw)
	}
	return sum
}

// store keeps an answer if a certificate proves it and it has new blocks within reach, and reports whether it did. It
// also estimates the size of blocks.
func (a *prefetch) store(m *message.Blocks, v message.Verified, decided, interval message.Seq) bool {
	end, ok := provenEnd(m)
	from := m.From.Seq
	if !a.active || !ok || end <= decided || from >= ranges.Reach(decided, interval) {
		return false
	}
	for _, s := range a.segments {
		if s.blocks.From.Seq <= from && end <= s.end {
			return false
		}
	}
	a.segments = slices.DeleteFunc(a.segments, func(s segment) bool { return from <= s.blocks.From.Seq && s.end <= end })
	a.segments = append(a.segments, segment{m, v, end})
	slices.SortFunc(a.segments, func(s, t segment) int { return cmp.Compare(s.blocks.From.Seq, t.blocks.From.Seq) })
	var blocks, size int
	for i := range a.segments {
		blocks += len(a.segments[i].blocks.Blocks)
		size += sizeOf(a.segments[i].blocks)
	}
	a.block = max(size/blocks, 1)
	for a.bytes() > PrefetchBytes {
		a.segments = slices.Delete(a.segments, len(a.segments)-1, len(a.segments))
	}
	return true
}

// provenEnd returns the last seq of an answer, and whether the answer has all bodies and a certificate that covers
// them.
func provenEnd(m *message.Blocks) (message.Seq, bool) {
	if len(m.Blocks) == 0 || slices.ContainsFunc(m.Blocks, func(b message.BlockData) bool { return b.Payload == nil }) {
		return 0, false
	}
	top := topOf(m)
	return m.Blocks[len(m.Blocks)-1].Header.Seq, m.Stable != nil && m.Stable.Point() == top || m.Commit != nil && m.Commit.Point() == top
}

// topOf returns the point to which the blocks and links of an answer lead.
func topOf(m *message.Blocks) message.Point {
	at := m.From
	for k := range m.Blocks {
		h := &m.Blocks[k].Header
		at = message.Point{Seq: h.Seq, Chain: at.Chain.Extend(h.Digest())}
	}
	return message.Point{Seq: at.Seq + message.Seq(len(m.Links)), Chain: message.Fold(at.Chain, m.Links)}
}

// segmentAbove returns the stored answer that includes the block after s, or nil. It drops the segments that end at or
// below s.
func (a *prefetch) segmentAbove(s message.Seq) *segment {
	a.segments = slices.DeleteFunc(a.segments, func(x segment) bool { return x.end <= s })
	if len(a.segments) == 0 || a.segments[0].blocks.From.Seq > s {
		return nil
	}
	return &a.segments[0]
}
