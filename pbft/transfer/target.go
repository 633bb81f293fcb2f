package transfer

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// target is the state that is being fetched. Its parts are numbered as in messages: part 0 is the manifest, part i+1 is
// chunk i.
type target struct {
	State

	lastArrival clock.Instant // when the last part came, or when the state was chosen
	done        bool

	wanted      []bool         // by part: it is still to come. Until the manifest is here that is the only part.
	wantedCount int            // parts that are still to come
	askedOnce   int            // all parts below this one have been requested before
	askAgain    []uint32       // parts to request again
	pending     []*pendingPart // requested and not here, the oldest first
}

// pendingPart is a part that has been requested.
type pendingPart struct {
	part    uint32
	since   clock.Instant
	askedOf int // sources that may still answer
}

func newTarget(c message.SnapshotCert, now clock.Instant) *target {
	return &target{State: State{Cert: c}, lastArrival: now, wanted: []bool{true}, wantedCount: 1}
}

// lacks reports whether a part is still to come.
func (t *target) lacks(part uint32) bool { return int(part) < len(t.wanted) && t.wanted[part] }

// nextFor returns the part to request from a source next, or nil if there is none. Once all parts have been requested,
// it returns one that has been under way for long. The longer that takes, the more sources are asked.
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

// onDropped notes that a request for a part was given up. The part is requested again if no other source may still
// answer.
func (t *target) onDropped(p *pendingPart) {
	if i := slices.Index(t.pending, p); i >= 0 && p.askedOf == 0 {
		t.pending = slices.Delete(t.pending, i, i+1)
		t.askAgain = append(t.askAgain, p.part)
	}
}

// arrived notes that a part is here.
func (t *target) arrived(part uint32, now clock.Instant) {
	t.wanted[part], t.lastArrival = false, now
	t.wantedCount--
	t.pending = slices.DeleteFunc(t.pending, func(p *pendingPart) bool { return p.part == part })
}

// Take takes a member's answer. It hashes the part, which takes about a millisecond for a chunk.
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
	if !ok {
		s.liar = true
		f.dropRequests(s)
		f.out.Liars = append(f.out.Liars, id)
		if !slices.ContainsFunc(f.sources, func(s source) bool { return !s.liar && s.has(t.Cert.Root) }) {
			f.noteFailure(&t.Cert, false)
			f.target = nil
		}
		return
	}
	s.answered(m.Root, m.Part, now)
	t.arrived(m.Part, now)
	if manifest != nil {
		f.open(manifest)
		return
	}
	f.out.Write = append(f.out.Write, Chunk{t.Manifest.Chunks[m.Part-1], m.Data})
	f.finish()
}

// check reports whether the certificate covers a part. It returns the manifest if the part is that.
func (t *target) check(m *message.State) (*snapshot.Manifest, bool) {
	if m.Part > 0 {
		return nil, t.Manifest.CheckChunk(int(m.Part-1), m.Data) == nil
	}
	manifest, err := snapshot.ParseManifest(m.Data)
	return manifest, err == nil && manifest.Root() == t.Cert.Root
}

// open has the caller open the state of a manifest, if this program supports its version and it is not of an earlier
// generation.
func (f *Fetcher) open(m *snapshot.Manifest) {
	t := f.target
	t.Manifest = m
	if m.Version < f.cfg.Oldest || m.Version > f.cfg.Newest {
		f.noteFailure(&t.Cert, true)
		f.out.Other, f.target = &t.State, nil
		return
	}
	if m.Again < f.cfg.Again {
		f.noteFailure(&t.Cert, true)
		f.out.Outdated, f.target = &t.State, nil
		return
	}
	f.out.Open = &t.State
}

// Begin follows Output.Open. After a restart it makes the Fetcher go on with the state that was opened before. It does
// not request chunks that are here, whether they came with this state or belong to another snapshot. They must stay
// until the state is done or another one is opened.
func (f *Fetcher) Begin(s *State, here func(message.Digest) bool, now clock.Instant) {
	if f.target == nil && s.Cert.Seq >= f.next && s.Manifest.Again >= f.cfg.Again {
		f.noteCertified(s.Cert.Seq)
		f.target = newTarget(s.Cert, now)
	}
	t := f.target
	if t == nil || t.Cert.Root != s.Cert.Root || len(t.wanted) > 1 || t.done {
		return
	}
	t.Manifest, t.lastArrival = s.Manifest, now // what is here may have taken long to read
	t.wanted, t.wantedCount, t.askedOnce, t.askAgain, t.pending = make([]bool, 1+len(s.Manifest.Chunks)), 0, 0, nil, nil
	seen := make(map[message.Digest]bool)
	for i, d := range s.Manifest.Chunks {
		if !seen[d] && !here(d) {
			t.wanted[1+i] = true
			t.wantedCount++
		}
		seen[d] = true
	}
	f.finish()
}

// Unwritten says that a part could not be written to disk, or not be read again. After a pause the state is fetched
// again, without the chunks that are here then.
func (f *Fetcher) Unwritten(now clock.Instant) {
	for i := range f.sources {
		f.dropRequests(&f.sources[i])
	}
	f.target, f.notBefore = nil, now.Add(retryAfter)
}

// finish ends the fetch of a state once all its chunks are here.
func (f *Fetcher) finish() {
	if t := f.target; t.wantedCount == 0 {
		t.done, f.out.Done = true, &t.State
	}
}

// Progress returns the state that is being fetched and the number of chunks that are still to come. It returns nil if
// there is no such state, or if its manifest is not here.
func (f *Fetcher) Progress() (s *State, left int) {
	if f.target == nil || f.target.Manifest == nil {
		return nil, 0
	}
	return &f.target.State, f.target.wantedCount
}
