// Package ration rate-limits the work that new client keys can cause while established clients
// are active (spec D2). Such a limit is called a ration. The package is a pure state machine: the caller supplies
// the time, and waits as it is told.
//
// Round-robin scheduling alone is not enough. Every replica verifies, logs and executes what the primary admits, so a
// source that fills all idle time raises the latency of the clients that wait for their replies. The ration of new keys
// is lifted for as long as that does not slow those clients down.
//
// A [Throttle] limits the bytes of all clients while they crowd the members out of the incoming link (spec D5). [Pulls]
// limits a member that keeps pulling old blocks (spec N9).
package ration

import (
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Work is counted in units: one for a request, and one more for each unitBytes of it, up to costMax.
const (
	unitBytes = 1 << 10
	costMax   = 64
)

// A ration is rateMin units a second, or the established clients' rate divided by rateDivisor if that is more. Their
// rate is measured over periods.
const (
	rateMin     = 128
	rateDivisor = 16
	period      = 500 * clock.Millisecond
)

// The ration is refilled once in each step, so that the requests of a flood share a few blocks. Each block costs all
// replicas signatures and a sync, however small it is.
const step = 100 * clock.Millisecond

func stepStart(now clock.Instant) clock.Instant { return now.Add(-clock.Duration(now.Nanos()) % step) }

// A key is established once a probation has passed since it was first seen. While established clients are active, each
// other key that is on probation then adds probationStep to it.
const (
	probationStep = clock.Second
	probationMax  = 10 * clock.Second
)

// keysMax is the minimum number of recent keys that are remembered. The maximum is twice that.
const keysMax = 1 << 15

// Rations is the state of one replica. Its methods are safe for concurrent use.
type Rations struct {
	mu            sync.Mutex
	members       *message.Members
	keys, oldKeys map[message.PublicKey]clock.Instant // when each is established; a key that is used moves to keys
	probations    []clock.Instant                     // the ends of the current probations, as many as can lengthen a new one
	since         clock.Instant                       // the start of the current period
	current, last activity                            // in this period and the one before
	newcomers     bucket
	trial         trial
}

// activity counts the units of established clients in a period.
type activity struct {
	requests, reads int
	watched         int // of both, from the clients that the last trial watches
}

func (a activity) total() int { return a.requests + a.reads }

// New returns the rations of a replica that has seen no client yet.
func New(members *message.Members) *Rations {
	return &Rations{members: members, keys: make(map[message.PublicKey]clock.Instant)}
}

// SetMembers passes to the members of a later epoch. Clients stay established.
func (r *Rations) SetMembers(members *message.Members) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members = members
}

// FromClient returns how long the link of a client must wait before a message with these requests is verified. All keys
// that are on probation share one ration, which is lifted on trial. None waits beyond the end of its probation.
func (r *Rations) FromClient(now clock.Instant, key message.PublicKey, list []message.Request) clock.Duration {
	units := 0
	for i := range list {
		units += cost(&list[i])
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fromClient(now, key, units)
}

// FromReader is like FromClient for a READ, which costs as much as a request of its size. An established client's READ
// counts as activity. It does not enlarge the ration, because it is much cheaper to make than a request.
func (r *Rations) FromReader(now clock.Instant, key message.PublicKey, m *message.Read) clock.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	units := costOf(message.BundleSize(m.Queries))
	wait := r.fromClient(now, key, units)
	if r.established(now, key) {
		r.current.reads += units
	}
	if r.established(r.trial.began, key) {
		r.current.watched += units
	}
	return wait
}

func (r *Rations) fromClient(now clock.Instant, key message.PublicKey, units int) clock.Duration {
	r.advance(now)
	end, ok := r.lookUp(key)
	if !ok {
		end = r.beginProbation(now, key)
	}
	held := r.held(now)
	if !now.Before(end) || !r.active() && !held || units == 0 || r.trial.running(now) {
		return 0
	}
	start, limit := stepStart(now), end.Sub(now)
	if held {
		limit = min(limit, r.trial.next.Sub(now))
	}
	wait := r.newcomers.take(start, units, r.rate(), now.Sub(start)+limit)
	if wait > 0 && !held {
		r.trial.begin(now, r.last.total())
		r.newcomers, r.current.watched = bucket{}, r.current.total()
		return 0
	}
	ready := stepStart(start.Add(wait + step - 1))
	return max(min(ready.Sub(now), limit), 0)
}

// held reports whether the next trial has to wait. Clients that have suffered may be silent because they still wait for
// their replies, so they count as gone only once others are active in their place.
func (r *Rations) held(now clock.Instant) bool {
	watched := r.current.watched+r.last.watched > 0
	return now.Before(r.trial.next) && (watched || r.trial.harmful && !r.active())
}

// Saw counts verified requests as work if they are of established clients or of members. Members' statements do not
// count, because an idle cluster has them too. The caller must not report requests that a member forwards for others,
// or a member could enlarge the ration by repeating them.
func (r *Rations) Saw(now clock.Instant, list []message.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.advance(now)
	counts, watched := false, false
	for i := range list {
		q := &list[i]
		if i == 0 || q.Client != list[i-1].Client {
			member := r.members.IndexOfKey(q.Client) >= 0
			counts = member || r.established(now, q.Client)
			watched = member || r.established(r.trial.began, q.Client)
		}
		if _, statement := q.Statement(); !counts || statement {
			continue
		}
		r.current.requests += cost(q)
		if watched {
			r.current.watched += cost(q)
		}
	}
}

// Work returns the requests in a member's valid message that may be reported to Saw: the member's own, or those in a
// block from the primary of the current view, from which a backup learns that established clients are active.
func Work(members *message.Members, view message.View, from message.ReplicaID, m message.Message) []message.Request {
	switch m := m.(type) {
	case *message.Body:
		if m.Payload != nil && members.Primary(view) == from {
			return m.Payload.Requests
		}
	case *message.Requests:
		own := members.At(members.Index(from)).Key
		if !slices.ContainsFunc(m.List, func(r message.Request) bool { return r.Client != own }) {
			return m.List
		}
	}
	return nil
}

func cost(q *message.Request) int { return costOf(q.Size()) }

func costOf(bytes int) int { return min(1+bytes/unitBytes, costMax) }

func (r *Rations) active() bool { return r.current.total()+r.last.total() > 0 }

// rate returns the size of a ration in units a second.
func (r *Rations) rate() int {
	return max(rateMin, r.last.requests*int(clock.Second/period)/rateDivisor)
}

// advance begins a new period if it is time.
func (r *Rations) advance(now clock.Instant) {
	age := now.Sub(r.since)
	if age < period {
		return
	}
	r.trial.judge(now, r.current.watched)
	r.since, r.current, r.last = r.since.Add(period), activity{}, r.current
	if age >= 2*period {
		r.trial.judge(now, 0)
		r.since, r.last = now, activity{}
	}
}
