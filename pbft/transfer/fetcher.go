package transfer

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

const (
	// requestsMost is how many parts may be requested from one source at a time.
	requestsMost = 8
	// retryAfter is the pause after a state could not be written to disk, because that is full for instance.
	retryAfter = 30 * clock.Second
	// waitForBlocks is how long blocks must have been missing before a state is fetched instead. After a start links
	// come up one after another, and a later one may lead to a member that has them.
	waitForBlocks = 2 * clock.Second
	// blocksTimeout is how long a replica that is behind and executes nothing relies on what members say of their
	// blocks.
	blocksTimeout = 5 * 60 * clock.Second
	// secondSourceAfter is how long a part must have been under way before another source is asked for it as well.
	secondSourceAfter = clock.Second
	// answerTimeoutFirst is the first timeout of a request. It doubles each time that the source does not answer, up to
	// answerTimeoutMost.
	answerTimeoutFirst, answerTimeoutMost = 10 * clock.Second, 5 * 60 * clock.Second
	// stallTime is the time without any part of a state after which another state is tried.
	stallTime = 60 * clock.Second
	// failedMost bounds the list of states that could not be fetched. Correct members hold three states at most.
	failedMost = 64
	// tick is the interval in which requests are checked for timeouts while a state is fetched.
	tick = 250 * clock.Millisecond
)

// FetcherConfig describes who fetches.
type FetcherConfig struct {
	Members *message.Members
	// Oldest and Newest are the versions of the application's rules that this program plays.
	Oldest, Newest uint32
	// Again is the recovery generation. Snapshots of an earlier one are not fetched (spec C6).
	Again uint64
}

// State is a certified state, and its manifest once that has arrived.
type State struct {
	Cert     message.SnapshotCert
	Manifest *snapshot.Manifest
}

// Chunk is a chunk of a state whose digest was checked.
type Chunk struct {
	Digest message.Digest
	Data   []byte // shares memory with the message that it came in
}

// Ask is a request for a part of a state, and the member it goes to.
type Ask struct {
	To message.ReplicaID
	message.FetchState
}

// FetcherOutput is what the caller has to do, in the order of its fields.
type FetcherOutput struct {
	// Drop says that the state is not needed any more, because blocks have brought this replica further. The caller may
	// delete what it has written of it.
	Drop bool
	// Write has chunks that the caller must make durable.
	Write []Chunk
	// Open is a state whose manifest has arrived. The caller must make both durable, may then delete chunks that the
	// manifest does not name, and calls Begin.
	Open *State
	// Done is a state of which all chunks are here.
	Done *State
	// Other is a state of a version that this program does not support. If there is an older state, that is fetched.
	Other *State
	// Outdated is a state of an earlier recovery generation, which is not fetched.
	Outdated *State
	// Liars are members that have sent a wrong part of a state. They are not asked again.
	Liars []message.ReplicaID

	Ask  []Ask
	Next clock.Instant // when to call Output again if nothing happens until then; zero: never
}

// Fetcher decides whether a replica that is behind fetches a state, which one, and from whom it requests which part
// (spec C7).
type Fetcher struct {
	cfg             FetcherConfig
	sources         []source       // by index of the member
	next            message.Seq    // first block above the stable checkpoint
	newestCertified [2]message.Seq // blocks of the two newest certified snapshots that members have reported
	behindSince     clock.Instant  // since when others have had a state above next and no block was executed; zero if they have none
	missingSince    clock.Instant  // since when blocks have not been enough to catch up; zero if they are
	target          *target        // the state that is being fetched, or nil
	notBefore       clock.Instant  // nothing is fetched before, because the disk failed
	failed          []failedState

	out FetcherOutput
}

// failedState is a state that could not be fetched.
type failedState struct {
	root     message.Digest
	unusable bool // it has a version that this program does not support, or is of an earlier generation
	tries    int
}

