package apply

import (
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// meter divides the time of a block among its requests, which gives the core its prices (spec T12). The application's
// work is timed while it is known for which request that is done. The rest is divided by operations.
type meter struct {
	clock    clock.Clock
	requests []message.Request // nil between blocks
	times    []time.Duration
	began    clock.Instant

	current int           // the request that is being timed, or was timed last
	since   clock.Instant // zero if none is being timed
}

func (m *meter) beginBlock(requests []message.Request) {
	*m = meter{clock: m.clock, requests: requests, times: make([]time.Duration, len(requests)), began: m.clock.Now()}
}

// onRequest implements exec.Batch.OnRequest. It searches only forward, so the timing ends if the application has reordered
// or renamed the operations.
func (m *meter) onRequest(client *message.PublicKey, number uint64) {
	if client == nil {
		m.stop()
		return
	}
	i := m.current
	for i < len(m.requests) && (m.requests[i].Number != number || m.requests[i].Client != *client) {
		i++
	}
	m.start(i)
}

func (m *meter) start(request int) {
	now := m.stop()
	m.current = request
	if request < len(m.requests) {
		m.since = now
	}
}

// stop ends the timing of a request, and returns the current time.
func (m *meter) stop() clock.Instant {
	now := m.clock.Now()
	if !m.since.IsZero() {
		m.times[m.current] += now.Sub(m.since)
	}
	m.since = clock.Instant{}
	return now
}

// endBlock returns the time of each request.
func (m *meter) endBlock() []time.Duration {
	rest, operations := m.stop().Sub(m.began), 0
	for i, took := range m.times {
		rest -= took
		operations += weight(&m.requests[i])
	}
	for i := range m.times {
		m.times[i] += rest / time.Duration(operations) * time.Duration(weight(&m.requests[i]))
	}
	m.requests = nil
	return m.times
}

func weight(r *message.Request) int { return max(r.Count(), 1) }
