package transfer

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// target is the snapshot that is being downloaded. Its parts are numbered as in messages: part 0 is the manifest, and
// part i+1 is chunk i.
type target struct {
	State

	trusted     bool // it may be downloaded in the current epoch
	provisional bool // that epoch does not vouch for it, see Fetcher.mayTry
	vouched     bool // a quorum has offered it, see Fetcher.noteVouched
	begun       bool // the chunks that are here have been ticked off
	done        bool
	opened      clock.Instant // when the manifest arrived

	wanted      []bool         // by part: it is missing. Only part 0 is listed until the manifest has arrived.
	wantedCount int            // number of missing parts
	askedOnce   int            // all parts below this one have been requested before
	askAgain    []uint32       // parts to request again
	pending     []*pendingPart // requested and still missing, oldest first
}

// pendingPart is a part that has been requested.
type pendingPart struct {
	part    uint32
	since   clock.Instant
	askedOf int // sources that may still answer
}

func newTarget(c message.SnapshotCert) *target {
	return &target{Cert: c, wanted: []bool{true}, wantedCount: 1}
}

// lacks reports whether a part is missing.
func (t *target) lacks(part uint32) bool { return int(part) < len(t.wanted) && t.wanted[part] }

// nextFor returns the next part to request from a source, or nil if there is none. Once all parts have been requested,
// it returns one that has been outstanding for long. The longer a part is outstanding, the more sources are asked for
// it.
func (t *target) nextFor(s *source, now clock.Instant) *pendingPart {
	for len(t.askAgain) > 0 {
		part := t.askAgain[0]
		t.askAgain = t.askAgain[1:]
		if t.wanted[part] {
			return t.addPending(part, now)
		}
	}
	for t.askedOnce < len(t.wanted) {
		t.askedOnce++
		if t.wanted[t.askedOnce-1] {
			return t.addPending(uint32(t.askedOnce-1), now)
		}
	}
	for _, p := range t.pending {
		if times := min(now.Sub(p.since)/s.secondSourceAfter(), 10); p.askedOf < 1<<times && !s.askedFor(p) {
			return p
		}
	}
	return nil
}

func (t *target) addPending(part uint32, now clock.Instant) *pendingPart {
	p := &pendingPart{part: part, since: now}
	t.pending = append(t.pending, p)
	return p
}

// onDropped notes that a request for a part was canceled. The part is requested again if no other source may still
// answer.
func (t *target) onDropped(p *pendingPart) {
	if i := slices.Index(t.pending, p); i >= 0 && p.askedOf == 0 {
		t.pending = slices.Delete(t.pending, i, i+1)
		t.askAgain = append(t.askAgain, p.part)
	}
}

// arrived records that a part has arrived.
func (t *target) arrived(part uint32) {
	t.wanted[part] = false
	t.wantedCount--
	t.pending = slices.DeleteFunc(t.pending, func(p *pendingPart) bool { return p.part == part })
}

// Take handles a member's answer. It hashes the part, which takes about a millisecond for a chunk.
func (f *Fetcher) Take(id message.ReplicaID, m *message.State, now clock.Instant) {
	s, t := f.source(id), f.target
	if s == nil || !s.usable() {
		return
	}
	if len(m.Data) == 0 {
		// It does not have the part: the snapshot is damaged or removed, as its next HOLDS will say.
		if f.dropRequestsIf(s, func(d partRequest) bool { return d.root == m.Root && d.part.part == m.Part }) {
			s.notBefore = now.Add(secondSourceAfter)
		}
		return
	}
	if t == nil || t.Cert.Root != m.Root || !t.lacks(m.Part) {
		s.answered(m.Root, m.Part, now)
		return
	}
	manifest, ok := t.check(m)
	// Past keys can certify a root for another block. A member without that offer may answer an earlier turn.
	otherBlock := manifest != nil && manifest.Point.Seq != t.Cert.Seq
	if !ok || otherBlock && s.has(&t.Cert) {
		s.faulty = true
		f.dropRequests(s)
		f.out.Liars = append(f.out.Liars, id)
		return
	}
	s.answered(m.Root, m.Part, now)
	if otherBlock {
		return
	}
	t.arrived(m.Part)
	f.extendTurn(now)
	if manifest != nil {
		t.opened = now
		f.open(manifest)
		return
	}
	f.out.Write = append(f.out.Write, Chunk{t.Manifest.Chunks[m.Part-1], m.Data})
}

