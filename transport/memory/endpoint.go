package memory

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// Endpoint is a transport.Endpoint whose links are queues in this process.
type Endpoint struct {
	network   *Network
	self      transport.Peer
	joinOrder uint64 // 1 for the first endpoint that joined the network
	dialOnly  bool
	cfg       transport.Config // Members is guarded by the network's mutex
	table     *links.Table[*peer]
	redial    *time.Timer    // set while the endpoint backs off; guarded by the network's mutex
	running   sync.WaitGroup // receiving goroutines of this endpoint
	closed    atomic.Bool
}

var _ transport.Endpoint = (*Endpoint)(nil)

// Send implements transport.Endpoint.
func (e *Endpoint) Send(to transport.Peer, f transport.Frame) bool { return e.table.Send(to, f) }

// Links implements transport.Endpoint.
func (e *Endpoint) Links() []transport.Link { return e.table.Links() }

// Link returns the link to one peer. It returns false if Links would not list it.
func (e *Endpoint) Link(key transport.Peer) (transport.Link, bool) { return e.table.Link(key) }

// Changed returns a channel that is signalled after a link to a member came up, went down or was refused. Call Links
// for the details. Only one goroutine may receive from the channel.
func (e *Endpoint) Changed() <-chan struct{} { return e.table.Changed }

// Refused returns, by reason, how many frames were dropped and connections refused.
func (e *Endpoint) Refused() map[transport.Reason]uint64 { return e.table.Refused.Counts() }

// Close implements transport.Endpoint.
func (e *Endpoint) Close() error {
	e.network.leave(e)
	e.running.Wait()
	return nil
}

// SetMembers replaces the configured members (spec G11). Links to peers that stay members are kept. A peer that becomes
// a member or ceases to be one loses its link, and may be linked again in its new role. Invalid members return
// transport.ErrConfig and change nothing. After Close it returns transport.ErrClosed.
func (e *Endpoint) SetMembers(members map[transport.Peer]string) error {
	if err := links.CheckMembers(e.self, members, e.dialOnly); err != nil {
		return err
	}
	n := e.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if e.closed.Load() {
		return transport.ErrClosed // it would otherwise dial, and take the links of the next endpoint with its key
	}
	e.cfg.Members = maps.Clone(members)
	e.table.Lock()
	changed := e.table.SetMembersLocked(members)
	e.table.Unlock()
	for _, p := range changed {
		n.waiting.remove(p.Key, e)
		p.dropLink(transport.ReasonRole)
	}
	n.connectWaiting(e.self)
	n.dial(e, false)
	return nil
}

// SetClients changes which clients may connect and how many. A client must pass both admit and Config.Admit; admit
// replaces the function of an earlier call, and nil allows all. Connected clients that admit rejects are disconnected
// and told why. limit replaces Limits.ClientsMax unless it is zero; lowering it disconnects nobody. An invalid limit
// returns transport.ErrConfig and changes nothing.
func (e *Endpoint) SetClients(admit func(transport.Peer) bool, limit int) error {
	n := e.network
	n.mu.Lock()
	defer n.mu.Unlock()
	e.table.Lock()
	rejected, err := e.table.SetClientsLocked(admit, limit)
	e.table.Unlock()
	if err != nil {
		return err
	}
	for _, p := range rejected {
		p.dropLink(&transport.RefusedError{Reason: transport.ReasonNotAdmitted})
	}
	n.connectWaiting(e.self)
	return nil
}

// backOff schedules another dial after a member has refused or evicted e. Until then e connects only to members that
// are below their limit. Otherwise evicted clients would keep evicting each other. The caller holds the network's
// mutex.
func (e *Endpoint) backOff() {
	if e.redial != nil {
		return
	}
	n := e.network
	e.redial = time.AfterFunc(links.Grace, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		e.redial = nil
		if !e.closed.Load() {
			n.dial(e, false)
		}
	})
}
