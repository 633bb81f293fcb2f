package setup

import (
	"reflect"

	"github.com/twothirds-bft/twothirds/internal/base/forward"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/transport"
)

type connect = func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error)

// withPage makes closing the endpoint also close the admin server. Both addresses are then free before the replica
// reports that it has stopped, so the caller can restart it immediately.
func withPage(c connect, page *adminserver.Server) connect {
	return func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		e, err := c(h, up)
		if err != nil || missing(e) {
			return e, err // package pbft reports the error
		}
		return forward.Endpoint(&paged{e, page}, e), nil
	}
}

// missing reports whether an interface is nil or holds a nil pointer.
func missing(x any) bool {
	v := reflect.ValueOf(x)
	return !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil()
}

type paged struct {
	transport.Endpoint
	page *adminserver.Server
}

// Close implements transport.Endpoint.
func (p *paged) Close() error {
	p.page.Close()
	return p.Endpoint.Close()
}
