package verify

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/ration"
	"github.com/twothirds-bft/twothirds/pbft/internal/sleep"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Ration turns on a rate limit for the requests of new clients. The limit, called a ration, applies while established
// clients are active (spec D2). Client then delays a new client. Closing done ends all delays. Ration must be called
// before the pool is used.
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

func (p *Pool) wait(d clock.Duration) { sleep.For(d, p.done, nil) }
