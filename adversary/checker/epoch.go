package checker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// This file follows changes of members. Changes and epoch certificates have a flat encoding, which is defined in
// pbft/message/epochs_flat.go.

// listing is the list of members of an epoch, as it is encoded.
type listing struct {
	members   []Member
	addresses [][]byte
}

// Next checks the certificate that ends the checker's epoch, and returns the checker of the next epoch (spec G6). cert
// is the flat encoding of one certificate.
func (c *Checker) Next(certificate []byte) (*Checker, error) {
	r := flat{left: certificate}
	t := cert{kind: kindCheckpoint, epoch: r.number(8), seq: r.number(8), chain: r.digest()}
	t.state = state{state: r.digest(), clients: r.digest(), members: r.digest(), reputation: r.digest(), snapshot: r.digest()}
	t.state.snapshotSeq = r.number(8)
	t.votes = r.votes(t.seq)
	list := r.listing()
	if r.short || len(r.left) > 0 {
		return nil, fmt.Errorf("%w: the epoch certificate is malformed", ErrBytes)
	}
	if _, err := c.cert(&t); err != nil {
		return nil, err
	}
	if !c.mayFollow(&list) || t.seq <= c.rootSeq || t.state.members != list.digest(c.epoch+1) {
		return nil, refuse("the checkpoint does not end the epoch with these members")
	}
	next := *c
	next.epoch, next.rootSeq, next.root, next.listed = c.epoch+1, t.seq, t.chain, t.state.members
	next.genesis.Members, next.former = list.members, slices.Concat(c.former, c.genesis.Members)
	return &next, nil
}

// digest returns the digest of the members of an epoch. Epoch 0 has no addresses.
func (l *listing) digest(epoch uint64) Digest {
	b := encode(prefix, version, domainMembers, epoch, uint64(len(l.members)))
	for i, m := range l.members {
		b = appendFields(b, uint64(m.ID), m.Power, m.Key)
		if epoch > 0 {
			b = appendFields(b, byte(len(l.addresses[i])), l.addresses[i])
		}
	}
	return hash(b)
}

// mayFollow reports whether one change can lead to a list. Only observers enter and leave, and no id or key is given to
// another member (spec G2).
func (c *Checker) mayFollow(l *listing) bool {
	total := uint64(0)
	for i, m := range l.members {
		same := func(o Member) bool { return o.ID == m.ID || o.Key == m.Key }
		old, stays := c.genesis.member(m.ID)
		switch {
		case i > 0 && l.members[i-1].ID >= m.ID, slices.ContainsFunc(l.members[:i], same), m.Power > powerMax-total:
			return false
		case bytes.ContainsFunc(l.addresses[i], func(r rune) bool { return r <= ' ' || r > '~' }):
			return false
		case stays && old.Key != m.Key:
			return false
		case !stays && (m.Power > 0 || slices.ContainsFunc(c.former, same) || slices.ContainsFunc(c.genesis.Members, same)):
			return false
		}
		total += m.Power
	}
	return total > 0 && len(l.members) <= membersMax && !slices.ContainsFunc(c.genesis.Members, func(old Member) bool {
		return old.Power > 0 && !slices.ContainsFunc(l.members, func(m Member) bool { return m.ID == old.ID })
	})
}

// Change checks that a quorum of the voters has signed a change of the current members, and that it adds and removes
// only observers (spec G1, G2). change is the operation of the request that carries it.
func (c *Checker) Change(change []byte) error {
	if !c.validChange(change) {
		return refuse("the change is malformed, does not follow from the members, or lacks the signatures of a quorum")
	}
	return nil
}

// validChange reports whether b is a change of the current members that a quorum of voters has signed (spec G1, G2).
func (c *Checker) validChange(b []byte) bool {
	_, _, ok := c.signedChange(b, domainChange, nil)
	return ok
}

