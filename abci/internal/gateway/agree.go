package gateway

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	cmtjson "github.com/cometbft/cometbft/libs/json"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// The pause between two rounds of a question grows from roundMin to roundMax.
	roundMin, roundMax = 4 * time.Millisecond, 100 * time.Millisecond
	// linger is how long the gateway waits for more votes once it could return an error or an answer without its logs.
	// Without it, one fast Byzantine replica could have the events removed from every result.
	linger = 250 * time.Millisecond
	// rest is the pause before a replica is asked again for a stable answer, which may be large.
	rest = time.Second
)

func longer(pause time.Duration) time.Duration { return min(pause*5/4, roundMax) }

// ids is a set of replicas.
type ids map[message.ReplicaID]bool

func (s ids) power(members *message.Members) (sum uint64) {
	for id := range s {
		if i := members.Index(id); i >= 0 {
			sum += members.At(i).Power
		}
	}
	return sum
}

// weak reports whether the set has the power of f+1, and so includes a correct replica.
func (s ids) weak(members *message.Members) bool { return s.power(members) >= members.Quorums().Weak() }

// votes has the replicas that have given each answer. A replica may vote for several: all that a correct one says is
// true.
type votes[K comparable] map[K]ids

func (v votes[K]) add(answer K, id message.ReplicaID) ids {
	if v[answer] == nil {
		v[answer] = make(ids)
	}
	v[answer][id] = true
	return v[answer]
}

// reports says for an error what each replica has done.
type reports map[message.ReplicaID]string

func (r reports) String() string {
	var all []string
	for _, id := range slices.Sorted(maps.Keys(r)) {
		all = append(all, fmt.Sprintf("replica %d: %s", id, r[id]))
	}
	return strings.Join(all, "; ")
}

// question is a call that may be repeated.
type question[T any] struct {
	method string
	params args
	// forms returns an answer with fewer and fewer of the parts in which correct replicas may differ. The last form has
	// only the height and the deterministic fields. If there is none, the answer does not count.
	forms func(T) []T
	// patient says that errors of replicas do not end the question.
	patient bool
	// stable says that an answer rarely changes, so a replica that has given one is left alone for a while.
	stable bool
	// uneven says that correct replicas may refuse at once what others take a while to answer, because their histories,
	// settings or releases differ. Refusals then end the question only if the others are too few to confirm an answer.
	uneven bool
}

type digest = [sha256.Size]byte

// answer is what one replica has said in one round.
type answer[T any] struct {
	from    message.ReplicaID
	forms   []T
	digests []digest // of forms
	err     error
}

// agree returns the fullest form of an answer that f+1 replicas have given. Replicas under load answer at different
// heights, so it asks them in rounds and keeps all votes. A round skips the replicas that still owe an answer.
func agree[T any](ctx context.Context, g *gateway, q question[T]) (*T, error) {
	if err := g.awaitFloor(ctx, func(replicaState) bool { return true }); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	q.params[rpc.MinHeight] = g.floor.Load()
	request := encode(q.method, q.params)
	if err := checkSize(request); err != nil {
		return nil, err
	}
	t := &tally[T]{patient: q.patient, uneven: q.uneven, votes: make(votes[digest]), refused: make(ids), reports: make(reports)}
	answers, busy, restUntil := make(chan answer[T], len(g.replicas)), make(ids), make(map[message.ReplicaID]time.Time)
	round, pause := time.After(0), roundMin
	var enough <-chan time.Time
	for {
		select {
		case <-round:
			for _, r := range g.voters(g.cluster.Members()) {
				if !busy[r.id] && time.Now().After(restUntil[r.id]) {
					busy[r.id] = true
					go func() { answers <- q.ask(ctx, g, r, request) }()
				}
			}
			round, pause = time.After(pause), longer(pause)
		case a := <-answers:
			delete(busy, a.from)
			if t.add(a, g.cluster.Members()) {
				return t.outcome()
			}
			if q.stable && len(a.digests) > 0 || q.uneven && t.refused[a.from] {
				restUntil[a.from] = time.Now().Add(rest)
			}
			if enough == nil && (t.best != nil || t.err != nil && !q.uneven) {
				enough = time.After(linger)
			}
		case <-enough:
			return t.outcome()
		case <-ctx.Done():
			if t.best != nil || t.err != nil {
				return t.outcome()
			}
			return nil, fmt.Errorf("no answer was confirmed by f+1 replicas: %w (%v)", context.Cause(ctx), t.reports)
		}
	}
}

// ask asks one replica. Once sent, the call outlives ctx, because canceling it would close the connection to whichever
// replica is slowest, after every question.
func (q *question[T]) ask(ctx context.Context, g *gateway, r *replica, request []byte) (a answer[T]) {
	a.from = r.id
	if !acquire(ctx, r.calls) {
		a.err = errNotSent
		return a
	}
	defer func() { <-r.calls }()
	detached, cancel := context.WithTimeout(g.ctx, callTimeout)
	defer cancel()
	a.err = call(detached, r, request, func(result *T) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		a.forms = q.forms(*result)
		for i := range a.forms {
			text, err := cmtjson.Marshal(&a.forms[i])
			if err != nil {
				return errMalformed
			}
			a.digests = append(a.digests, sha256.Sum256(append(text, byte(i))))
		}
		return nil
	})
	return a
}

// tally counts the answers to one question.
type tally[T any] struct {
	patient bool
	uneven  bool
	votes   votes[digest]
	refused ids
	reports reports

	best *T  // the fullest form that f+1 have confirmed
	rank int // its index among the forms
	err  error
	same bool // f+1 have sent the text of err
}

// add counts an answer, and reports whether it is pointless to wait for more.
func (t *tally[T]) add(a answer[T], members *message.Members) (final bool) {
	if a.err != nil {
		return t.addError(a.from, a.err, members)
	}
	t.reports[a.from] = "too few others gave its answers"
	for i, d := range a.digests {
		voters := t.votes.add(d, a.from)
		if voters.weak(members) && (t.best == nil || i < t.rank) {
			t.best, t.rank = &a.forms[i], i
		}
		final = voters.power(members) == members.Quorums().Total()
	}
	return t.best != nil && (t.rank == 0 || final)
}

func (t *tally[T]) addError(from message.ReplicaID, err error, members *message.Members) (final bool) {
	t.reports[from] = err.Error()
	var r *refusal
	if errors.Is(err, errTooLarge) {
		r = &refusal{rpc.CodeFailed, fmt.Sprintf("the answer is too large for the gateway, which takes %d bytes and %d JSON values; ask a replica", replyBytesMax, valuesMax)}
	} else if t.patient || !errors.As(err, &r) || r.code != rpc.CodeFailed {
		return false
	}
	t.refused[from] = true
	if t.votes.add(sha256.Sum256([]byte("error "+r.text)), from).weak(members) {
		t.err, t.same = errors.New(r.text), true
	} else if !t.same && t.refused.weak(members) {
		t.err = fmt.Errorf("f+1 replicas have no answer, for reasons that are not confirmed (%v)", t.reports)
	}
	others := members.Quorums().Total() - t.refused.power(members)
	return (t.same || t.uneven && t.err != nil) && t.best == nil && others < members.Quorums().Weak()
}

func (t *tally[T]) outcome() (*T, error) {
	if t.best != nil {
		return t.best, nil
	}
	return nil, t.err
}
