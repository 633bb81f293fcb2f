package peers

import (
	"errors"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// changeable is an endpoint whose members can change, like those of packages tcp and memory.
type changeable interface {
	SetMembers(map[transport.Peer]string) error
}

const hintSetMembers = "give the endpoint, and each wrapper of it, the method SetMembers(map[transport.Peer]string) error"

// farewell is how long the link to a removed member stays, so that it gets the certificate which tells it so. It may
// not be admitted as a client afterwards (spec G11).
const farewell = 2 * time.Second

// addresses keeps the transport's members in line with the epoch.
type addresses struct {
	mu    sync.Mutex
	timer *time.Timer // ends the farewell
}

// SetMembers passes to the members of a later epoch, and tells the transport (spec G11).
func (s *Set) SetMembers(members *message.Members) {
	if s.members.Swap(members) == members {
		return
	}
	s.votes.mu.Lock()
	clear(s.votes.newest[:])
	s.votes.mu.Unlock()
	select {
	case <-s.connected:
		s.tellTransport(true)
		_ = s.Reachable() // starts the check of a new address, as in Connect
	default: // Connect does it
	}
}

// CanChange reports whether the transport can change its members.
func (s *Set) CanChange() bool {
	_, ok := s.net.(changeable)
	return ok
}

// Reachable returns why the replica's own address does not lead to it, if the transport can tell. It never waits.
func (s *Set) Reachable() error {
	if net, ok := s.net.(interface{ Reachable() error }); ok {
		return net.Reachable()
	}
	return nil
}

// tellTransport gives the transport the current members. An empty address keeps the configured one. With linger, the
// former members stay for a while.
func (s *Set) tellTransport(linger bool) {
	if s.Err() != nil {
		return // the timer outlives the replica, whose endpoint may be closed
	}
	net, ok := s.net.(changeable)
	if !ok {
		s.reportUnknownMembers()
		return
	}
	s.addresses.mu.Lock()
	defer s.addresses.mu.Unlock()
	members, links := s.members.Load(), s.net.Links()
	list := addrbook.Next(addrbook.Of(links), members)
	for _, l := range links {
		if i := members.IndexOfKey(l.Peer); i < 0 && linger && l.Role == transport.Member {
			list[l.Peer] = l.Dialled
		} else if to := list[l.Peer]; i >= 0 && l.Override != "" && to != l.Dialled && to != l.Override {
			s.Log.Warn("a peer has moved, but its address is overridden", "peer", members.At(i).ID, "addr", l.Override, "overrides", to, "hint", hintOverridden)
		}
	}
	if err := net.SetMembers(list); err != nil && !errors.Is(err, transport.ErrClosed) {
		s.Log.Error("the transport has refused the new members", "err", err)
	}
	if s.addresses.timer != nil {
		s.addresses.timer.Stop()
	}
	if len(list) > members.Len() {
		s.addresses.timer = time.AfterFunc(farewell, func() { s.tellTransport(false) })
	}
}

// reportUnknownMembers logs the members that a transport without SetMembers was not configured with.
func (s *Set) reportUnknownMembers() {
	var unknown []message.ReplicaID
	for _, m := range s.members.Load().List() {
		if links := linksTo(s.net, m.Key); m.ID != s.cfg.Self && (len(links) == 0 || links[0].Role != transport.Member) {
			unknown = append(unknown, m.ID)
		}
	}
	if unknown != nil {
		s.Log.Error("the members have changed, but the transport has no method SetMembers; give it the new members and restart this replica",
			"members", unknown)
	}
}

// TellOthers sends a short message to all connected peers that are not members.
func (s *Set) TellOthers(m message.Message) {
	f, ok := s.encode(m)
	f.Provisional = true
	for _, l := range s.net.Links() {
		if _, member := s.Member(l.Peer); ok && l.Connected && !member {
			s.net.Send(l.Peer, f)
		}
	}
}
