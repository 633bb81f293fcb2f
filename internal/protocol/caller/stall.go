package caller

import "github.com/twothirds-bft/twothirds/clock"

// Stall describes requests that the cluster does not answer.
type Stall struct {
	For     clock.Duration // since f+1 replicas last agreed on an answer; 0 if that is too recent to mean anything
	Opening bool           // the client has no session
}

// Stall reports whether requests have been outstanding, without any answer, for twice Config.RetryMin. That is the time
// which a broadcast needs to be sent and answered.
func (c *Caller) Stall(now clock.Instant) Stall {
	s := Stall{Opening: !c.session.live()}
	if c.awaits() && now.Sub(c.unanswered) >= 2*c.cfg.RetryMin {
		s.For = now.Sub(c.unanswered)
	}
	return s
}

// awaits reports whether any call has been launched and not settled.
func (c *Caller) awaits() bool { return c.inFlight.len+c.deferred.len > 0 }
