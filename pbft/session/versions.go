package session

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Offer is what a member announces about its application when it opens a session. Offers drive rolling upgrades (spec
// X8).
type Offer struct {
	Newest uint32 // the newest version of the application that the member supports
	Alone  bool   // the member wants to upgrade even if other members do not support that version
}

// Awaited encodes the offer for Request.Awaited. An opening has no other use for that field, so the openings in
// logs from before application versions have 0.
func (o Offer) Awaited() uint64 {
	v := uint64(o.Newest) << 1
	if o.Alone && v > 0 {
		v++
	}
	return v
}

// parseOffer decodes an offer. It accepts any value.
func parseOffer(awaited uint64) Offer {
	return Offer{Newest: uint32(min(awaited>>1, math.MaxUint32)), Alone: awaited&1 == 1}
}

// versions tracks the version of the application that executes blocks (spec X8).
type versions struct {
	members *message.Members // nil if the table does not follow versions
	last    uint32           // of the last block, or of the block that is being executed
	goal    uint32           // the highest version that the members' offers allow
	stale   bool             // a session has begun or ended since goal was computed
}

// Follow makes the table derive the version of each block from the members' offers (spec X8). Without it the version
// never changes. Below level 2 a snapshot does not contain the offers, so a restored table calls opening to get the
// request that opened each member's session. members are the founders: after a change the table knows the members
// itself.
func (t *Table) Follow(members *message.Members, opening func(message.SessionID) (*message.Request, error)) error {
	return t.follow(t.since(members), func(_ int, s *session) (uint64, error) {
		r, err := opening(s.id)
		if err != nil {
			return 0, err
		}
		return t.offerIn(r, s.id).Awaited(), nil
	})
}

// since returns the current members, given the founders.
func (t *Table) since(founders *message.Members) *message.Members {
	if t.members.root > 0 {
		return t.members.current
	}
	return founders
}

// holdsOffers reports whether snapshots contain the offers, and the digest covers them and the version. A checkpoint
// then exposes a snapshot in which they are forged (spec X8, G9).
func (t *Table) holdsOffers() bool { return t.level >= message.PlanLevel }

// offerSource returns the encoded offer of member i, whose session is s.
type offerSource func(i int, s *session) (uint64, error)

func offersIn(b []byte) offerSource {
	return func(i int, _ *session) (uint64, error) { return binary.BigEndian.Uint64(b[8*i:]), nil }
}

func (t *Table) follow(members *message.Members, awaited offerSource) error {
	t.versions.members, t.versions.stale = members, true
	if t.holdsOffers() {
		return nil
	}
	return t.setOffers(members, awaited)
}

func (t *Table) setOffers(members *message.Members, awaited offerSource) error {
	for i := range members.Len() {
		if s := t.byClient[members.At(i).Key]; s != nil {
			said, err := awaited(i, s)
			if err != nil {
				return err
			}
			s.offer = parseOffer(said)
		}
	}
	return nil
}

// AppendOffers appends the members' offers. Below level 2 a snapshot of the table omits them, and the openings that
// made them may have been compacted from the log.
func (t *Table) AppendOffers(b []byte) []byte { return t.appendOffers(b, t.versions.members) }

func (t *Table) appendOffers(b []byte, members *message.Members) []byte {
	for i := range members.Len() {
		b = binary.BigEndian.AppendUint64(b, t.Offer(members.At(i).Key).Awaited())
	}
	return b
}

// FollowOffers is like Follow, but takes the offers from the output of AppendOffers.
func (t *Table) FollowOffers(members *message.Members, offers []byte) error {
	if members = t.since(members); len(offers) != 8*members.Len() {
		return fmt.Errorf("session: %d bytes of offers for %d members", len(offers), members.Len())
	}
	return t.follow(members, offersIn(offers))
}

// Version returns the version of the last executed block. While Execute calls run, it returns that of the current
// block.
func (t *Table) Version() uint32 { return t.versions.last }

// Offer returns a member's offer, which is zero if the member has no live session.
func (t *Table) Offer(member message.PublicKey) Offer {
	if s := t.byClient[member]; s != nil {
		return s.offer
	}
	return Offer{}
}

// nextBlock sets the version of the next block. The version never falls, and rises by one at a time so that each
// version has a first block (spec X8).
func (t *Table) nextBlock() {
	v := &t.versions
	if v.stale {
		v.goal, v.stale = t.agreed(), false
	}
	if v.last < v.goal {
		v.last++
	}
}

// agreed returns the highest version that all voters offer, or that a quorum offers with Alone set (spec G12).
func (t *Table) agreed() uint32 {
	members := t.versions.members
	if members == nil {
		return 0
	}
	all, offers, alone := uint32(math.MaxUint32), make([]Offer, members.Len()), make([]int, 0, members.Len())
	for i := range offers {
		if members.At(i).Power == 0 {
			continue
		}
		o := t.Offer(members.At(i).Key)
		offers[i], all = o, min(all, o.Newest)
		if o.Alone {
			alone = append(alone, i)
		}
	}
	sys := members.Quorums()
	if n := sys.Reach(sys.Quorum(), alone, func(a, b int) int { return cmp.Compare(offers[b].Newest, offers[a].Newest) }); n > 0 {
		return max(all, offers[alone[n-1]].Newest)
	}
	return all
}

// Program is the range of application versions that a binary supports, from Oldest to Newest (spec X8).
type Program struct{ Oldest, Newest uint32 }

// ProgramOf returns the versions that an application supports. That is only version 0, unless it has a method Versions.
func ProgramOf(app any) (p Program) {
	if v, ok := app.(interface {
		Versions() (oldest, newest uint32)
	}); ok {
		p.Oldest, p.Newest = v.Versions()
	}
	return p
}

// String formats the range for error messages.
func (p Program) String() string {
	if p.Oldest == p.Newest {
		return fmt.Sprintf("only version %d", p.Newest)
	}
	return fmt.Sprintf("versions %d to %d", p.Oldest, p.Newest)
}

// VersionError reports that a replica's application does not support the version of its next block, or of the state
// that it must start from (spec X8). The application was not called with either. Restart the replica on the same log
// with a binary that supports that version.
type VersionError struct {
	Seq     message.Seq // of the block
	State   bool        // the unsupported version is that of the state after block Seq, and not of the block
	Version uint32
	Program Program
}

// Error implements error.
func (e *VersionError) Error() string {
	what := fmt.Sprintf("block %d is", e.Seq)
	if e.State {
		what = fmt.Sprintf("the state after block %d is", e.Seq)
	}
	return fmt.Sprintf("%s of version %d of the application, but this program supports %v; start a program that supports version %d",
		what, e.Version, e.Program, e.Version)
}

// NextPlayable is like Playable for block seq, which is the next one to execute. It leaves the table as it is, so a
// replica that has to stop can still take a snapshot (spec C8).
func (t *Table) NextPlayable(p Program, seq message.Seq) error {
	last := t.versions.last
	t.nextBlock()
	err := t.Playable(p, seq, false)
	t.versions.last = last
	return err
}

// Playable returns a *VersionError if p does not support the table's version. seq is the current block, and state says
// whether the caller is about to load the state after that block instead of executing it.
func (t *Table) Playable(p Program, seq message.Seq, state bool) error {
	if v := t.versions.last; v < p.Oldest || v > p.Newest {
		return &VersionError{Seq: seq, State: state, Version: v, Program: p}
	}
	return nil
}
