// Package forward lets a wrapper of a transport.Endpoint pass on the endpoint's optional methods, which embedding the
// interface would hide.
package forward

import (
	"github.com/twothirds-bft/twothirds/transport"
)

// MemberSetter is the optional method with which package pbft follows changes of members (spec G11).
type MemberSetter interface {
	SetMembers(map[transport.Peer]string) error
}

// linkFinder is the optional method with which package pbft avoids listing the links of all clients.
type linkFinder interface {
	Link(transport.Peer) (transport.Link, bool)
}

// Endpoint returns wrapper with the optional methods of inner that package pbft uses. If both have SetMembers, the
// wrapper's is called.
func Endpoint(wrapper, inner transport.Endpoint) transport.Endpoint {
	e := &endpoint{wrapper, inner}
	finder, finds := inner.(linkFinder)
	setter, sets := inner.(MemberSetter)
	if own, ok := wrapper.(MemberSetter); ok {
		setter = own
	}
	switch {
	case finds && sets:
		return struct {
			*endpoint
			linkFinder
			MemberSetter
		}{e, finder, setter}
	case finds:
		return struct {
			*endpoint
			linkFinder
		}{e, finder}
	case sets:
		return struct {
			*endpoint
			MemberSetter
		}{e, setter}
	}
	return e
}

// endpoint has the optional methods for which doing nothing is the same as being absent.
type endpoint struct {
	transport.Endpoint
	inner transport.Endpoint
}

func (e *endpoint) SetIntroducer(f transport.Introducer) {
	if e, ok := e.inner.(interface{ SetIntroducer(f transport.Introducer) }); ok {
		e.SetIntroducer(f)
	}
}

func (e *endpoint) Reachable() error {
	if e, ok := e.inner.(interface{ Reachable() error }); ok {
		return e.Reachable()
	}
	return nil
}

func (e *endpoint) Refused() map[transport.Reason]uint64 {
	if e, ok := e.inner.(interface {
		Refused() map[transport.Reason]uint64
	}); ok {
		return e.Refused()
	}
	return nil
}
