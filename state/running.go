package state

import (
	"bytes"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
)

// running tells other goroutines which function of the rules has not returned. It cannot use the lock of the Store, which
// that call holds.
type running struct {
	mu   sync.Mutex
	call extension.Call
	data [extension.CallDataMax]byte // a copy, because the rules may decode in place
}

func (r *running) begin(c extension.Call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := copy(r.data[:], c.Data)
	c.Number = r.call.Number + 1
	r.call = c
	r.call.Data, r.call.Omitted = r.data[:n], len(c.Data)-n
}

func (r *running) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.call.Function = ""
}

// Running implements extension.Store.
func (s extended) Running() extension.Call {
	s.running.mu.Lock()
	defer s.running.mu.Unlock()
	c := s.running.call
	c.Data = bytes.Clone(c.Data)
	return c
}