// signedChange is validChange for either form. The voters have also signed step. It returns the next members and the
// signed bytes.
func (c *Checker) signedChange(b []byte, domain byte, step []byte) (next []Member, signed []byte, ok bool) {
	r := flat{left: b}
	from, rest := r.digest(), r.left
	list := r.listing()
	signed = encode(prefix, version, domain, c.id, from, hash(rest[:len(rest)-len(r.left)]), step)
	votes, power := r.votes(0), uint64(0)
	if r.short || len(r.left) > 0 || from != c.listed || !c.mayFollow(&list) {
		return nil, nil, false
	}
	for i, v := range votes {
		m, _ := c.genesis.member(v.signer)
		if m.Power == 0 || i > 0 && votes[i-1].signer >= v.signer || !c.verify(m.Key[:], signed, v.sig) {
			return nil, nil, false
		}
		power += m.Power
	}
	return list.members, signed, c.genesis.quorum(power)
}

// Step is like Change for a step of a plan. Unless the step is forced, all members that gain power and a quorum of the
// next ones must have confirmed it, and last is the last block for which they all have (spec G14).
func (c *Checker) Step(step []byte, last uint64) error {
	if !c.validStep(step, last) {
		return refuse("the step is malformed, does not follow from the members, or lacks signatures or confirmations")
	}
	return nil
}

func (c *Checker) validStep(b []byte, last uint64) bool {
	const place = 32 + 4 + 1 // plan, index, forced
	r, least := flat{left: b}, uint64(math.MaxUint64)
	again := r.number(8)
	var confirmations []certVote
	for n := r.number(4); n > 0 && !r.short; n-- {
		v := certVote{signer: uint32(r.number(4)), seq: r.number(8), sig: r.take(signatureSize)}
		confirmations, least = append(confirmations, v), min(least, v.seq)
	}
	change, step := r.take(max(len(r.left)-place, 0)), r.take(place)
	next, signed, ok := c.signedChange(change, domainStep, step)
	size := loneRequest + 12 + len(next)*(12+signatureSize) + len(change) + place // with a confirmation of each member
	if !ok || r.short || Digest(step[:32]) == (Digest{}) || last != least || size > c.genesis.BlockBytes {
		return false
	}
	if step[place-1] != 0 {
		return step[place-1] == 1 && again == 0 && confirmations == nil
	}
	power := uint64(0)
	for _, m := range next {
		old, _ := c.genesis.member(m.ID)
		if len(confirmations) == 0 || confirmations[0].signer != m.ID {
			ok = ok && m.Power <= old.Power
			continue
		}
		v := confirmations[0]
		ok = ok && m.Power > 0 && c.verify(m.Key[:], encode(prefix, version, domainConfirmation, hash(signed), again, v.seq), v.sig)
		confirmations, power = confirmations[1:], power+m.Power
	}
	return ok && len(confirmations) == 0 && (&Genesis{Members: next}).quorum(power)
}

// flat reads a flat encoding. Once the bytes have run out, short is set and all fields are zero.
type flat struct {
	left  []byte
	short bool
}

func (r *flat) take(n int) []byte {
	if r.short = r.short || n > len(r.left); r.short {
		return make([]byte, n)
	}
	b := r.left[:n:n]
	r.left = r.left[n:]
	return b
}

func (r *flat) digest() Digest { return Digest(r.take(len(Digest{}))) }

func (r *flat) number(size int) uint64 {
	var b [8]byte
	copy(b[8-size:], r.take(size))
	return binary.BigEndian.Uint64(b[:])
}

func (r *flat) votes(seq uint64) (list []certVote) {
	for n := r.number(4); n > 0 && !r.short; n-- {
		list = append(list, certVote{signer: uint32(r.number(4)), seq: seq, sig: r.take(signatureSize)})
	}
	return list
}

func (r *flat) listing() (l listing) {
	n := r.number(4)
	for r.short = r.short || n > membersMax; n > 0 && !r.short; n-- {
		l.members = append(l.members, Member{ID: uint32(r.number(4)), Key: r.digest(), Power: r.number(8)})
		l.addresses = append(l.addresses, r.take(int(r.number(1))))
	}
	return l
}
