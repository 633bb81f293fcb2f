package session

import "github.com/twothirds-bft/twothirds/pbft/message"

// cluster is the part of the genesis that a table needs to follow feature levels.
type cluster struct {
	members  *message.Members // the founders
	interval message.Seq
	level    uint32 // of the first block
}

// Level returns the feature level that applies to the next request (spec F1).
func (t *Table) Level() uint32 { return t.level }

// member returns the index of the member with a key, or -1.
func (t *Table) member(key message.PublicKey) int {
	if t.members.current == nil {
		return -1
	}
	return t.members.current.IndexOfKey(key)
}

// judgeLevel decides about a request that begins a level. Its confirmations are part of the block's validity, so the
// table has no state for them, and stays equal to that of a release without levels until one begins (spec F3).
func (t *Table) judgeLevel(r *message.Request) Verdict {
	if t.cfg.cluster == nil || r.Awaited != uint64(t.level)+1 {
		return Refused
	}
	return Noted
}

// raiseLevel begins the next level at a position of the log.
func (t *Table) raiseLevel(at message.SessionID) {
	t.level++
	if t.level == 1 {
		t.leftZero, t.periods.began = at, at
		t.tree = nil // its depth changes
	}
	for _, s := range t.slots { // a level may change their encoding
		t.markDirty(s)
	}
}

// offerMark is set in the offers that members make after a cluster has left level 0. It lies above the bits of an
// Offer.
const offerMark = 1 << 33

// marksOffers reports whether offers count only with offerMark. At level 0 a member's session may have been evicted
// together with its nonce, so only the mark prevents the replay of an opening from that time (spec X10).
func (t *Table) marksOffers() bool { return t.level > 0 && t.cfg.cluster.level == 0 }

// Awaited returns the value of Request.Awaited with which a member's next opening makes an offer.
func (t *Table) Awaited(o Offer) uint64 {
	if t.marksOffers() && o.Newest > 0 {
		return o.Awaited() | offerMark
	}
	return o.Awaited()
}

// offerIn returns the offer that the opening of a session has made.
func (t *Table) offerIn(r *message.Request, id message.SessionID) Offer {
	switch {
	case !t.marksOffers() || id.Compare(t.leftZero) < 0:
		return parseOffer(r.Awaited)
	case r.Awaited&offerMark == 0:
		return Offer{}
	}
	return parseOffer(r.Awaited &^ offerMark)
}
