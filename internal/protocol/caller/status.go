package caller

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Status describes a Caller at one moment. Package client documents the fields.
type Status struct {
	Session                        message.SessionID
	Queued, Outstanding, Abandoned int
	Target                         int // index of the member that requests are sent to first
	Room                           int
	Retry                          clock.Duration
	Stats                          Stats
	Members                        []MemberStatus
}

// Stats counts events. Package client documents the fields.
type Stats struct {
	Sent          uint64
	Retransmitted uint64
	Busy          uint64
	Done          uint64
	Abandoned     uint64
	Sessions      uint64
	Expired       uint64
	Refused       uint64
	Fallbacks     uint64
}

// MemberStatus describes one member.
type MemberStatus struct {
	Wrong                                  error // set if it has another genesis
	Usual                                  clock.Duration
	Counted, Unasked, Malformed, Disagreed uint64
}

// report holds what the Caller has observed of one member.
type report struct {
	MemberStatus // except Usual, which route measures

	epoch    message.Epoch // the newest epoch that it has announced
	view     message.View  // the view that it has reported since then
	heard    clock.Instant // when it last sent replies, or answered a ping
	replied  bool          // it has named a view in the client's present epoch
	relinked bool          // it has not reported a view since its link came up
}

// Status returns a copy of the Caller's state and counters.
func (c *Caller) Status() Status {
	s := Status{
		Session: c.session.id, Outstanding: c.numberedOps, Room: c.flow.limit, Target: c.route.best, Retry: c.retryTimeout(1), Stats: c.stats,
		Members: make([]MemberStatus, len(c.reports)),
	}
	for x := c.queue.front; x != nil; x = x.next {
		s.Queued += len(x.ops)
	}
	for _, l := range []*list{&c.inFlight, &c.deferred} {
		for x := l.front; x != nil; x = x.next {
			for _, o := range x.ops {
				if o.abandoned {
					s.Abandoned++
				}
			}
		}
	}
	for i, v := range c.reports {
		s.Members[i] = v.MemberStatus
		s.Members[i].Usual = c.route.members[i].latency
	}
	return s
}
