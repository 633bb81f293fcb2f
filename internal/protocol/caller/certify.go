package caller

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// keep reports whether the call's only operation has Keep set.
func (x *Call) keep() bool { return len(x.ops) > 0 && x.ops[0].Keep }

// Seq returns the block that executed the operations. It is valid once they have results.
func (x *Call) Seq() message.Seq { return x.seq }

// Certification collects the members' signatures for the result of an operation with Keep (spec X3). The driver
// verifies the signatures.
type Certification struct {
	Tag any // for use by the driver

	op       *Op
	question message.Certify
	voters   *message.Members // of the epoch of the result's block (spec G13)
	replicas []signer         // by index in voters
	needed   uint64           // the voting power that must sign
	pause    clock.Duration
	due      clock.Instant
	err      error

	postponements int // of the session's later requests since it began
}

// signer is the state of one member in a Certification.
type signer struct {
	asked  clock.Instant // zero if it was never asked, or has a new link
	behind bool          // it has not executed the operation yet
	signed bool
	why    string // why it will never sign; empty if it still may
}

// Question is an outgoing CERTIFY message.
type Question struct {
	To int // index of the member
	message.Certify
}

// certifyPause is the first delay before lagging members are asked again. It doubles each time.
const certifyPause = 10 * clock.Millisecond

// postponementsMax is how many later requests may be postponed beside a certification that gets no answers. The replicas
// keep all results from its number on, so an operation with a long result may wait for its end (spec X14).
const postponementsMax = 64

// errUnsigned reports that a proof has become impossible.
var errUnsigned = errors.New("too few replicas can sign it")

// Certify starts to ask all members to sign the result of an operation, which must have one. The driver must call
// Release when it is done, and SetSigners if the result's block may belong to another epoch.
func (c *Caller) Certify(o *Op, now clock.Instant) *Certification {
	x := o.call
	k := &Certification{op: o, question: message.Certify{Session: x.req.Session, Number: x.req.Number, Request: x.digest}}
	c.SetSigners(k, c.members, now)
	c.certifying = append(c.certifying, k)
	return k
}

// SetSigners begins a certification anew with the members of the epoch that contains the result's block (spec G13).
func (c *Caller) SetSigners(k *Certification, voters *message.Members, now clock.Instant) {
	k.voters, k.replicas, k.pause, k.due, k.err = voters, make([]signer, voters.Len()), certifyPause, now, nil
	k.needed = voters.Needed(message.KindResult)
	if c.cfg.QuorumProofs {
		k.needed = voters.Quorums().Quorum()
	}
	c.excuseRemoved(k)
}

// excuseRemoved stops waiting for the signers that are no members any more.
func (c *Caller) excuseRemoved(k *Certification) {
	for i := range k.replicas {
		if c.members.Index(k.voters.At(i).ID) < 0 {
			k.noteUnsigned(&k.replicas[i], "has been removed from the cluster")
		}
	}
}

// signer returns the state of a current member in a certification, or nil if it was no member in that epoch.
func (c *Caller) signer(k *Certification, member int) *signer {
	if i := k.voters.Index(c.members.At(member).ID); i >= 0 {
		return &k.replicas[i]
	}
	return nil
}

// Release ends a certification and stops awaiting the number of its operation.
func (c *Caller) Release(k *Certification) {
	if i := slices.Index(c.certifying, k); i >= 0 {
		c.certifying = slices.Delete(c.certifying, i, i+1)
		c.session.release(k.op.call)
	}
}

// ask returns the questions that are due, the certifications that are given up, and the earlier of next and the time of
// the next question.
func (c *Caller) ask(now, next clock.Instant) (list []Question, ended []*Certification, _ clock.Instant) {
	for _, k := range c.certifying {
		switch {
		case k.err != nil:
			continue
		case now.Before(k.due):
		case k.pause >= c.cfg.RetryMax && (c.blocks(k.op.call) || k.postponements >= postponementsMax):
			k.err = ErrUnanswered
			ended = append(ended, k)
			continue
		default:
			list = k.ask(list, c.members, now, c.cfg.RetryMin)
			k.due = now.Add(c.cfg.Jitter(k.pause))
			k.pause = min(2*k.pause, c.cfg.RetryMax)
		}
		next = nextDeadline(next, k.due)
	}
	return list, ended, next
}

