package transfer

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// SetEpoch passes to the members of a later epoch, which begins after block root. All snapshots are certified again,
// and a download waits until the new members vouch for its snapshot (spec G9). A new member counts as linked, since its
// link may have come up before it was known as one.
func (m *Machine) SetEpoch(members *message.Members, root message.Seq) {
	old := m.cfg.Members
	for i := range old.Len() {
		if id := old.At(i).ID; members.Index(id) < 0 {
			m.Unlinked(id)
		}
	}
	m.peers = reindex(m.peers, old, members)
	m.fetcher.sources = reindex(m.fetcher.sources, old, members)
	m.server.waiting = reindex(m.server.waiting, old, members)
	m.cfg.Members, m.fetcher.cfg.Members, m.server.members = members, members, members
	for i := range members.Len() {
		if id := members.At(i).ID; old.Index(id) < 0 {
			m.Linked(id)
		}
	}
	m.keeper.cfg.Root, m.fetcher.root = root, root
	m.keeper.setMembers(members)
	m.fetcher.own = members.Index(m.cfg.Self)
	m.fetcher.onEpoch()
}

// Reached records that a member has reached this replica's epoch. Until then it could not verify the certificates in
// HOLDS or the votes, so both are sent again at once (spec G9).
func (m *Machine) Reached(id message.ReplicaID) {
	if p := m.peer(id); p != nil {
		p.nextHolds, p.nextVotes, p.told = clock.Instant{}, clock.Instant{}, false
	}
}

// Provisional reports whether only a past epoch vouches for the snapshot of Output.Done, and which source has named it.
// The caller must answer nothing from such a state until it has led to the certified state at the root (spec G9).
func (m *Machine) Provisional() (source message.ReplicaID, provisional bool) {
	f := m.fetcher
	return f.turn.source, f.target != nil && f.target.provisional
}

// SetTrials tells a new Machine how much time each source's provisional snapshots have cost earlier processes, and
// whether this process has started from one. The caller must not change the map afterwards.
func (m *Machine) SetTrials(charges map[message.ReplicaID]clock.Duration, onTrial bool) {
	m.fetcher.trials, m.fetcher.onTrial = charges, onTrial
}

// reindex returns the elements of a list by index of a member in the order of other members.
func reindex[T any](list []T, from, to *message.Members) []T {
	out := make([]T, to.Len())
	for i := range out {
		if k := from.Index(to.At(i).ID); k >= 0 {
			out[i] = list[k]
		}
	}
	return out
}

func (k *Keeper) setMembers(members *message.Members) {
	k.cfg.Members, k.out.Sign = members, nil
	for _, s := range k.list {
		s.votes, s.signed = nil, false
	}
	k.signVotes()
}
