package replicasim

import (
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
)

// outage is a time in which a replica's signer does not work properly (spec D4). It outlasts restarts.
type outage struct {
	until time.Time
	fault signingtest.Fault
	delay time.Duration // of each call
}

// signer returns what signs for the replica. A device never makes the same signature twice.
func (n *node) signer() crypto.Signer {
	if !n.cluster.config.Devices {
		return n.key
	}
	return signingtest.Device{Key: n.key, Before: func([]byte) signingtest.Fault {
		o := n.outage.Load()
		if o == nil || !time.Now().Before(o.until) {
			return signingtest.None
		}
		select {
		case <-time.After(o.delay):
		case <-n.cluster.ctx.Done():
		}
		return o.fault
	}}.Signer()
}

// signerOutage makes a signer fail, panic, return invalid signatures, be slow or hang, as N selects, for Ms. It needs
// no fault budget, because it passes and destroys nothing.
func signerOutage(n *node, a action) bool {
	list := []outage{
		{fault: signingtest.Fail}, {fault: signingtest.Panic}, {fault: signingtest.Corrupt}, {delay: 100 * time.Millisecond}, {delay: time.Hour},
	}
	o := list[a.N%len(list)]
	o.until = time.Now().Add(a.duration())
	n.outage.Store(&o)
	return n.cluster.config.Devices
}
