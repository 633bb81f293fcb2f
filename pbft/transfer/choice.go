package transfer

import (
	"cmp"
	"iter"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file chooses the snapshot to download, by giving the sources turns (spec C7). The package comment explains why.

const (
	// patienceMin is how long a turn lasts without progress, unless its source has been charged more than that.
	patienceMin = 60 * clock.Second
	// partTime is the time by which a part extends a turn, if only faulty members may have the snapshot.
	partTime = clock.Second
	// stuckAfter is how long a quorum must lack a certificate of the current epoch before older ones are tried. It
	// includes a repeated HOLDS.
	stuckAfter = repeatHolds + 10*clock.Second
)

// turn is the time for which one source's offer decides which snapshot is downloaded.
type turn struct {
	source     message.ReplicaID
	taken      bool // false between two turns, and for a download that an earlier process began
	lastResort bool // the snapshot was obsolete when the turn began
	patience   clock.Duration
	since, end clock.Instant
}

// restart gives a turn its full time again.
func (t *turn) restart(now clock.Instant) {
	t.since, t.end = now, now.Add(max(t.patience, patienceMin))
}

// extendTurn records that a part has arrived. If a correct member is certain to have the snapshot, any progress will
// do.
func (f *Fetcher) extendTurn(now clock.Instant) {
	t := &f.turn
	if full := now.Add(max(t.patience, patienceMin)); f.offered(&f.target.Cert) || full.Before(t.end.Add(partTime)) {
		t.end = full
	} else {
		t.end = t.end.Add(partTime)
	}
}

// endTurn charges the current turn to its source.
func (f *Fetcher) endTurn(now clock.Instant) {
	if s := f.source(f.turn.source); f.turn.taken && s != nil {
		s.spent += now.Sub(f.turn.since)
	}
	f.turn.taken = false
}

// choose begins the next turn if the current one is over. Only time, the turn's own source and a weak quorum can end it.
func (f *Fetcher) choose(now clock.Instant) {
	t := f.target
	if t != nil && t.trusted && now.Before(f.turn.end) && f.stillOffered(&t.Cert) && !f.overtaken(now) {
		return
	}
	f.endTurn(now)
	i, c := f.best(now)
	if c == nil || f.awaitsOffers(c, now) {
		return
	}
	if t == nil || t.Cert.Root != c.Root || t.Cert.Seq != c.Seq {
		f.target = newTarget(*c)
	}
	f.target.Cert, f.target.trusted, f.target.provisional = *c, true, !f.trusts(c)
	f.turn = turn{source: f.cfg.Members.At(i).ID, taken: true, lastResort: f.obsolete(c, now), patience: f.sources[i].spent}
	f.turn.restart(now)
}

// overtaken reports whether the snapshot of the turn has become obsolete within its source's first minute. Later, that
// would throw a long download away, whose source may be the only one that keeps a snapshot for long enough.
func (f *Fetcher) overtaken(now clock.Instant) bool {
	t := &f.turn
	return !t.lastResort && t.patience+now.Sub(t.since) < patienceMin && f.obsolete(&f.target.Cert, now)
}

// stillOffered reports whether the source of the turn has not withdrawn a snapshot. A source that reconnects has not. A
// download without such a source waits until one offers its snapshot, or until f+1 have said what they have.
func (f *Fetcher) stillOffered(c *message.SnapshotCert) bool {
	if f.turn.taken {
		s := f.source(f.turn.source)
		return s != nil && !s.faulty && (s.holds == nil || s.has(c))
	}
	has := func(s source) bool { return s.usable() && s.has(c) }
	return !slices.ContainsFunc(f.sources, has) && !f.weak(func(s *source) bool { return s.holds != nil })
}

// obsolete reports whether f+1 members have compacted the blocks after a snapshot, and offer a later one that this
// replica can download. It would probably need that one in any case.
func (f *Fetcher) obsolete(c *message.SnapshotCert, now clock.Instant) bool {
	replaces := func(o message.SnapshotCert) bool { return o.Seq > c.Seq && f.mayUse(&o, now) && f.mayBeConfirmed(&o) }
	return f.weak(func(s *source) bool {
		return s.holds != nil && s.holds.First > c.Seq+1 && slices.ContainsFunc(s.holds.Snapshots, replaces)
	})
}

// awaitsOffers reports whether a replica that has just installed a snapshot should hear more members before it downloads
// this one. A faulty source could otherwise have the next installed each time before the other links are up.
func (f *Fetcher) awaitsOffers(c *message.SnapshotCert, now clock.Instant) bool {
	return f.installed && !f.informed.lasted(waitForBlocks, now) && !f.offered(c) && now.Sub(f.missingSince) < patienceMin
}

// offered reports whether f+1 members offer a snapshot.
func (f *Fetcher) offered(c *message.SnapshotCert) bool {
	return f.weak(func(s *source) bool { return s.has(c) })
}

// offers yields the snapshots above this replica's stable checkpoint that it could use once they are confirmed, each with
// the index of a source that offers it.
func (f *Fetcher) offers(now clock.Instant) iter.Seq2[int, *message.SnapshotCert] {
	return func(yield func(int, *message.SnapshotCert) bool) {
		for i := range f.sources {
			s := &f.sources[i]
			if !s.usable() || s.holds == nil {
				continue
			}
			for j := range s.holds.Snapshots {
				c := &s.holds.Snapshots[j]
				if !f.mayUse(c, now) {
					continue
				}
				if !yield(i, c) {
					return
				}
			}
		}
	}
}

// mayUse reports whether this replica could use a snapshot once it is confirmed.
func (f *Fetcher) mayUse(c *message.SnapshotCert, now clock.Instant) bool {
	if c.Seq < f.next || slices.Contains(f.unusable, c.Root) || f.refuses(c, now) || f.refuted(c) {
		return false
	}
	return f.trusts(c) || f.mayTry(c, now)
}

// best returns the index of the source that has been charged least, and the best usable snapshot that it offers. The
// certificate is nil if there is none.
//
// An obsolete snapshot costs a turn in advance. It is the last resort if the other sources keep failing, but not for a
// second installation in a row, which would erase their patience again.
func (f *Fetcher) best(now clock.Instant) (from int, best *message.SnapshotCert) {
	var least clock.Duration
	for i, c := range f.offers(now) {
		charge := f.charge(i)
		if f.obsolete(c, now) {
			if f.installed {
				continue
			}
			charge += patienceMin
		}
		if f.mayBeConfirmed(c) && (best == nil || cmp.Or(cmp.Compare(charge, least), f.compare(c, best)) < 0) {
			from, best, least = i, c, charge
		}
	}
	return from, best
}

// charge returns the time that a source has cost, with its turns and with the trials of its provisional snapshots.
func (f *Fetcher) charge(i int) clock.Duration {
	return f.sources[i].spent + f.trials[f.cfg.Members.At(i).ID]
}

// compare orders snapshots, best first: by rank, then by later epoch, then by higher block.
func (f *Fetcher) compare(a, b *message.SnapshotCert) int {
	return cmp.Or(cmp.Compare(f.rank(a), f.rank(b)), cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(b.Seq, a.Seq), slices.Compare(a.Root[:], b.Root[:]))
}

// rank puts the snapshot that is partly downloaded first, and then those that a correct member is certain to have.
func (f *Fetcher) rank(c *message.SnapshotCert) int {
	switch {
	case f.target != nil && f.target.Cert.Root == c.Root:
		return 0
	case f.offered(c):
		return 1
	}
	return 2
}

// trusts reports whether a snapshot may be relied on. Anybody may hold the keys of past epochs, so the current voters
// must vouch for it, with their signatures or on their own links (spec G9).
func (f *Fetcher) trusts(c *message.SnapshotCert) bool {
	return c.Epoch == f.cfg.Members.Epoch() || f.weak(func(s *source) bool { return f.vouches(s, c) })
}

// vouches reports whether a source offers a snapshot and has reached the root, where a voter that was misled stops.
func (f *Fetcher) vouches(s *source, c *message.SnapshotCert) bool {
	return s.has(c) && s.stable >= f.root
}

// mayTry reports whether a snapshot may be downloaded provisionally, to be checked at the root. None may during a
// trial, or a faulty source could end each trial of a true snapshot with a later forged one (spec G9).
func (f *Fetcher) mayTry(c *message.SnapshotCert, now clock.Instant) bool {
	return !f.onTrial && c.Seq < f.root && f.stuck.lasted(stuckAfter, now)
}

// refuted reports whether a past epoch has certified a block above the root. Such a certificate is forged, but was
// valid for a replica that did not know where that epoch ends (spec G9).
func (f *Fetcher) refuted(c *message.SnapshotCert) bool {
	return c.Epoch < f.cfg.Members.Epoch() && c.Seq > f.root
}

// noteStuck notes since when this replica has lacked blocks while a quorum of voters, which may include itself, has had
// no certificate of the current epoch. Too few voters may have a common snapshot, and they may need this replica's vote
// to decide the blocks for a new one.
func (f *Fetcher) noteStuck(now clock.Instant) {
	without := func(s *source) bool { return s.heard && newestOf(s.holds, f.cfg.Members.Epoch()) == nil }
	f.stuck.note(!f.missingSince.IsZero() && f.quorumWithSelf(without), now)
}

// onEpoch suspends the download until the members of a new epoch vouch for its snapshot.
func (f *Fetcher) onEpoch() {
	f.stuck, f.newestCertified = condition{}, min(f.newestCertified, f.root)
	if t := f.target; t != nil && !t.done {
		t.trusted, t.vouched = false, false
		if f.refuted(&t.Cert) {
			f.cancel()
		}
	}
}

// noteUnusable ends the download of a snapshot that this replica cannot start from.
func (f *Fetcher) noteUnusable() {
	f.unusable = append(f.unusable[max(0, len(f.unusable)+1-unusableMax):], f.target.Cert.Root)
	f.target = nil
}
