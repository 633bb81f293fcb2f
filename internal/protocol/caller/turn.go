package caller

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Shell is the part of the driver that Turn calls. If it also has the methods FetchEpoch(), Ping(), Prefer(Preference) or
// Recheck(*message.Request), Turn calls them for those fields of the Output. With Op.Keep it must have a method Certify(Question).
type Shell interface {
	// Sign signs the request of a call and returns its digest.
	Sign(x *Call) (message.Digest, error)
	// Send passes a message to a member's link and reports whether the link is up. A broadcast passes the same message
	// for each member.
	Send(member int, m *message.Requests) bool
}

// Turn does all work that is due at now, for a driver in simulated time. The driver calls it after all inputs of that
// instant, and again at the time that it returns, unless that is zero.
func (c *Caller) Turn(now clock.Instant, s Shell) clock.Instant {
	for {
		out := c.Output(now)
		if f, ok := s.(interface{ Prefer(Preference) }); ok {
			for _, p := range out.Prefer {
				f.Prefer(p)
			}
		}
		if f, ok := s.(interface{ Ping() }); ok && out.Ping {
			f.Ping()
		}
		for _, q := range out.Ask {
			s.(interface{ Certify(Question) }).Certify(q)
		}
		c.post(out.Send, now, s)
		if f, ok := s.(interface{ Recheck(*message.Request) }); ok && out.Recheck != nil {
			f.Recheck(out.Recheck)
		}
		if f, ok := s.(interface{ FetchEpoch() }); ok && out.Fetch {
			f.FetchEpoch()
		}
		if len(out.Sign) > 0 {
			digests, errs := make([]message.Digest, len(out.Sign)), make([]error, len(out.Sign))
			for i, x := range out.Sign {
				digests[i], errs[i] = s.Sign(x)
			}
			c.post(c.Launch(out.Sign, digests, errs, now), now, s)
		}
		if len(out.Send)+len(out.Sign) == 0 && (out.Next.IsZero() || out.Next.After(now)) {
			return out.Next
		}
	}
}

func (c *Caller) post(list []Parcel, now clock.Instant, s Shell) {
	for i := range list {
		p := &list[i]
		m := &message.Requests{List: p.Requests(nil), From: uint8(p.From)}
		c.Offered(p, p.Offer(c.members.Len(), func(member int) bool { return s.Send(member, m) }), now)
	}
}

// Hear counts the replies from a member's authenticated link.
func (c *Caller) Hear(member int, m *message.Replies, now clock.Instant) {
	list, _ := c.Wanted(member, m, now)
	for i := range list {
		c.Count(member, &list[i], Fingerprint(&list[i]), now)
	}
}
