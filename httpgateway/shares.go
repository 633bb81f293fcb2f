package httpgateway

import (
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
)

// overShareLogEvery is the least time between two log lines about callers that have used their shares.
const overShareLogEvery = time.Minute

// shareOf returns the part of a limit that one caller may use. It is at least 1.
func shareOf[N int | int64](limit N, percent int) N {
	return max(limit/100*N(percent)+limit%100*N(percent)/100, 1)
}

// shares has a semaphore for each caller that holds or awaits a place.
type shares struct {
	places int // of each caller

	mu       sync.Mutex
	byCaller map[string]*callerShare
}

type callerShare struct {
	places semaphore
	users  int // requests that hold or await a place
}

func newShares(limit, percent int) *shares {
	return &shares{places: shareOf(limit, percent), byCaller: make(map[string]*callerShare)}
}

// take takes some of a caller's places, as semaphore.take does. A caller without a name has no limit of its own.
func (s *shares) take(caller string, need func() int, giveUp <-chan struct{}) int {
	if caller == "" {
		return 1
	}
	taken := s.use(caller, 1).take(need, giveUp, nil)
	if taken == 0 {
		s.use(caller, -1)
	}
	return taken
}

// tryTake takes one of a caller's places, if one is free.
func (s *shares) tryTake(caller string) bool {
	if caller == "" {
		return true
	}
	taken := tryOccupy(s.use(caller, 1).held)
	if !taken {
		s.use(caller, -1)
	}
	return taken
}

func (s *shares) release(caller string, places int) {
	if caller != "" {
		s.use(caller, -1).release(places)
	}
}

// use changes the number of users of a caller's semaphore, and returns it.
func (s *shares) use(caller string, change int) semaphore {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.byCaller[caller]
	if own == nil {
		own = &callerShare{places: newSemaphore(s.places)}
		s.byCaller[caller] = own
	}
	own.users += change
	if own.users == 0 {
		delete(s.byCaller, caller)
	}
	return own.places
}

// identify names the source of an authorized request, and also its caller if callers have fixed shares.
func (x *exchange) identify() {
	if x.g.cfg.Caller != nil {
		x.source.name = x.g.cfg.Caller(x.r)
	}
	if x.source.name == "" {
		x.source.network = limits.Network(x.r.RemoteAddr)
	}
	if x.g.cfg.CallerPercent < 100 {
		x.caller = x.source.name
	}
}

// storedCaller returns what records call the caller.
func (x *exchange) storedCaller() string {
	if x.caller == "" {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(x.caller)))
}

// overShare returns the problem of a caller that has used its share of a resource, and sometimes tells the operator.
func (x *exchange) overShare(resource string) *problem {
	g := x.g
	last := g.overShareLogged.Load()
	due := last == nil || time.Since(*last) >= overShareLogEvery
	if due && g.overShareLogged.CompareAndSwap(last, new(time.Now())) {
		g.cfg.Logger.Warn("a caller has used its share, so its requests are refused", "caller", x.caller, "resource", resource)
	}
	return overShare.with("each caller may use %d%% of the gateway's %s; try again later", g.cfg.CallerPercent, resource)
}
