package checker

import "fmt"

// cert is a prepare, commit or checkpoint certificate. In a checkpoint certificate all votes have its seq, and there
// are no links.
type cert struct {
	vote  // the common fields of all votes, at the certificate's own point
	links []Digest
	votes []certVote
}

type certVote struct {
	signer uint32
	seq    uint64
	sig    []byte
}

func (r *reader) readCert(kind byte) cert {
	c := cert{kind: kind}
	switch kind {
	case kindPrepare:
		c.epoch, c.view, c.base, c.seq = r.uint64(1), r.uint64(2), r.uint64(3), r.uint64(4)
		c.chain, c.links = r.digest(5), r.links(6)
		c.readVotes(r, 7)
	case kindCommit:
		c.epoch, c.view, c.seq = r.uint64(1), r.uint64(2), r.uint64(3)
		c.chain, c.links = r.digest(4), r.links(5)
		c.readVotes(r, 6)
	case kindCheckpoint:
		if !r.message(1, c.readCheckpoint) {
			r.fail("the checkpoint certificate has no body")
		}
		c.readVotes(r, 2)
	}
	return c
}

func (c *cert) readVotes(r *reader, field byte) {
	r.messages(field, listMax, func(r *reader) {
		c.votes = append(c.votes, certVote{signer: r.uint32(1), seq: r.uint64(2), sig: r.signature(3)})
	})
}

// cert checks a certificate. Its votes must come from distinct members that form a quorum, in order of their ids. Each
// vote must be at or above the certificate's seq, on the chain that the links describe (spec N3, N5, C1). The encoding
// is canonical, so the links must end at the highest vote. Links that span more than four checkpoint intervals are
// refused, because no correct replica needs them.
func (c *Checker) cert(t *cert) (Fact, error) {
	if why := t.invalid(); why != "" {
		return Fact{}, refuse(why)
	}
	if uint64(len(t.links)) > 4*c.genesis.Interval {
		return Fact{}, refuse("the links span more than four checkpoint intervals")
	}
	chain := chainDigests(t.chain, t.links)
	fact := t.fact()
	top := t.seq
	for i, cv := range t.votes {
		if i > 0 && t.votes[i-1].signer >= cv.signer {
			return Fact{}, refuse("the votes are not sorted by signer, or a signer appears twice")
		}
		if cv.seq < t.seq || cv.seq-t.seq >= uint64(len(chain)) {
			return Fact{}, refuse(fmt.Sprintf("the vote of replica %d is below the certificate or beyond its links", cv.signer))
		}
		v := t.vote
		v.seq, v.chain, v.signer, v.sig = cv.seq, chain[cv.seq-t.seq], cv.signer, cv.sig
		power, err := c.vote(&v)
		if err != nil {
			return Fact{}, err
		}
		fact.Power += power
		fact.Signers = append(fact.Signers, cv.signer)
		top = max(top, cv.seq)
	}
	if !c.genesis.quorum(fact.Power) {
		return Fact{}, refuse(fmt.Sprintf("voting power %d is not a quorum", fact.Power))
	}
	if top-t.seq != uint64(len(t.links)) {
		return Fact{}, refuse("the links extend beyond the highest vote")
	}
	return fact, nil
}
