package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks admission control, in which an application rejects requests before they are ordered (spec X2).

// onAdmitted checks that the default application has seen every operation of the requests that a replica admits.
func (o *oracle) onAdmitted(h *host, m *message.Requests) {
	for i := 0; i < len(m.List) && o.w.runsChainApp(); i++ {
		list, _ := parseOperations(&m.List[i], o.w.validator.Limits().OpBytes)
		if slices.ContainsFunc(list, func(op []byte) bool { return bytes.Equal(op, unwelcomeOp) }) {
			o.w.fail("X2", fmt.Sprintf("replica %d admits a request with an operation that the application rejects", h.at))
		}
	}
}

// After rejectedSome rejections in a row, a run that ends late is blamed on them. After rejectedMost it ends at once.
const (
	rejectedSome = 10
	rejectedMost = 500
)

// onRejected records that f+1 replicas have rejected a request. Its operations remain without an outcome, because a
// faulty replica may still have them ordered.
func (c *simClient) onRejected(r *message.Request, why error) {
	c.w.oracle.rejected[keyOf(r)] = true
	c.w.Sometimes(requestRejected, true)
	c.rejected, c.rejection = c.rejected+1, why
	c.blameRejections(rejectedMost)
}

// blameRejections fails the run if the client's last requests, at least so many, were all rejected.
func (c *simClient) blameRejections(least int) {
	if c.rejected >= least {
		c.w.fail("workload", fmt.Sprintf("the run cannot advance, because AdmitClient has rejected the last %d requests of client %d: %v; "+
			"draw operations that it accepts, and let it accept any client's key in the test", c.rejected, c.id, c.rejection))
	}
}
