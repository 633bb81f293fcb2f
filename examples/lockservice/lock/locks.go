// Package lock is an example of a lock service with leases, and contains both the replicated state machine and its
// client. Each grant comes with a fencing token, with which package fence keeps former holders away from the protected
// resource.
//
//	db := lock.New(c, "db", 10*time.Second)
//	token, err := db.Lock(ctx) // renews itself until Unlock, or until a renewal fails
//	...
//	err = db.Unlock(ctx)
package lock

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Locks is the replicated state. It has no notion of time: waiting clients measure leases themselves (see [Patience]).
type Locks struct {
	Last uint64          // number of the most recent grant, over all locks
	Held map[string]Held // by lock name; free locks have no entry
}

// Held describes a lock that is held: its holder, its current term and the length of its lease.
type Held struct {
	Holder message.PublicKey
	Term
	Length time.Duration
}

// Term identifies one lease period by the number of the grant and the number of times that it has been renewed.
type Term struct{ Number, Renewed uint64 }

// These limits bound the memory that clients can make a replica use.
const (
	most     = 10_000 // locks held at the same time
	nameMax  = 64
	shortest = time.Millisecond
	longest  = 24 * time.Hour
)

// NewLocks returns the state in which all locks are free.
func NewLocks() *Locks { return &Locks{Held: make(map[string]Held)} }

// Execute implements pbft.Application.
func (l *Locks) Execute(b *pbft.Block) [][]byte {
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		results[i] = []byte(l.Apply(op.Client, string(op.Data)))
	}
	return results
}

// op is an operation. It is encoded as words that are separated by single spaces, with LENGTH in milliseconds:
//
//	lock NAME LENGTH NUMBER RENEWED   acquire the lock if it is free or still in this term
//	renew NAME NUMBER
//	unlock NAME NUMBER
type op struct {
	verb, name string
	length     time.Duration
	Term
}

func (o op) String() string {
	if o.verb == "lock" {
		return fmt.Sprintf("lock %s %d %d %d", o.name, o.length.Milliseconds(), o.Number, o.Renewed)
	}
	return fmt.Sprintf("%s %s %d", o.verb, o.name, o.Number)
}

// parse decodes an operation and reports whether it is valid. Names must be valid UTF-8, because package json would
// alter other bytes, and a snapshot would then restore to a different state.
func parse(s string) (o op, ok bool) {
	if !utf8.ValidString(s) {
		return op{}, false
	}
	var ms int64
	if strings.HasPrefix(s, "lock ") {
		_, _ = fmt.Sscanf(s, "%s %s %d %d %d", &o.verb, &o.name, &ms, &o.Number, &o.Renewed)
		o.length = time.Duration(min(ms, longest.Milliseconds()+1)) * time.Millisecond
		ok = shortest <= o.length && o.length <= longest
	} else {
		_, _ = fmt.Sscanf(s, "%s %s %d", &o.verb, &o.name, &o.Number)
		ok = o.verb == "renew" || o.verb == "unlock"
	}
	return o, ok && 0 < len(o.name) && len(o.name) <= nameMax && o.String() == s // accept only the canonical encoding
}

const granted, taken, refused = "granted %d", "taken %d %d %d", "refused" // results of "lock"

// holder parses a "taken" result, which has the term and the lease but not the holder's key.
func holder(result string) (h Held, ok bool) {
	var ms int64
	_, err := fmt.Sscanf(result, taken, &h.Number, &h.Renewed, &ms)
	h.Length = time.Duration(ms) * time.Millisecond
	return h, err == nil
}

// Apply executes an operation of a client.
func (l *Locks) Apply(client message.PublicKey, operation string) string {
	o, ok := parse(operation)
	held, isHeld := l.Held[o.name]
	switch {
	case !ok:
		return refused
	case o.verb == "lock" && isHeld && held.Term != o.Term:
		return fmt.Sprintf(taken, held.Number, held.Renewed, held.Length.Milliseconds())
	case o.verb == "lock" && len(l.Held) >= most && !isHeld:
		return refused
	case o.verb == "lock":
		l.Last++
		l.Held[o.name] = Held{client, Term{l.Last, 0}, o.length}
		return fmt.Sprintf(granted, l.Last)
	case held.Holder != client || held.Number != o.Number:
		return "lost"
	case o.verb == "unlock":
		delete(l.Held, o.name)
		return "unlocked"
	}
	held.Renewed++
	l.Held[o.name] = held
	return "renewed"
}

// The function that [Grant] returns reports these errors for a certified result that does not grant its lock.
var (
	ErrTaken = errors.New("lock: the request was denied because the lock was held")
	ErrOther = errors.New("lock: the token is for a different lock")
	ErrNone  = errors.New("lock: the operation did not grant a lock")
)

// Grant returns the function with which a fence.Guard checks that an operation and its result grant the named lock.
// That function returns the number of the grant.
func Grant(name string) func(operation, result []byte) (number uint64, err error) {
	return func(operation, result []byte) (number uint64, err error) {
		switch o, ok := parse(string(operation)); {
		case !ok || o.verb != "lock":
			return 0, ErrNone
		case o.name != name:
			return 0, fmt.Errorf("%w: %s", ErrOther, o.name)
		}
		if _, err := fmt.Sscanf(string(result), granted, &number); err == nil {
			return number, nil
		}
		if h, ok := holder(string(result)); ok {
			return 0, fmt.Errorf("%w under grant %d", ErrTaken, h.Number)
		}
		return 0, ErrNone
	}
}

// Digest implements pbft.Application.
func (l *Locks) Digest() pbft.Digest {
	b, err := json.Marshal(l)
	if err != nil {
		panic(err) // these types always encode
	}
	return sha256.Sum256(b)
}

// Snapshot implements pbft.Snapshotter.
func (l *Locks) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(l) }

// Restore implements pbft.Snapshotter.
func (l *Locks) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(l) }
