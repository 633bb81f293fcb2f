package transfer

import (
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// A weak quorum certifies the bytes of a snapshot, and a checkpoint certificate confirms the state in them. Without the
// latter, f+1 faulty members could invent a state (spec C7).

const (
	// repeatCheckpoints is the interval at which a missing checkpoint certificate is requested again.
	repeatCheckpoints = 2 * clock.Second

	refusalPauseMin = 60 * clock.Second
	refusalPauseMax = 60 * refusalPauseMin
)

// Needs reports whether a block lies above this replica's stable checkpoint.
func (m *Machine) Needs(seq message.Seq) bool { return seq >= m.fetcher.next }

// Refuse records that the chunks of Output.Done have failed their test. That may be this machine's fault, so the snapshot
// is downloaded again after a pause, which doubles with each refusal.
func (m *Machine) Refuse(now clock.Instant) {
	f := m.fetcher
	if f.target != nil {
		f.refused = append(f.refused[max(0, len(f.refused)+1-unusableMax):], f.target.Cert.Root)
	}
	f.refusalPause = min(max(2*f.refusalPause, refusalPauseMin), refusalPauseMax)
	f.refusedUntil = now.Add(f.refusalPause)
	f.cancel()
}

func (f *Fetcher) refuses(c *message.SnapshotCert, now clock.Instant) bool {
	return now.Before(f.refusedUntil) && slices.Contains(f.refused, c.Root)
}

// checkpointQuestion returns the FETCH that asks for the certificate of a checkpoint. A member that has it only in its
// log answers with one header and that certificate.
func checkpointQuestion(seq message.Seq) *message.Fetch {
	return &message.Fetch{From: message.Point{Seq: seq - 1}, Want: message.Point{Seq: seq}}
}

// askForCheckpoints asks all members for the certificates that offered snapshots lack. One that does not have a snapshot
// may still have its checkpoint in the log. Between two rounds it asks each member that makes an offer, because only
// confirmed offers are chosen, and the first to speak must have no advantage.
func (f *Fetcher) askForCheckpoints(now clock.Instant) {
	due := !now.Before(f.nextQuestions)
	if due {
		f.questions = nil
	}
	offered := make(map[message.Seq]bool)
	var missing []message.Seq
	for _, c := range f.offers(now) {
		offered[c.Seq] = true
		if !f.mayBeConfirmed(c) && !slices.Contains(missing, c.Seq) {
			missing = append(missing, c.Seq)
		}
	}
	f.questions = slices.DeleteFunc(f.questions, func(seq message.Seq) bool { return !offered[seq] || slices.Contains(missing, seq) })
	f.questions = append(f.questions, missing...)

	round := due && len(missing) > 0
	if round {
		f.nextQuestions = now.Add(repeatCheckpoints)
	}
	for i := range f.sources {
		s := &f.sources[i]
		maps.DeleteFunc(s.checkpoints, func(seq message.Seq, _ *message.CheckpointCert) bool { return !offered[seq] })
		if round {
			s.silence++
		}
		if s.usable() && (round || s.unasked) {
			for _, seq := range missing {
				f.asking = append(f.asking, Outgoing{f.cfg.Members.At(i).ID, checkpointQuestion(seq)})
			}
		}
		s.unasked = false
	}
}

// takeCheckpoint handles a valid certificate, or nil. Each source has its own place for it, so that one which retired
// keys have forged displaces no other.
func (f *Fetcher) takeCheckpoint(id message.ReplicaID, c *message.CheckpointCert) {
	s := f.source(id)
	if c == nil || s == nil || !slices.Contains(f.questions, c.Seq) {
		return
	}
	if s.checkpoints == nil {
		s.checkpoints = make(map[message.Seq]*message.CheckpointCert)
	}
	s.checkpoints[c.Seq] = c
}

// mayBeConfirmed reports whether a snapshot needs no further checkpoint certificate, as far as its manifest is known.
func (f *Fetcher) mayBeConfirmed(c *message.SnapshotCert) bool {
	if t := f.target; f.exempt(c) || t != nil && t.Cert.Root == c.Root && t.Checkpoint != nil {
		return true
	}
	var manifest *snapshot.Manifest
	if i := slices.IndexFunc(f.unmatched, func(s State) bool { return s.Cert.Root == c.Root }); i >= 0 {
		manifest = f.unmatched[i].Manifest
	}
	return f.checkpointFor(c.Seq, manifest) != nil
}

// exempt reports whether a snapshot may be downloaded without a checkpoint certificate.
func (f *Fetcher) exempt(c *message.SnapshotCert) bool { return !f.confirms || c.Root == f.consent }

// checkpointFor returns a certificate of a checkpoint, or nil. Unless the manifest is nil, it must match.
func (f *Fetcher) checkpointFor(seq message.Seq, manifest *snapshot.Manifest) *message.CheckpointCert {
	for i := range f.sources {
		if c := f.sources[i].checkpoints[seq]; c != nil && (manifest == nil || manifest.Matches(c)) {
			return c
		}
	}
	return nil
}

// confirm gives the target its checkpoint certificate once the manifest has arrived. If none matches, it ends the
// download and returns false. A certificate of a later recovery generation may still come.
func (f *Fetcher) confirm() bool {
	t := f.target
	t.Checkpoint = f.checkpointFor(t.Cert.Seq, t.Manifest)
	if t.Checkpoint != nil || f.exempt(&t.Cert) {
		return true
	}
	head := *t.Manifest
	head.Chunks = nil
	f.unmatched = append(f.unmatched[max(0, len(f.unmatched)+1-unusableMax):], State{Cert: t.Cert, Manifest: &head})
	f.target = nil
	return false
}

// noteVouched notes whether a quorum offers the target. One of its members is correct unless the faulty ones could
// forge a checkpoint certificate too. That stays true when they pass to newer snapshots during a long download.
func (f *Fetcher) noteVouched() {
	t := f.target
	if t == nil {
		return
	}
	if f.power(func(s *source) bool { return f.vouches(s, &t.Cert) }) >= f.cfg.Members.Quorums().Quorum() {
		t.vouched = true
	}
}
