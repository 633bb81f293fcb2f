package client

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Status describes a Client at one moment, for operators, metrics and tests.
type Status struct {
	Session     message.SessionID // zero while none is open
	Queued      int               // operations that wait for a session or for a request number
	Outstanding int               // operations that have a number and no outcome, including Abandoned
	Abandoned   int               // outstanding operations for which Do has returned an unknown outcome
	Target      message.ReplicaID // the replica that requests are sent to first
	Room        int               // the current limit on requests in flight, which backpressure lowers
	Retry       clock.Duration    // the timeout after which a request is sent to all replicas, without jitter
	// Refusal is why f+1 replicas refuse this client: ErrKeyNotAllowed, ErrConnectionLimit, ErrSessionsFull or
	// ErrKeyInUse. It is nil if they do not.
	Refusal  error
	Stats    Stats
	Reads    ReadStats
	Replicas []ReplicaStatus // the current members, ordered by id
}

// Stats counts what has happened since New. Requests include openings of sessions.
type Stats struct {
	Sent          uint64 // requests that may have left this machine
	Retransmitted uint64 // retransmissions of requests
	Busy          uint64 // busy replies from the replica that a request was sent to first
	Done          uint64 // operations with a result
	Abandoned     uint64 // operations whose wait ended with an unknown outcome
	Sessions      uint64 // sessions opened
	Expired       uint64 // operations that were answered with ErrSessionExpired
	Refused       uint64 // openings whose nonce was too low
	Fallbacks     uint64 // requests that were sent to further replicas because a reply was late or differed (spec H3)
}

// ReadStats counts the reads since New.
type ReadStats struct {
	Answered uint64 // reads that were answered without ordering
	Ordered  uint64 // times that a read was ordered instead
	Messages uint64 // messages with reads, each counted once however many replicas it was sent to
}

// ReplicaStatus is what the client has seen of one replica.
type ReplicaStatus struct {
	ID message.ReplicaID
	// Connected says whether the link to the replica is up. Wrong is ErrOtherGenesis, or the last error of the link,
	// which is in the past if Connected is true. Check these first if operations get no answer.
	Connected bool
	Wrong     error
	// Usual is the smoothed latency of requests that were sent only to this replica, or zero if it is not known.
	Usual clock.Duration
	// Counted is the number of its replies that were counted as votes. Unasked counts replies to requests that were
	// never made or already settled, usually because other replicas were faster. Malformed counts invalid frames.
	Counted, Unasked, Malformed uint64
	// Disagreed is the number of counted replies that contradicted the accepted result. If it keeps growing, the
	// replica is faulty or has diverged. Having forgotten a result, or its session, contradicts nothing.
	Disagreed uint64
}

// Cluster returns the id of the cluster. A restore from a backup founds a cluster with another id, so store it with any
// results that you keep.
func (c *Client) Cluster() message.Digest { return c.validator.Cluster() }

// Status returns the current state and counters of the client.
func (c *Client) Status() Status {
	links := c.links()
	c.mu.Lock()
	own, reading, members := c.caller.Status(), c.reading.reader.Stats(), c.Members()
	c.mu.Unlock()
	s := Status{
		Session: own.Session, Queued: own.Queued, Outstanding: own.Outstanding, Abandoned: own.Abandoned,
		Target: members.At(own.Target).ID, Room: own.Room, Retry: own.Retry, Stats: Stats(own.Stats), Reads: ReadStats(reading),
	}
	s.Refusal = c.reviewRefusal().cause
	for i, m := range own.Members {
		l := links[members.At(i).Key]
		r := ReplicaStatus{
			ID: members.At(i).ID, Connected: l.Connected, Wrong: cmp.Or(m.Wrong, addrbook.Blame(&l), l.LastErr), Usual: m.Usual,
			Counted: m.Counted, Unasked: m.Unasked, Malformed: m.Malformed, Disagreed: m.Disagreed,
		}
		s.Replicas = append(s.Replicas, r)
	}
	return s
}
