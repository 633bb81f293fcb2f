package checker

// newView is a NEW-VIEW. Its signature covers the digest of its content.
type newView struct {
	vote
	changes []vote
	cert    *cert
}

func (r *reader) readNewView() newView {
	n := newView{kind: kindNewView, epoch: r.uint64(1), view: r.uint64(2)}
	r.messages(3, listMax, func(r *reader) { n.changes = append(n.changes, r.readVote(kindViewChange)) })
	r.message(4, func(r *reader) {
		t := r.readCert(kindPrepare)
		n.cert = &t
	})
	n.signer, n.sig = r.uint32(5), r.signature(6)
	n.body = n.digest()
	return n
}

// digest returns the digest of a NEW-VIEW's VIEW-CHANGE summaries and of its certificate's point.
func (n *newView) digest() Digest {
	b := encode(prefix, version, domainNewView, uint64(len(n.changes)))
	for i := range n.changes {
		v := &n.changes[i]
		b = append(b, encode(uint64(v.signer), v.rank.epoch, v.rank.view, v.rank.seq, v.chain)...)
	}
	if n.cert != nil {
		b = append(b, encode(n.cert.base, n.cert.seq, n.cert.chain)...)
	}
	return hash(b)
}

// newView checks a NEW-VIEW and returns the block at which the view begins. The message must come from the primary of
// its view and hold VIEW-CHANGE summaries for that view from a quorum, in order of member id. It must hold the
// certificate of the highest reported rank, or none if that rank is the root's (spec V3, V4). The chain digests in the
// summaries are ignored, because a rank determines the digest.
func (c *Checker) newView(n *newView) (Fact, error) {
	if _, err := c.vote(&n.vote); err != nil {
		return Fact{}, err
	}
	if n.signer != c.genesis.primary(n.view) {
		return Fact{}, refuse("the NEW-VIEW is not from the primary of its view")
	}
	fact := n.fact()
	root := rank{epoch: n.epoch}
	highest := root
	for i := range n.changes {
		v := &n.changes[i]
		if v.view != n.view {
			return Fact{}, refuse("a VIEW-CHANGE is for a different view")
		}
		if i > 0 && n.changes[i-1].signer >= v.signer {
			return Fact{}, refuse("the VIEW-CHANGEs are not sorted by signer, or a signer appears twice")
		}
		power, err := c.vote(v)
		if err != nil {
			return Fact{}, err
		}
		fact.Power += power
		fact.Signers = append(fact.Signers, v.signer)
		if highest.below(v.rank) {
			highest = v.rank
		}
	}
	if !c.genesis.quorum(fact.Power) {
		return Fact{}, refuse("the VIEW-CHANGEs do not form a quorum")
	}
	if n.cert == nil {
		if highest != root {
			return Fact{}, refuse("the certificate for the highest reported rank is missing")
		}
		fact.Base, fact.Seq, fact.Chain = c.rootSeq, c.rootSeq, c.root
		return fact, nil
	}
	if highest == root || highest != (rank{n.cert.epoch, n.cert.view, n.cert.seq}) {
		return Fact{}, refuse("the certificate does not have the highest reported rank")
	}
	if _, err := c.cert(n.cert); err != nil {
		return Fact{}, err
	}
	fact.Base, fact.Seq, fact.Chain = n.cert.seq, n.cert.seq, n.cert.chain
	return fact, nil
}
