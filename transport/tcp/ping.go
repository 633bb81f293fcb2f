package tcp

import (
	"encoding/binary"
	"math"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/transport"
)

// Pings are the main cost of idle clients. An endpoint with many clients therefore relaxes their links: both ends
// multiply PingInterval and IdleTimeout by relaxFactor (spec D2).
//
// A client offers this by setting the class bit in its pings. An endpoint with more than relaxThreshold clients accepts
// by setting the bit in its own pings. Each end lengthens its timeout when it reads such a ping, which is before the
// other end begins to ping less often. Each end sends its first such ping even on a busy link, because the opposite
// direction may be idle.
const (
	relaxFactor    = 8
	relaxThreshold = 256 // in clients
)

var (
	ping        = make([]byte, headerBytes)
	relaxedPing = binary.BigEndian.AppendUint32(nil, bulkBit)
)

// shouldRelax reports whether a link is to be relaxed, given that the other end has sent a relaxedPing.
func (e *Endpoint) shouldRelax(l *link) bool {
	if e.cfg.Listener == nil {
		return true
	}
	e.table.RLock()
	defer e.table.RUnlock()
	return l.role == transport.Client && e.table.Clients > e.relaxThreshold
}

// pings is the state of a link's pings. The timer is not moved by writes: when it fires, it looks at the time of the
// last one.
type pings struct {
	timer     *time.Timer
	relaxed   atomic.Bool // the reading goroutine has lengthened its timeout
	announced atomic.Bool // a relaxedPing has been sent
}

func (l *link) startPings() {
	l.out.wroteAt.Store(int64(l.endpoint.now()))
	l.pings.timer = time.AfterFunc(math.MaxInt64, l.onPingTimer)
	l.pings.timer.Reset(l.endpoint.cfg.PingInterval) // only now, because the function reads the field
}

// onRelaxedPing is called by the reading goroutine.
func (l *link) onRelaxedPing() {
	if e := l.endpoint; !l.pings.relaxed.Load() && e.shouldRelax(l) {
		l.socket.readDeadline = deadline{timeout: relaxFactor * e.cfg.IdleTimeout}
		l.pings.relaxed.Store(true)
	}
}

// onPingTimer sends a ping if one is due, and sets the timer for the next.
func (l *link) onPingTimer() {
	if l.ended.Load() {
		return
	}
	frame, relaxed := ping, l.pings.relaxed.Load()
	announces := relaxed || l.endpoint.cfg.Listener == nil
	if announces {
		frame = relaxedPing
	}
	wait := l.pingInterval(relaxed) - l.idleFor()
	if wait <= 0 || announces && !l.pings.announced.Load() {
		wait = l.endpoint.cfg.PingInterval
		if l.queue.Claim() { // otherwise the link is being written
			l.pings.announced.Store(announces)
			l.out.ping, wait = frame, l.pingInterval(relaxed)
			l.onReady(len(frame))
		}
	}
	l.pings.timer.Reset(wait)
}

// pingInterval returns how long the link may be idle. It is lengthened only once the other end has been told.
func (l *link) pingInterval(relaxed bool) time.Duration {
	if relaxed && l.pings.announced.Load() {
		return relaxFactor * l.endpoint.cfg.PingInterval
	}
	return l.endpoint.cfg.PingInterval
}
