package setup

import (
	"net"
	"net/http"
	"slices"
	"sync"
)

// pageConnsMax bounds the connections to the status page, which use the same file descriptors as the replica's log. A
// further connection closes the one that has been inactive for longest, so a new monitor is always served.
const pageConnsMax = 64

// pageConns holds the open connections to the status page.
type pageConns struct {
	mu   sync.Mutex
	open []net.Conn // least recently active first
}

// track is the ConnState hook of the page's server. The server calls it for a new connection before it accepts the next
// one, so the bound holds during a burst too.
func (p *pageConns) track(c net.Conn, state http.ConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.open, c)
	if i >= 0 {
		p.open = slices.Delete(p.open, i, i+1)
	}
	if state == http.StateNew || i >= 0 && state != http.StateClosed {
		p.open = append(p.open, c)
	}
	if len(p.open) > pageConnsMax {
		_ = p.open[0].Close()
		p.open = slices.Delete(p.open, 0, 1)
	}
}
