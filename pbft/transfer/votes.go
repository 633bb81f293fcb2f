package transfer

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Stable records that a checkpoint is stable at this replica.
func (k *Keeper) Stable(seq message.Seq) {
	if seq > k.stable {
		k.stable = seq
		k.signVotes()
		k.askToConfirm()
	}
}

// signVotes asks the caller to sign votes, once in each epoch, for the snapshots that this replica has built or that
// its state descends from (spec C3, G9).
func (k *Keeper) signVotes() {
	if k.cfg.Learner || !k.cfg.Members.Votes(k.cfg.Self) {
		return
	}
	for _, s := range k.list {
		if s.complete && !s.signed && !s.foreign && s.Seq%k.cfg.Interval == 0 && k.settled(s) {
			s.signed = true
			k.out.Sign = append(k.out.Sign, message.Snapshot{Epoch: k.cfg.Members.Epoch(), Seq: s.Seq, Root: s.Root})
		}
	}
}

// settled reports whether the checkpoint two intervals after a snapshot is stable. A replica whose state has diverged
// stops before that. No checkpoint below the root counts, because retired keys can make any state stable there.
func (k *Keeper) settled(s *localSnapshot) bool {
	return max(s.Seq+2*k.cfg.Interval, k.cfg.Root) <= k.stable
}

// Vote counts a vote, which may be this replica's own. Its signature must be valid. A vote is dropped if this replica
// has no snapshot of that block yet, since the signer repeats it.
func (k *Keeper) Vote(v *message.Snapshot) {
	s, m := k.find(v.Seq), k.cfg.Members
	signer := func(w message.Snapshot) bool { return w.Signer == v.Signer }
	if s == nil || v.Epoch != m.Epoch() || m.Index(v.Signer) < 0 || slices.ContainsFunc(s.votes, signer) {
		return
	}
	before, wasOutvoted := k.power(s, v.Root), k.outvoted(s)
	s.votes = append(s.votes, *v)
	after, outvoted := k.power(s, v.Root), k.outvoted(s)
	weak := m.Quorums().Weak()
	newRoot, newlyWeak := before == 0, before < weak && weak <= after
	if differ(s.votes) && (newRoot || newlyWeak) || outvoted && !wasOutvoted {
		k.report(s)
	}
	k.certify(s)
	k.removeObsolete()
}

// Certificate counts the votes in another member's certificate, because their signers may have stopped repeating them.
func (k *Keeper) Certificate(c *message.SnapshotCert) {
	for _, v := range c.Votes {
		k.Vote(&message.Snapshot{Epoch: c.Epoch, Seq: c.Seq, Root: c.Root, Signer: v.Signer, Sig: v.Sig})
	}
}

// differ reports whether votes are for different snapshots.
func differ(votes []message.Snapshot) bool {
	return slices.ContainsFunc(votes, func(v message.Snapshot) bool { return v.Root != votes[0].Root })
}

// report tells the caller about the votes for a snapshot.
func (k *Keeper) report(s *localSnapshot) {
	k.out.Differ = append(k.out.Differ, Difference{s.Seq, slices.Clone(s.votes), k.outvoted(s)})
}

// outvoted reports whether f+1 members have voted for other roots than this replica's.
func (k *Keeper) outvoted(s *localSnapshot) bool {
	m, power := k.cfg.Members, uint64(0)
	for _, v := range s.votes {
		if s.complete && v.Root != s.Root {
			power += m.At(m.Index(v.Signer)).Power
		}
	}
	return power >= m.Quorums().Weak()
}

// power returns the power of the members that voted for a root.
func (k *Keeper) power(s *localSnapshot, root message.Digest) (power uint64) {
	for _, v := range s.votes {
		if v.Root == root {
			power += k.cfg.Members.At(k.cfg.Members.Index(v.Signer)).Power
		}
	}
	return power
}

// certify builds the certificate of a snapshot once f+1 members have voted for its root. It replaces a certificate of
// an earlier epoch.
func (k *Keeper) certify(s *localSnapshot) {
	m := k.cfg.Members
	if !s.complete || k.current(s) || k.power(s, s.Root) < m.Quorums().Weak() {
		return
	}
	if s.Cert == nil {
		if !k.admits(s) {
			return
		}
		k.lost = false
		k.noteCertified(s.Seq)
	}
	s.Cert = &message.SnapshotCert{Epoch: m.Epoch(), Seq: s.Seq, Root: s.Root}
	for _, v := range s.votes {
		if v.Root == s.Root {
			s.Cert.Votes = append(s.Cert.Votes, message.CertVote{Signer: v.Signer, Seq: v.Seq, Sig: v.Sig})
		}
	}
	slices.SortFunc(s.Cert.Votes, func(a, b message.CertVote) int { return cmp.Compare(a.Signer, b.Signer) })
	k.out.Store = append(k.out.Store, s.Cert)
}

// Votes returns this replica's own votes that a member still needs, by its last HOLDS: those for snapshots that are
// newer than its newest one with a certificate of the current epoch.
func (k *Keeper) Votes(said *message.Holds) (list []*message.Snapshot) {
	newest := message.Seq(0)
	if c := newestOf(said, k.cfg.Members.Epoch()); c != nil {
		newest = c.Seq
	}
	for _, s := range k.list {
		for i := range s.votes {
			if s.Seq > newest && s.votes[i].Signer == k.cfg.Self {
				list = append(list, &s.votes[i])
			}
		}
	}
	return list
}

// newestOf returns the newest certificate of an epoch in a HOLDS, which may be nil. It returns nil if there is none.
func newestOf(h *message.Holds, epoch message.Epoch) *message.SnapshotCert {
	for i := 0; h != nil && i < len(h.Snapshots); i++ {
		if h.Snapshots[i].Epoch == epoch {
			return &h.Snapshots[i]
		}
	}
	return nil
}

// Holds returns the HOLDS message of this replica: its blocks from first on, and its certified snapshots. To offer a
// certificate of an earlier epoch is to vouch for it, so the log must have led from that snapshot to a stable
// checkpoint (spec G9).
func (k *Keeper) Holds(first message.Seq) *message.Holds {
	h := &message.Holds{First: first}
	for _, s := range slices.Backward(k.list) {
		if k.current(s) || s.Cert != nil && s.Seq+1 >= first && k.settled(s) {
			h.Snapshots = append(h.Snapshots, *s.Cert)
		}
	}
	return h
}
