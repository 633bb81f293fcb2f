package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ErrHistory means that a backup contradicts the known changes of members.
var ErrHistory = errors.New("the backup contradicts the known changes of members, so retired keys have signed one of the two")

// Authority says whose keys a backup relies on (spec K10).
type Authority struct {
	Trusted message.Epoch // the backup is true unless more than f keys of this epoch or of a later one have signed a lie
	Newest  message.Epoch // the known epoch, or a later one that the backup proves
}

// Outdated reports whether keys of a past epoch could have forged the backup.
func (a Authority) Outdated() bool { return a.Trusted < a.Newest }

// Authority judges a complete backup against a history of the same cluster, which must not come from the backup. It
// fails with ErrHistory if they contradict each other.
//
// The last block vouches for all blocks before it, so a backup that reaches the root of an epoch has its blocks on that
// epoch's authority. Nothing but its own certificate vouches for a snapshot.
func (s *Summary) Authority(known *message.Epochs) (Authority, error) {
	history, err := known.Extend(crypto.Ed25519{}, s.Epochs.Certs()...)
	if err != nil {
		return Authority{}, fmt.Errorf("%w: %w", ErrHistory, err)
	}
	a := Authority{Trusted: history.Of(s.Last.Seq + 1), Newest: history.Epoch()}
	if s.Snapshot != nil && !s.Inherited {
		if at := s.Snapshot.Point; s.snapshotEpoch < history.Of(at.Seq) || replacesEnd(history, at) {
			return a, fmt.Errorf("%w: its snapshot of block %d", ErrHistory, at.Seq)
		}
		a.Trusted = min(a.Trusted, s.snapshotEpoch)
	}
	switch replaces := replacesEnd(history, s.Last); {
	case s.Blocks == 0:
	case s.lastEpoch < history.Of(s.Last.Seq), replaces && s.Decided == s.Last.Seq:
		return a, fmt.Errorf("%w: its block %d", ErrHistory, s.Last.Seq)
	case replaces: // the cluster has abandoned this prepared block
		a.Trusted = min(a.Trusted, s.lastEpoch)
	}
	return a, nil
}

// replacesEnd reports whether an epoch ends at the seq of a point, but with another block.
func replacesEnd(history *message.Epochs, p message.Point) bool {
	end := history.Cert(history.Of(p.Seq))
	return end != nil && end.Stable.Seq == p.Seq && end.Stable.Chain != p.Chain
}

// States returns the certified states that executing a complete backup must reproduce (spec K7). These are the newest
// one, and the ends of epochs, which the member that served the backup cannot leave out. Ends of earlier recovery
// generations are omitted, because they say nothing about the state (spec C6).
func (s *Summary) States() (list []message.CheckpointBody) {
	if !s.newest.State.IsZero() {
		list = append(list, s.newest)
	}
	certs, again := s.Epochs.Certs(), s.stableAgain
	for i := range certs {
		again = max(again, certs[i].Stable.Again())
	}
	for i := range certs {
		end := &certs[i].Stable
		// A snapshot cannot excuse the end of the epoch that certified it, or a forger would claim a later generation.
		excused := s.Snapshot != nil && !s.Inherited && s.snapshotEpoch > end.Epoch && s.Snapshot.Again > end.Again()
		if end.Again() == again && !excused {
			list = append(list, end.CheckpointBody)
		}
	}
	return list
}

// Unconfirmed reports whether a complete backup has no quorum's word for the state in its snapshot. That is so if no
// checkpoint follows the snapshot, because the format has no place for the snapshot's own (spec K1).
func (s *Summary) Unconfirmed() bool {
	if s.Snapshot == nil || s.Inherited {
		return false
	}
	return !slices.ContainsFunc(s.States(), func(c message.CheckpointBody) bool {
		return c != s.claimed && c.Seq >= s.Snapshot.Point.Seq && c.Seq <= s.Last.Seq
	})
}

// UnconfirmedError says why a snapshot is not saved: only f+1 members vouch for its state (spec C7).
type UnconfirmedError struct{ Cert *message.SnapshotCert }

// Error implements error.
func (e UnconfirmedError) Error() string {
	return fmt.Sprintf("the members %v have signed a snapshot of block %d, but no checkpoint certificate confirms its state; "+
		"only if you are sure that one of them is correct, pass --trust-snapshot %s", Signers(e.Cert), e.Cert.Seq, e.Cert.Root.Hex())
}

// Signers returns the members that have signed a snapshot.
func Signers(c *message.SnapshotCert) (ids []message.ReplicaID) {
	for _, v := range c.Votes {
		ids = append(ids, v.Signer)
	}
	return ids
}
