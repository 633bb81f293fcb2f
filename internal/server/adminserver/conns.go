package adminserver

import (
	"net"
	"net/http"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
)

// ConnsMax bounds the connections to the server, which use the same file descriptors as the replica's log. A further
// connection closes the one that has been inactive for longest, so a new monitor is always served.
const ConnsMax = 64

// conns holds the open connections to the server.
type conns struct {
	mu   sync.Mutex
	open []net.Conn // least recently active first
}

// track is the ConnState hook of the server. The server calls it for a new connection before it accepts the next one,
// so the bound holds during a burst too.
func (p *conns) track(c net.Conn, state http.ConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.open, c)
	if i >= 0 {
		p.open = slices.Delete(p.open, i, i+1)
	}
	if state == http.StateNew || i >= 0 && state != http.StateClosed {
		p.open = append(p.open, c)
	}
	if len(p.open) > min(ConnsMax, limits.Descriptors().Admin) {
		_ = p.open[0].Close()
		p.open = slices.Delete(p.open, 0, 1)
	}
}