// NewFetcher returns a Fetcher without links.
func NewFetcher(cfg FetcherConfig) *Fetcher {
	return &Fetcher{cfg: cfg, sources: make([]source, cfg.Members.Len())}
}

// Needs says which block comes after this replica's stable checkpoint. Unless it executes that and later ones, it needs
// them or a state from others.
func (f *Fetcher) Needs(next message.Seq) {
	f.next = next
	if t := f.target; t != nil && !t.done && t.Cert.Seq < next {
		f.target = nil
		f.out.Drop, f.out.Write, f.out.Open = true, nil, nil
	}
}

// Executed says that a block was executed, so that this replica does get on with blocks.
func (f *Fetcher) Executed() { f.behindSince = clock.Instant{} }

// source returns what is known of a member, or nil if there is no such member.
func (f *Fetcher) source(id message.ReplicaID) *source {
	if i := f.cfg.Members.Index(id); i >= 0 {
		return &f.sources[i]
	}
	return nil
}

// Linked says that the link to a member has come up.
func (f *Fetcher) Linked(id message.ReplicaID) {
	if s := f.source(id); s != nil {
		f.dropRequests(s)
		*s = source{linked: true, liar: s.liar, usualTime: s.usualTime}
	}
}

// Unlinked says that the link to a member is gone, with the requests and answers on it.
func (f *Fetcher) Unlinked(id message.ReplicaID) {
	if s := f.source(id); s != nil {
		f.dropRequests(s)
		s.linked = false
	}
}

// Stable says which checkpoint a member reports as stable.
func (f *Fetcher) Stable(id message.ReplicaID, seq message.Seq) {
	if s := f.source(id); s != nil {
		s.stable = seq
	}
}

// Hear takes a member's HOLDS, whose certificates are valid. The newest one counts.
func (f *Fetcher) Hear(id message.ReplicaID, h *message.Holds) {
	s := f.source(id)
	if s == nil || !s.linked {
		return
	}
	s.holds = h
	for i := range h.Snapshots {
		f.noteCertified(h.Snapshots[i].Seq)
	}
}

// noteCertified records that the state after a block is certified.
func (f *Fetcher) noteCertified(seq message.Seq) {
	if n := &f.newestCertified; seq > n[0] {
		n[0], n[1] = seq, n[0]
	} else if seq > n[1] && seq < n[0] {
		n[1] = seq
	}
}

// noteMissing notes since when this replica has been behind, and since when blocks have not been enough to catch up.
func (f *Fetcher) noteMissing(now clock.Instant) {
	if f.newestCertified[0] < f.next {
		f.behindSince, f.missingSince = clock.Instant{}, clock.Instant{}
		return
	}
	if f.behindSince.IsZero() {
		f.behindSince = now
	}
	switch {
	case f.blocksOffered() && now.Sub(f.behindSince) < blocksTimeout:
		f.missingSince = clock.Instant{}
	case f.missingSince.IsZero():
		if f.missingSince = now; f.target != nil {
			f.target.lastArrival = now
		}
	}
}

// blocksOffered reports whether members of weak power say that they can lead this replica to a later checkpoint (spec
// C7). A lower threshold would let faulty members keep it back, by saying so falsely.
func (f *Fetcher) blocksOffered() bool {
	return f.weak(func(s *source) bool { return s.leadsOn(f.next) })
}

// weak reports whether a condition holds for usable sources of weak power, and so for a correct one.
func (f *Fetcher) weak(holds func(*source) bool) bool {
	power, q := uint64(0), f.cfg.Members.Quorums()
	for i := range f.sources {
		if s := &f.sources[i]; s.usable() && holds(s) {
			power += q.Power(i)
		}
	}
	return power >= q.Weak()
}

