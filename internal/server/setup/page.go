package setup

import (
	"reflect"

	"github.com/twothirds-bft/twothirds/internal/base/forward"
	"github.com/twothirds-bft/twothirds/transport"
)

type connect = func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error)

// alsoClosing returns a function that calls c, and whose endpoint first closes a part that must end with the replica.
func alsoClosing(c connect, part interface{ Close() }) connect {
	return func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		e, err := c(h, up)
		if err != nil || missing(e) {
			return e, err // package pbft reports the error
		}
		return forward.Endpoint(&closing{e, part}, e), nil
	}
}

// missing reports whether an interface is nil or holds a nil pointer.
func missing(x any) bool {
	v := reflect.ValueOf(x)
	return !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil()
}

type closing struct {
	transport.Endpoint
	part interface{ Close() }
}

// Close implements transport.Endpoint.
func (p *closing) Close() error {
	p.part.Close()
	return p.Endpoint.Close()
}
