package httpgateway

import (
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
)

// callKind tells apart the calls whose prices and latencies differ. An operation may have both flags, and a query withProof.
type callKind uint8

const (
	kindOperation callKind = 0
	withProof     callKind = 1
	withKey       callKind = 2
	kindQuery     callKind = 4
	kindRange     callKind = 8 | withProof // of a proved stream
)

func (k callKind) isQuery() bool { return k&kindQuery != 0 }
func (k callKind) isRead() bool  { return k >= kindQuery }

// Replies do not say how long the application has worked, so the gateway estimates a price from what it can see. The
// figures are roughly those of an application on package state whose users sign their operations.
const (
	operationWork share.Work = 150
	proofWork     share.Work = 150
	keyWork       share.Work = 50
	queryWork     share.Work = 50
	bytesPerWork             = 32

	// queryTimeMax is the most time that one query is charged for, so that one lost message puts nobody over its share.
	queryTimeMax = 10 * time.Millisecond
)

// price returns the work that a call has probably caused.
func (s *scheduler) price(now clock.Instant, c *call) share.Work {
	if !c.sent {
		return 0
	}
	price := c.sizePrice()
	if c.kind.isQuery() {
		price = max(price, s.timePrice(now, c))
	}
	if !c.answered { // the replicas work even if the call times out
		price = max(price, c.pass.Work)
	}
	return price
}

// sizePrice prices a call by its kind and its bytes.
func (c *call) sizePrice() share.Work {
	price := share.Work(c.bytes / bytesPerWork)
	if c.kind&withProof != 0 {
		price += proofWork
	}
	if c.kind.isRead() {
		return price + queryWork
	}
	if c.kind&withKey != 0 {
		price += keyWork
	}
	return price + operationWork
}

// timePrice prices a query by its latency, because a scan can have a short answer. The time that a cheap query would not
// have taken is divided among the queries in flight, since they wait for each other.
func (s *scheduler) timePrice(now clock.Instant, c *call) share.Work {
	excess := c.latency(now) - s.latencies.ofCheapQuery(now, c.kind)
	queries := max(c.queriesAhead+1, s.queries)
	return min(excess/time.Duration(queries), queryTimeMax).Microseconds()
}