// Output returns what the caller has to do. It must be called after each input, and at the time that the last output
// names.
func (f *Fetcher) Output(now clock.Instant) (out FetcherOutput) {
	f.noteMissing(now)
	f.expireRequests(now)
	switch {
	case f.target != nil && f.target.done: // all of it is here
	case f.missingSince.IsZero():
		if !f.behindSince.IsZero() {
			f.out.Next = f.behindSince.Add(blocksTimeout)
		}
	case now.Before(f.notBefore):
		f.out.Next = f.notBefore
	default:
		if f.target != nil || now.Sub(f.missingSince) >= waitForBlocks {
			f.choose(now)
		}
		f.sendRequests(now)
		f.out.Next = now.Add(tick)
	}
	out, f.out = f.out, out
	return out
}

// choose picks the state to fetch. It stays with it while a correct member has it for certain: until two newer ones are
// certified, and then as long as members of weak power say that they have it. It leaves it if no part has come for some
// time, or if all have withdrawn it.
func (f *Fetcher) choose(now clock.Instant) {
	t := f.target
	switch {
	case t == nil:
	case now.Sub(t.lastArrival) >= stallTime:
		f.noteFailure(&t.Cert, false)
		t.lastArrival = now
	case f.withdrawn(&t.Cert):
	case t.Cert.Seq >= f.newestCertified[1] || f.offered(&t.Cert):
		return
	}
	if best := f.best(); best != nil && (t == nil || best.Root != t.Cert.Root) {
		f.target = newTarget(*best, now)
	}
}

// withdrawn reports whether no member offers a state any more, although members of weak power have said what they have.
func (f *Fetcher) withdrawn(c *message.SnapshotCert) bool {
	has := func(s source) bool { return !s.liar && s.has(c.Root) }
	return !slices.ContainsFunc(f.sources, has) && f.weak(func(s *source) bool { return s.holds != nil })
}

// offered reports whether members of weak power say that they have a state.
func (f *Fetcher) offered(c *message.SnapshotCert) bool {
	return f.weak(func(s *source) bool { return s.has(c.Root) })
}

// best returns the certificate of the best state above this replica's own that a source has and this program supports.
func (f *Fetcher) best() (best *message.SnapshotCert) {
	for i := range f.sources {
		s := &f.sources[i]
		if !s.usable() || s.holds == nil {
			continue
		}
		for j := range s.holds.Snapshots {
			c := &s.holds.Snapshots[j]
			if a := f.failuresOf(c); c.Seq >= f.next && !a.unusable && (best == nil || f.compare(c, best) < 0) {
				best = c
			}
		}
	}
	return best
}

// compare compares two states. The better one comes first: it has fewer demerits, or else is newer.
func (f *Fetcher) compare(a, b *message.SnapshotCert) int {
	return cmp.Or(cmp.Compare(f.demerits(a), f.demerits(b)), cmp.Compare(b.Seq, a.Seq), slices.Compare(a.Root[:], b.Root[:]))
}

// demerits returns two for each time that a state has failed, and one if members of weak power do not have it: it may
// be liars' alone, who kept their votes from the others.
func (f *Fetcher) demerits(c *message.SnapshotCert) int {
	n := 2 * f.failuresOf(c).tries
	if !f.offered(c) {
		n++
	}
	return n
}

// failuresOf returns how often a state has failed, and why.
func (f *Fetcher) failuresOf(c *message.SnapshotCert) failedState {
	for _, a := range f.failed {
		if a.root == c.Root {
			return a
		}
	}
	return failedState{}
}

// noteFailure notes that a state could not be fetched, or cannot be used.
func (f *Fetcher) noteFailure(c *message.SnapshotCert, unusable bool) {
	for i := range f.failed {
		if a := &f.failed[i]; a.root == c.Root {
			a.tries, a.unusable = a.tries+1, a.unusable || unusable
			return
		}
	}
	f.failed = append(f.failed, failedState{root: c.Root, unusable: unusable, tries: 1})
	f.failed = f.failed[max(0, len(f.failed)-failedMost):]
}
