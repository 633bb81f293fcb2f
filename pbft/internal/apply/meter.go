package apply

import (
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// meter divides the time of a block among its requests, which gives the core its prices (spec T12). The package comment has
// the formula.
type meter struct {
	clock    clock.Clock
	price    func(*message.Request) time.Duration // Config.Price
	requests []message.Request                    // nil between blocks
	times    []time.Duration
	kinds    []kind
	began    clock.Instant

	current int           // the request that is being timed, or was timed last
	since   clock.Instant // zero if none is being timed

	upkeep share.Accounts[message.PublicKey] // counts requests
}

// upkeepMax is how many statements and clock readings of a member are free in a second. A correct one needs about ten.
const upkeepMax = 32

// kind says how a request is charged.
type kind uint8

const (
	charged  kind = iota
	repeated      // its time is free, because a faulty primary can repeat anybody's requests
	skipped       // its queries have not been evaluated, so its time is unknown
)

func (m *meter) beginBlock(requests []message.Request) {
	m.requests, m.times = requests, make([]time.Duration, len(requests))
	m.kinds = append(m.kinds[:0], make([]kind, len(requests))...)
	m.current, m.began = 0, m.clock.Now()
}

// onOutcomes is called after the operations, and before the queries.
func (m *meter) onOutcomes(outcomes []session.Outcome) {
	for i := range outcomes {
		switch outcomes[i].Verdict {
		case session.Duplicate, session.Expired:
			m.kinds[i] = repeated
		case session.Query:
			m.kinds[i] = skipped
		}
	}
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
		m.since, m.kinds[request] = now, charged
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
func (m *meter) endBlock(members *message.Members) core.Times {
	rest, operations := m.stop().Sub(m.began), 0
	for i, took := range m.times {
		rest -= took
		operations += weight(&m.requests[i])
	}
	for i := range m.times {
		switch r := &m.requests[i]; {
		case m.takeUpkeep(r, members):
			m.times[i] = 0
		case m.price != nil: // also if it is repeated, because that verdict includes the requests that their client has withdrawn
			m.times[i] = m.price(r)
		case m.kinds[i] == repeated:
			m.times[i] = 0
		case m.kinds[i] == skipped:
			m.times[i] = -1
		default:
			m.times[i] += rest / time.Duration(operations) * time.Duration(weight(r))
		}
	}
	m.requests = nil
	return core.Times{Requests: m.times, Common: rest}
}

// takeUpkeep reports whether a request is one of a member's few statements and clock readings. They are charged to nobody,
// or no client would ever be alone.
func (m *meter) takeUpkeep(r *message.Request, members *message.Members) bool {
	_, statement := r.Statement()
	_, reading := readings.Parse(r.Op)
	if !statement && !reading || members.IndexOfKey(r.Client) < 0 {
		return false
	}
	m.upkeep.Age(m.began)
	m.upkeep.Add(r.Client, 1)
	return m.upkeep.Of(r.Client) <= upkeepMax
}

func weight(r *message.Request) int { return max(r.Count(), 1) }