// blocks reports whether a call's number is the lowest one of a full window, so that no new number can be issued.
func (c *Caller) blocks(x *Call) bool {
	s := &c.session
	return s.live() && x.req.Session == s.id && x.req.Number == s.Base && !s.HasRoom()
}

// ask appends a question for each voter that may still sign and is lagging or was not asked recently.
func (k *Certification) ask(list []Question, current *message.Members, now clock.Instant, patience clock.Duration) []Question {
	for i := range k.replicas {
		w := &k.replicas[i]
		lately := !w.asked.IsZero() && now.Sub(w.asked) < patience
		if k.voters.At(i).Power == 0 || w.signed || w.why != "" || lately && !w.behind {
			continue
		}
		w.asked, w.behind = now, false
		list = append(list, Question{current.Index(k.voters.At(i).ID), k.question})
	}
	return list
}

// askAgain repeats all questions to a member whose link has come up.
func (c *Caller) askAgain(member int, now clock.Instant) {
	for _, k := range c.certifying {
		if w := c.signer(k, member); w != nil {
			w.asked, k.due = clock.Instant{}, now
		}
	}
}

// Certifying returns the certification of a request, or nil if there is none.
func (c *Caller) Certifying(request message.Digest) *Certification {
	for _, k := range c.certifying {
		if k.question.Request == request {
			return k
		}
	}
	return nil
}

// Refused records a member's refusal to sign. That of a member in a later epoch is not final, because the block may
// belong to an epoch with other voters.
func (c *Caller) Refused(k *Certification, member int, why message.Refusal) {
	switch w := c.signer(k, member); {
	case w == nil, c.reports[member].epoch > c.members.Epoch():
	case why == message.RefusalUnexecuted:
		w.behind = true
	case why == message.RefusalOther:
		k.noteUnsigned(w, "executed a different request under that number")
	default:
		k.noteUnsigned(w, "no longer has the request, for example after a restart")
	}
}

// Signed records whether a member's signature was valid.
func (c *Caller) Signed(k *Certification, member int, right bool) {
	switch w := c.signer(k, member); {
	case w == nil:
	case right:
		w.signed = true
	default:
		k.noteUnsigned(w, "has signed a different result")
	}
}

// noteUnsigned records that a member will not sign. The certification fails if too few members remain.
func (k *Certification) noteUnsigned(w *signer, why string) {
	if !w.signed {
		w.why = why
	}
	power := uint64(0)
	for i := range k.replicas {
		if k.replicas[i].why == "" {
			power += k.voters.At(i).Power
		}
	}
	if k.err == nil && power < k.needed {
		k.err = errUnsigned
	}
}

// Err returns why there will be no proof, or nil while a proof is still possible.
func (k *Certification) Err() error { return k.err }

// Why explains, for an error message, why each of the remaining members has not signed.
func (c *Caller) Why(k *Certification) string {
	var reasons, ids []string // members with the same reason are listed together
	for i, w := range k.replicas {
		switch {
		case w.signed, k.voters.At(i).Power == 0:
			continue
		case w.behind:
			w.why = "not executed yet"
		case w.why == "":
			w.why = "no answer"
		}
		id := fmt.Sprint(k.voters.At(i).ID)
		if at := slices.Index(reasons, w.why); at >= 0 {
			ids[at] += ", " + id
		} else {
			reasons, ids = append(reasons, w.why), append(ids, "replica "+id)
		}
	}
	for i, why := range reasons {
		ids[i] += ": " + why
	}
	return strings.Join(ids, "; ")
}
