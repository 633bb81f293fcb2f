package gateway

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// A queue that has relay.ItemsMax transactions, or this many bytes, refuses further ones as a full mempool does.
	queueBytesMax = relay.BytesMax
	// offerBytesMax bounds the transactions of a call, which must fit into a request in base64 beside a full list.
	offerBytesMax = (rpc.BodyBytesMax-1024)/4*3 - relay.ItemsMax*relay.ItemOverhead
	// lifetime is the time after which the gateway gives up a transaction that is neither executed nor refused.
	lifetime = 10 * time.Minute
	// grace is how long the remaining validators have to execute a transaction that a quorum has refused.
	grace = 2 * time.Second
	// dispute is the age up to which an accepted transaction holds up later ones at a validator that refuses it. The
	// others may never propose it. It allows for two unused turns, and ends before the later calls time out.
	dispute = 8 * time.Second
)

// queue has the transactions whose outcome is open, in the order of their arrival. It is safe for concurrent use.
type queue struct {
	mu       sync.Mutex
	entries  []*entry
	byHash   map[digest]*entry
	bytes    int
	height   int64         // no transaction that has left the queue was executed above it
	grown    chan struct{} // is closed and replaced when a transaction arrives
	failures relay.Reasons // of accepted transactions
	blocked  *entry        // a quorum has no space for it, so the queue takes no more
}

// entry is a transaction in the queue. The queue's lock guards its fields until done is closed.
type entry struct {
	item     relay.Item
	said     verdicts
	arrived  time.Time
	deadline time.Time
	doomed   bool // the validators have refused it

	accepted chan struct{} // is closed once f+1 validators have taken it
	done     chan struct{} // is closed when it leaves the queue
	err      error         // why it has left without being executed
}

func newQueue() *queue {
	return &queue{byHash: make(map[digest]*entry), grown: make(chan struct{})}
}

func closed(event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	default:
		return false
	}
}

// add appends a transaction, unless it is already waiting to be accepted. An execution up to since does not count.
func (q *queue) add(tx []byte, since int64) (*entry, error) {
	hash := sha256.Sum256(tx)
	q.mu.Lock()
	defer q.mu.Unlock()
	switch e := q.byHash[hash]; {
	case e != nil && closed(e.accepted):
		return nil, mempool.ErrDuplicate
	case e != nil:
		return e, nil
	case q.blocked != nil && !q.left(q.blocked):
		return nil, fmt.Errorf("%w at a quorum of the validators; try again later", mempool.ErrFull)
	case len(q.entries) == relay.ItemsMax || q.bytes+len(tx) > queueBytesMax:
		return nil, fmt.Errorf("%w: the gateway holds %d transactions (limit %d) of %d bytes (limit %d); try again later",
			mempool.ErrFull, len(q.entries), relay.ItemsMax, q.bytes, queueBytesMax)
	}
	e := &entry{
		item: relay.Item{Hash: hash, Tx: listed(tx), Since: max(since, q.height)}, said: make(verdicts), deadline: time.Now().Add(lifetime),
		arrived: time.Now(), accepted: make(chan struct{}), done: make(chan struct{}),
	}
	q.entries, q.byHash[hash], q.bytes = append(q.entries, e), e, q.bytes+len(tx)
	close(q.grown)
	q.grown = make(chan struct{})
	return e, nil
}

// listing is one call to a validator.
type listing struct {
	entries []*entry
	items   []relay.Item // of the entries
	height  int64
	grown   <-chan struct{}
}

// list lists the queue for a validator, with the oldest transactions that it lacks.
func (q *queue) list(id message.ReplicaID) listing {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := listing{slices.Clone(q.entries), make([]relay.Item, len(q.entries)), q.height, q.grown}
	offers, space := relay.OffersMax, offerBytesMax
	for i, e := range q.entries {
		it, state := e.item, e.said[id].State
		it.Ordered = e.holdsUp(e.said[id])
		wanted := state == relay.Missing || state == relay.Full
		if wanted {
			offers, space = offers-1, space-len(it.Tx)
		}
		if !wanted || offers < 0 || space < 0 {
			it.Tx = nil
		} else if state == relay.Missing {
			e.said[id] = relay.Report{State: relay.Missing} // from now on the validator may have it
		}
		l.items[i] = it
	}
	return l
}

// holdsUp reports whether a validator that has made a report must take the transaction before any later one. Invalid
// transactions hold up nothing, so they cost no round trip.
func (e *entry) holdsUp(r relay.Report) bool {
	if e.doomed || r.State == relay.Refused && time.Since(e.arrived) > dispute {
		return false
	}
	return r.Taken() || closed(e.accepted)
}

// note records a validator's reply, and reports whether it had any news.
func (q *queue) note(id message.ReplicaID, l listing, reports []relay.Report, j jury) (news bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, e := range l.entries {
		r, before := reports[i], e.said[id]
		// If the validator neither had the transaction nor was offered it, a refusal concerns an earlier attempt.
		relevant := l.items[i].Tx != nil || before.Taken() || r.Taken()
		if relevant && r != before && !q.left(e) {
			e.said[id], news = r, true
			q.judge(e, j)
		}
	}
	if len(q.entries) > len(q.byHash) {
		q.entries = slices.DeleteFunc(q.entries, q.left)
	}
	return news
}

// review judges all transactions again, because time has passed and the members may have changed.
func (q *queue) review(j jury) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.entries {
		q.judge(e, j)
	}
	q.entries = slices.DeleteFunc(q.entries, q.left)
}

func (q *queue) left(e *entry) bool { return q.byHash[e.item.Hash] != e }

// judge accepts a transaction or ends it, if the reports or the time allow that.
func (q *queue) judge(e *entry, j jury) {
	now := time.Now()
	if !closed(e.accepted) && !e.doomed && e.said.power(j.members, relay.Report.Taken) >= j.members.Quorums().Weak() {
		close(e.accepted)
	}
	if r, ok := e.said.confirmed(j.members, relay.Executed); ok {
		q.height = max(q.height, r.Height)
		q.remove(e, nil)
		return
	}
	if e.said.inState(j.members, relay.Full) >= j.members.Quorums().Quorum() {
		q.blocked = e
	} else if q.blocked == e {
		q.blocked = nil
	}
	if !e.doomed && j.refuses(e.said) {
		e.doomed, e.deadline = true, now.Add(grace)
	}
	switch expired := now.After(e.deadline); {
	case e.doomed && (expired || !j.awaits(e.said)):
		q.remove(e, e.said.refusal(j.members))
	case expired:
		q.remove(e, errExpired)
	}
}

var errExpired = fmt.Errorf("%w: it was not executed within %v, and validators may still hold it", mempool.ErrUnknown, lifetime)

func (q *queue) remove(e *entry, err error) {
	if closed(e.accepted) {
		q.failures.Set(e.item.Hash, err)
	}
	delete(q.byHash, e.item.Hash)
	q.bytes, e.err = q.bytes-len(e.item.Tx), err
	e.item.Tx, e.said = nil, nil // a client that does not read its reply keeps the entry in memory
	close(e.done)
}

// failure returns why an accepted transaction was not executed, or nil.
func (q *queue) failure(hash digest) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if why := q.failures.Get(hash); why != "" && q.byHash[hash] == nil {
		return fmt.Errorf("tx (%X) has failed after the gateway accepted it: %s", hash, why)
	}
	return nil
}
