package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"lukechampine.com/blake3"

	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks the proofs of reads: those that correct clients return, and all that a faulty client could put together
// (spec Q7, W9).

// challenge is what the invariants know about one challenge.
type challenge struct {
	completed message.Seq      // see readBounds
	signers   map[string][]int // the correct ones, by the signed bytes
}

// claim is what a signature of an answer says.
type claim struct {
	epoch         message.Epoch
	topic         message.Topic
	challenge     [32]byte
	client        message.PublicKey
	query, answer []byte
}

// signed encodes a claim as docs/proofs.md says, without the product's code.
func (c *claim) signed(cluster message.Digest) []byte {
	query, answer := blake3.Sum256(c.query), digestOf(c.answer)
	epoch := binary.BigEndian.AppendUint64(nil, uint64(c.epoch))
	return slices.Concat([]byte("twothirds\x01\x4d"), cluster[:], epoch, []byte{byte(c.topic)}, c.challenge[:], c.client[:], query[:], answer[:])
}

// rule returns the invariant that covers a claim.
func (c *claim) rule() string {
	if c.topic == message.TopicQuery {
		return "Q7"
	}
	return "W9"
}

// needed returns the power that proves a claim.
func (c *claim) needed(e *epochModel) int {
	if c.topic == message.TopicEvents {
		return e.weak()
	}
	return e.quorum()
}

// newChallenge begins a certified read. The challenge is its number.
func (o *oracle) newChallenge() (value [32]byte) {
	o.challenges = append(o.challenges, challenge{o.completed(), map[string][]int{}})
	binary.BigEndian.PutUint64(value[:], uint64(len(o.challenges)))
	return value
}

// onAttested records a signature, whether or not it reaches a client. It has the claim checked as soon as the faulty
// replicas could complete its proof.
func (o *oracle) onAttested(h *host, text []byte, c *claim) {
	o.checkSignedEpoch(h, c.epoch)
	if h.faulty || o.w.sc.Beyond {
		return
	}
	drawn := o.challenges[binary.BigEndian.Uint64(c.challenge[:])-1]
	e := o.epochs[c.epoch]
	proves := func(signers []int) bool {
		return e.powerIf(func(r int) bool { return o.w.hosts[r].faulty || slices.Contains(signers, r) }) >= c.needed(e)
	}
	signers := drawn.signers[string(text)]
	if proves(signers) {
		return
	}
	signers = append(signers, int(h.id))
	drawn.signers[string(text)] = signers
	if proves(signers) {
		o.w.after(0, func() { o.checkProvable(c, drawn.completed, signers) }) // the state of an ordered read is not recorded yet
	}
}

// checkProvable checks a claim that a faulty client can now prove. Its caller may return at once, so later reads must not go
// back behind it.
func (o *oracle) checkProvable(c *claim, completed message.Seq, signers []int) {
	o.w.Sometimes(cheaterProven, c.client == cheaterKey)
	fresh := c.topic != message.TopicEvents
	if !fresh {
		completed = 0
	}
	for s := completed; s <= o.released; s++ {
		if !o.gives(s, c.topic, c.query, c.answer) {
			continue
		}
		if fresh {
			o.readTop = max(o.readTop, s)
		}
		return
	}
	o.w.fail(c.rule(), fmt.Sprintf("the faulty replicas and replicas %v can prove the answer %x to the query %x of topic %d, which no state has from block %d to block %d",
		signers, tail(c.answer), c.query, c.topic, completed, o.released))
}

// checkProof verifies the proof with which a client has ended a read.
func (c *simClient) checkProof(x *read) {
	w, proof := c.w, x.attempt.Certification
	said := claim{proof.Epoch, proof.Topic, proof.Challenge, c.key, x.how.Query, x.attempt.Answer()}
	text := said.signed(w.validator.Cluster())
	e := c.model()
	var signers []int
	for i, v := range proof.Votes {
		sorted := i == 0 || proof.Votes[i-1].Signer < v.Signer
		if !sorted || !e.votes(v.Signer) || !w.verifier.Verifier.Verify(w.hosts[v.Signer].signer.Public(), text, v.Sig) {
			w.fail(said.rule(), fmt.Sprintf("client %d returns a proof with an invalid vote of replica %d", c.id, v.Signer))
		}
		signers = append(signers, int(v.Signer))
	}
	if proof.Epoch != e.number || e.powerOf(signers) < said.needed(e) {
		w.fail(said.rule(), fmt.Sprintf("client %d of epoch %d returns a proof of epoch %d from only replicas %v", c.id, e.number, proof.Epoch, signers))
	}
	w.Sometimes([...]string{answerProven, positionProven, rangeProven}[proof.Topic], said.answer[0] == byte(message.AnswerOK))
	w.Sometimes(provenLater, proof.Epoch > 0)
}

// givesEvents reports whether a correct replica of a generation has this answer about its events after a block.
func (o *oracle) givesEvents(s message.Seq, generation uint64, topic message.Topic, query, answer []byte) bool {
	last := emittedBy(s)
	have := reads.Position{Generation: generation, Removed: o.w.removedBy(last), Last: last}
	if topic == message.TopicPosition {
		return bytes.Equal(answer, reads.Encode(have.Encode(), nil))
	}
	refused := answer[0] == byte(message.AnswerFailed)
	r, ok := reads.ParseRange(query) // a repeated READ has an empty query for each read that has ended
	if !ok || r.Generation != generation || r.After < have.Removed || r.Last > last {
		return refused
	}
	var list []message.Event
	size := reads.GenerationBytes
	for n := r.After; n < r.Last; n++ {
		event := eventAt(n + 1)
		list = append(list, event)
		size += event.Size()
	}
	if size > message.EventsMax {
		return refused
	}
	return standsFor(answer, reads.Encode(reads.EncodeEvents(list), nil))
}
