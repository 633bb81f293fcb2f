package sim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// following checks that a client process begins anew in each epoch: it counts no earlier reply, answer or view, and
// lets all members reply again (spec G11, Q1, Q2, H1).
type following struct {
	replied   map[message.Digest]map[voterIn]bool // by request; nil in the epoch in which the process has started
	announced map[voterIn]bool
	quiet     map[message.ReplicaID]bool // the members whose last PREFER says no
}

func newFollowing() following {
	return following{announced: map[voterIn]bool{}, quiet: map[message.ReplicaID]bool{}}
}

// model returns the client's epoch.
func (c *simClient) model() *epochModel { return c.w.oracle.epochs[c.epochs.Epoch()] }

// noteReply records who has replied to a request in which epoch of the client.
func (c *simClient) noteReply(from message.ReplicaID, r *message.Reply) {
	if f := &c.following; f.replied != nil {
		if f.replied[r.Request] == nil {
			f.replied[r.Request] = map[voterIn]bool{}
		}
		f.replied[r.Request][voterIn{c.epochs.Epoch(), from}] = true
	}
}

// checkReplied checks that f+1 voters have replied to a completed request since the client passed to its epoch, unless
// its home has completed it.
func (c *simClient) checkReplied(request message.Digest, byHome bool) {
	f, e := &c.following, c.model()
	if n := e.count(f.replied[request]); f.replied != nil && n < e.weak() && !byHome {
		c.w.fail("G11", fmt.Sprintf("client %d accepts a result from only %d voters of epoch %d", c.id, n, e.number))
	}
	delete(f.replied, request)
}

// heardAnswers are the answers in one message, to whichever reads.
type heardAnswers struct {
	from voterIn
	list [][]byte
}

// checkAnswered checks that a quorum has given the answer to a linearizable read since the client passed to its epoch.
func (c *simClient) checkAnswered(x *read) {
	gave := map[voterIn]bool{}
	answer := x.attempt.Answer()
	var digest [32]byte
	if c.w.sc.Pages {
		digest = digestOf(answer)
	}
	for _, m := range x.heard {
		hashed := slices.ContainsFunc(m.list, func(a []byte) bool { return isHash(a) && digestOf(a) == digest })
		c.w.Sometimes(readHashed, hashed && !c.w.hosts[m.from.id].faulty)
		gave[m.from] = gave[m.from] || hashed || slices.ContainsFunc(m.list, func(a []byte) bool { return bytes.Equal(a, answer) })
	}
	if e := c.model(); !x.how.Stale && e.count(gave) < e.quorum() {
		c.w.fail("Q1", fmt.Sprintf("client %d accepts an answer from only %d voters of epoch %d", c.id, e.count(gave), e.number))
	}
}

// onFollowed checks that a client that has just passed to an epoch begins in view 0, unless f+1 voters may have
// reported a later view of that epoch.
func (c *simClient) onFollowed() {
	f, e := &c.following, c.model()
	if to := c.epochs.Members().At(c.caller.Status().Target).ID; to != e.primary(0) && e.count(f.announced) < e.weak() {
		c.w.fail("G11", fmt.Sprintf("client %d takes replica %d for the primary of epoch %d, in which it knows of no view change", c.id, to, e.number))
	}
	if f.replied == nil {
		f.replied = map[message.Digest]map[voterIn]bool{}
	}
}

// checkNoneQuiet checks a client after its first turn in an epoch.
func (c *simClient) checkNoneQuiet() {
	f, e := &c.following, c.model()
	maps.DeleteFunc(f.quiet, func(id message.ReplicaID, quiet bool) bool { return !quiet || !e.lists(int(id)) })
	if len(f.quiet) > 0 {
		c.w.fail("G11", fmt.Sprintf("client %d does not ask replicas %v to reply again in epoch %d (H1)", c.id, slices.Sorted(maps.Keys(f.quiet)), e.number))
	}
}
