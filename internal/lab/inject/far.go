package inject

import (
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/base/forward"
	"github.com/twothirds-bft/twothirds/transport"
)

// farClient is a client's endpoint that delays frames in both directions.
type farClient struct {
	*links
	closed atomic.Bool
}

// FarClient calls connect, and delays the frames to the members by out and those from them by back.
func FarClient(cfg transport.Config, out, back Delay, connect func(transport.Config) (transport.Endpoint, error)) (transport.Endpoint, error) {
	f, incoming, h := &farClient{links: newLinks(cfg.Members, nil)}, newLinks(cfg.Members, nil), cfg.Handler
	f.now.Store(&weather{delay: out})
	cfg.Handler = func(from transport.Peer, data []byte) {
		incoming.line(from).send(transport.Frame{Data: data}, back(from, len(data)), func(frame transport.Frame) bool {
			if !f.closed.Load() {
				h(from, frame.Data)
			}
			return true
		})
	}
	var err error
	f.Endpoint, err = connect(cfg)
	return forward.Endpoint(f, f.Endpoint), err
}

// Close implements transport.Endpoint.
func (f *farClient) Close() error {
	f.closed.Store(true)
	return f.Endpoint.Close()
}