// check verifies a part against the certificate. If the part is the manifest, check also returns it.
func (t *target) check(m *message.State) (*snapshot.Manifest, bool) {
	if m.Part > 0 {
		return nil, t.Manifest.CheckChunk(int(m.Part-1), m.Data) == nil
	}
	manifest, err := snapshot.ParseManifest(m.Data)
	return manifest, err == nil && manifest.Root() == t.Cert.Root
}

// open passes a manifest to the caller, unless its version is unsupported, its recovery generation is outdated, or no
// checkpoint certificate matches it.
func (f *Fetcher) open(m *snapshot.Manifest) {
	t := f.target
	t.Manifest = m
	if m.Version < f.cfg.Oldest || m.Version > f.cfg.Newest {
		f.out.Other = &t.State
		f.noteUnusable()
		return
	}
	if m.Again < f.cfg.Again {
		f.out.Outdated = &t.State
		f.noteUnusable()
		return
	}
	if f.confirm() {
		f.out.Open = &t.State
	}
}

// Begin starts to download the chunks of Output.Open, or resumes a download after a restart. It skips the chunks for
// which here returns true, even if they were written for another snapshot. The caller must keep those until the
// download is done or another snapshot is opened.
func (f *Fetcher) Begin(s *State, here func(message.Digest) bool, now clock.Instant) {
	confirmed := s.Checkpoint != nil || f.exempt(&s.Cert)
	if f.target == nil && confirmed && s.Cert.Seq >= f.next && s.Manifest.Again >= f.cfg.Again && !f.refuted(&s.Cert) {
		f.newestCertified, f.target = max(f.newestCertified, s.Cert.Seq), newTarget(s.Cert)
		f.target.trusted, f.target.Checkpoint = f.trusts(&s.Cert), s.Checkpoint
		f.turn.end = now.Add(patienceMin)
	}
	// The Output that opened s may have passed to another snapshot, or to the same root for another block (spec G9).
	t := f.target
	if t == nil || t.Cert.Root != s.Cert.Root || t.Cert.Seq != s.Cert.Seq || t.begun {
		return
	}
	t.begun, t.Manifest = true, s.Manifest
	f.turn.end = f.turn.end.Add(now.Sub(cmp.Or(t.opened, now))) // checking the local chunks may have taken long
	t.wanted, t.wantedCount, t.askedOnce, t.askAgain, t.pending = make([]bool, 1+len(s.Manifest.Chunks)), 0, 0, nil, nil
	seen := make(map[message.Digest]bool)
	for i, d := range s.Manifest.Chunks {
		if !seen[d] && !here(d) {
			t.wanted[1+i] = true
			t.wantedCount++
		}
		seen[d] = true
	}
}

// Unwritten records that a part could not be written to disk or read back. After a delay the download restarts, and
// skips the chunks that are on the disk then.
func (f *Fetcher) Unwritten(now clock.Instant) {
	for i := range f.sources {
		f.dropRequests(&f.sources[i])
	}
	f.turn.taken = false // the source is not to blame
	f.target, f.notBefore = nil, now.Add(retryAfter)
}

// finish completes the download if no chunk is missing.
func (f *Fetcher) finish() {
	if t := f.target; t != nil && t.trusted && t.begun && !t.done && t.wantedCount == 0 {
		t.done = true
		f.out.Done, f.out.Vouched = &t.State, t.vouched
	}
}

// Progress returns the snapshot that is being downloaded and the number of missing chunks. It returns nil if there is
// no download or its manifest has not arrived.
func (f *Fetcher) Progress() (s *State, left int) {
	if f.target == nil || f.target.Manifest == nil {
		return nil, 0
	}
	return &f.target.State, f.target.wantedCount
}
