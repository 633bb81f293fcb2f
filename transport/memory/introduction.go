package memory

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/transport"
)

// SetIntroducer sets the function that talks to peers on refused connections. See transport.Introducer.
func (e *Endpoint) SetIntroducer(f transport.Introducer) {
	e.table.SetIntroducer(f)
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	if !e.closed.Load() {
		e.network.dial(e, false)
	}
}

// introduce runs the introduction on a connection that target has refused, if there is to be one. The dialler tries
// again later, because either end may learn more by then. The caller holds the network's mutex.
func introduce(dialler, target *Endpoint, why transport.Reason) {
	first, second := target.table.Introduction(dialler.self, why), dialler.table.Introduction(target.self, why)
	if second == nil {
		return
	}
	dialler.backOff()
	if first == nil {
		return
	}
	dialler.running.Add(1)
	target.running.Go(func() {
		defer dialler.running.Done()
		for data := first(nil); len(data) > 0; first, second = second, first {
			data = second(bytes.Clone(data))
		}
	})
}
