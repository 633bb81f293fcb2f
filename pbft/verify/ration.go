package verify

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/ration"
	"github.com/twothirds-bft/twothirds/pbft/internal/sleep"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Ration turns on rate limits for the requests of new clients and for those that members forward. The limits, called
// rations, apply while established clients are active (spec D2). Client then delays a new client, and Member drops
// excess requests without verifying them. Closing done ends all delays. Ration must be called before the pool is used.
func (p *Pool) Ration(c clock.Clock, done <-chan struct{}) {
	p.rations, p.clock, p.done = ration.New(p.Door().Members()), c, done
}

// Saw counts valid requests as the work of established clients. The pool does that itself for those that it verifies.
func (p *Pool) Saw(list []message.Request) {
	if p.rations != nil {
		p.rations.Saw(p.clock.Now(), list)
	}
}

// sawMember counts the work that a member's valid message shows.
func (p *Pool) sawMember(e *epoch, from message.ReplicaID, m message.Message) {
	if list := ration.Work(e.validator.Members(), p.filter.Load().View, from, m); len(list) > 0 {
		p.Saw(list)
	}
}

// rationClient waits until the client's ration allows its message.
func (p *Pool) rationClient(key message.PublicKey, m message.Message) {
	if p.rations == nil {
		return
	}
	var list []message.Request
	switch m := m.(type) {
	case *message.Requests:
		list = m.List
	case *message.Read:
		p.wait(p.rations.FromReader(p.clock.Now(), key, m))
		return
	case *message.FetchHealth, *message.FetchBackup:
		list = make([]message.Request, 1) // it costs as much as a request (spec S4)
	case *message.FetchConfirmation:
		list = make([]message.Request, 1+len(m.Step.Votes))
	case *message.EpochStatus:
		if m.Cert != nil && m.Cert.Stable.Epoch == p.Door().Members().Epoch() { // no other certificate is verified
			list = make([]message.Request, len(m.Cert.Stable.Votes)) // each signature costs as much as a request
		}
	}
	p.wait(p.rations.FromClient(p.clock.Now(), key, list))
}

// rationMember drops the requests of a member's message that exceed its rations, and reports whether anything is left.
// They are not delayed instead, because the member's votes come on the same link.
func (p *Pool) rationMember(e *epoch, from message.ReplicaID, m message.Message) bool {
	rs, ok := m.(*message.Requests)
	if !ok || p.rations == nil {
		return true
	}
	i, before := e.validator.Members().Index(from), len(rs.List)
	if i < 0 || before == 0 {
		return true // validation refuses it
	}
	p.wait(p.rations.FromMember(p.clock.Now(), i, rs))
	if len(rs.List) < before {
		p.excess.Add(uint64(before - len(rs.List)))
		rs.List = slices.Clone(rs.List) // the old array has space for all that were dropped
	}
	return len(rs.List) > 0
}

func (p *Pool) wait(d clock.Duration) { sleep.For(d, p.done, nil) }
