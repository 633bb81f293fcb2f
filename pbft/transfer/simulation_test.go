package transfer_test

import (
	"container/heap"
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

const (
	interval = 128
	second   = clock.Second
)

func members(t require.TestingT, n int) *message.Members {
	list := make([]message.Member, n)
	for i := range list {
		list[i] = message.Member{ID: message.ReplicaID(10 + i), Key: message.PublicKey{byte(i), 1}, Power: 1}
	}
	m, err := message.NewMembers(0, list)
	require.NoError(t, err)
	return m
}

// contents are distinct chunks. Snapshots share them, so that they are created and hashed once.
var contents = sync.OnceValues(func() (data [][]byte, digests []message.Digest) {
	for i := range 48 {
		chunk := make([]byte, snapshot.ChunkBytes)
		chunk[0] = byte(i)
		data, digests = append(data, chunk), append(digests, sha256.Sum256(chunk))
	}
	return data, digests
})

// held is a snapshot that sources have.
type held struct {
	transfer.State
	chunks []int // of contents
}

// newHeld returns a certified snapshot of some chunks.
func newHeld(m *message.Members, seq message.Seq, version uint32, chunks ...int) *held {
	_, digests := contents()
	manifest := &snapshot.Manifest{Point: message.Point{Seq: seq}, Version: version, Size: uint64(len(chunks)) * snapshot.ChunkBytes}
	for _, c := range chunks {
		manifest.Chunks = append(manifest.Chunks, digests[c])
	}
	h := &held{transfer.State{Cert: message.SnapshotCert{Seq: seq, Root: manifest.Root()}, Manifest: manifest}, chunks}
	for i := range int(m.Quorums().Weak()) {
		h.Cert.Votes = append(h.Cert.Votes, message.CertVote{Signer: m.At(i).ID, Seq: seq})
	}
	return h
}

// part returns what a correct source answers.
func (h *held) part(part uint32) []byte {
	if part == 0 {
		return h.Manifest.Append(nil)
	}
	data, _ := contents()
	return data[h.chunks[part-1]]
}

// source is a member as the fetcher sees it.
type source struct {
	id     message.ReplicaID
	server *transfer.Server
	first  message.Seq // its first block; 0 if it sends no HOLDS
	stable message.Seq
	has    []*held // newest first
	up     int     // counts link changes, so that messages in flight on an old link are lost; odd while the link is up
	busy   bool

	delay func() clock.Duration
	// answer returns the data that the source sends in place of the correct data. If ok is false it sends nothing.
	answer func(h *held, part uint32, data []byte) (said []byte, ok bool)
}

type event struct {
	at    clock.Instant
	order int
	do    func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at.Before(e[j].at) || e[i].at == e[j].at && e[i].order < e[j].order
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

// simulation is a fetcher with its disk and its sources, in virtual time.
type simulation struct {
	require.TestingT

	members   *message.Members
	rng       *rand.Rand
	now       clock.Instant
	queue     events
	order     int
	sources   []*source
	certified map[message.Digest]*held

	f       *transfer.Fetcher
	process int // counts starts
	next    message.Seq
	wake    clock.Instant
	crash   float64 // probability that the fetcher crashes after each step

	reading    clock.Duration // time to check the chunks on the disk when a snapshot is opened
	readsUntil clock.Instant

	// The durable state.
	opened *transfer.State
	disk   map[message.Digest]bool

	written   map[message.Digest]int // how often each chunk was written
	asked     int
	opens     []message.Seq
	others    []message.Seq
	byzantine []message.ReplicaID
	drops     int
	done      *transfer.State
	doneAt    clock.Instant
}

// newSimulation returns a simulation of n members, of which the first fetches. The others have all blocks from first
// on.
func newSimulation(t require.TestingT, n int, seed uint64, first message.Seq) *simulation {
	w := &simulation{
		TestingT: t, members: members(t, n), rng: rand.New(rand.NewPCG(seed, 1)), now: clock.At(1), next: 1,
		certified: make(map[message.Digest]*held), disk: make(map[message.Digest]bool), written: make(map[message.Digest]int),
	}
	for i := 1; i < n; i++ {
		s := &source{id: w.members.At(i).ID, first: first, stable: 1 << 40, server: transfer.NewServer(w.members, 0)}
		s.delay = func() clock.Duration { return clock.Duration(w.rng.Int64N(int64(20 * clock.Millisecond))) }
		s.answer = func(_ *held, _ uint32, data []byte) ([]byte, bool) { return data, true }
		w.sources = append(w.sources, s)
	}
	w.start()
	return w
}

func (w *simulation) after(d clock.Duration, do func()) {
	w.order++
	heap.Push(&w.queue, event{w.now.Add(max(d, 1)), w.order, do})
}

// every calls do at intervals of d.
func (w *simulation) every(d clock.Duration, do func()) {
	w.after(d, func() {
		do()
		w.every(d, do)
	})
}

// start starts the fetcher, or starts it again after a crash.
func (w *simulation) start() {
	w.process++
	w.f = transfer.NewFetcher(transfer.FetcherConfig{Members: w.members, Oldest: 1, Newest: 2})
	w.wake = clock.Instant{}
	w.f.Needs(w.next)
	if w.opened != nil {
		w.begin(w.opened)
	}
	for _, s := range w.sources {
		if s.up%2 == 1 {
			w.unlink(s)
			w.after(s.delay(), func() { w.link(s) })
		}
	}
	w.turn()
}

func (w *simulation) link(s *source) {
	if s.up%2 == 0 {
		s.up++
		w.f.Linked(s.id)
		w.tell(s)
	}
}

func (w *simulation) unlink(s *source) {
	if s.up%2 == 1 {
		s.up++
		w.f.Unlinked(s.id)
		s.server.Unlinked(w.members.At(0).ID)
		w.turn()
	}
}

// deliver calls tell after d, unless the link has changed by then.
func (w *simulation) deliver(s *source, d clock.Duration, tell func()) {
	up, process := s.up, w.process
	w.after(d, func() {
		if s.up == up && w.process == process {
			tell()
			w.turn()
		}
	})
}

// tell makes a source send its HOLDS.
func (w *simulation) tell(s *source) {
	h := &message.Holds{First: s.first}
	for _, x := range s.has {
		h.Snapshots = append(h.Snapshots, x.Cert)
	}
	w.deliver(s, s.delay(), func() {
		w.f.Stable(s.id, s.stable)
		if s.first > 0 {
			w.f.Hear(s.id, h)
		}
	})
}

// give adds a certified snapshot to sources, which keep at most two older ones.
func (w *simulation) give(h *held, to ...*source) {
	w.certified[h.Cert.Root] = h
	for _, s := range to {
		s.has = append([]*held{h}, s.has...)
		s.has = s.has[:min(len(s.has), 2)]
		if s.up%2 == 1 {
			w.tell(s)
		}
	}
}

// turn carries out the fetcher's output, and may crash at any step.
func (w *simulation) turn() {
	if w.done != nil || w.now.Before(w.readsUntil) {
		return
	}
	out := w.f.Output(w.now)
	owed, under, aside := w.f.Load()
	require.LessOrEqual(w, owed, 8)
	require.LessOrEqual(w, under, 8*len(w.sources))
	require.LessOrEqual(w, aside, 64)
	w.byzantine = append(w.byzantine, out.Liars...)
	if out.Drop {
		w.drops++
		w.opened, w.disk = nil, make(map[message.Digest]bool)
	}
	for _, c := range out.Write {
		require.Equal(w, c.Digest, message.Digest(sha256.Sum256(c.Data)), "a wrong chunk was written")
		require.Contains(w, w.opened.Manifest.Chunks, c.Digest, "a chunk of another state was written")
		w.disk[c.Digest] = true
		w.written[c.Digest]++
		if w.dies() {
			return
		}
	}
	if out.Open != nil {
		require.Equal(w, out.Open.Cert.Root, out.Open.Manifest.Root())
		w.opened = out.Open
		w.opens = append(w.opens, out.Open.Cert.Seq)
		for d := range w.disk {
			if !slices.Contains(w.opened.Manifest.Chunks, d) {
				delete(w.disk, d)
			}
		}
		if w.dies() {
			return
		}
		if w.reading > 0 {
			w.readsUntil = w.now.Add(w.reading)
			w.after(w.reading, func() { w.begin(w.opened); w.turn() })
			return
		}
		w.begin(w.opened)
	}
	if out.Done != nil {
		w.finish(out.Done)
		return
	}
	if out.Other != nil {
		w.others = append(w.others, out.Other.Cert.Seq)
	}
	for _, a := range out.Ask {
		w.asked++
		w.ask(a)
	}
	if out.Open != nil {
		w.turn()
	} else if !out.Next.IsZero() && (w.wake.IsZero() || !w.wake.After(w.now)) {
		process := w.process
		w.wake = out.Next
		w.after(out.Next.Sub(w.now), func() {
			if w.process == process {
				w.turn()
			}
		})
	}
}

func (w *simulation) dies() bool {
	if w.rng.Float64() >= w.crash {
		return false
	}
	w.start()
	return true
}

func (w *simulation) begin(s *transfer.State) {
	w.f.Begin(s, func(d message.Digest) bool { return w.disk[d] }, w.now)
}

// finish checks what would be installed.
func (w *simulation) finish(s *transfer.State) {
	w.done, w.doneAt = s, w.now
	require.Contains(w, w.certified, s.Manifest.Root(), "what is installed is not certified")
	require.GreaterOrEqual(w, s.Cert.Seq, w.next)
	for _, d := range s.Manifest.Chunks {
		require.True(w, w.disk[d], "a chunk is missing")
	}
}

// ask delivers a request to a source.
func (w *simulation) ask(a transfer.Ask) {
	s := w.sources[w.members.Index(a.To)-1]
	up := s.up
	w.after(s.delay(), func() {
		if s.up == up {
			s.server.Asked(w.members.At(0).ID, &a.FetchState)
			w.serve(s)
		}
	})
}

// serve makes a source answer its queued requests as fast as its rate limit allows.
func (w *simulation) serve(s *source) {
	if s.busy {
		return
	}
	next, at, ok := s.server.Next(w.now)
	if !ok {
		if !at.IsZero() {
			s.busy = true
			w.after(at.Sub(w.now), func() {
				s.busy = false
				w.serve(s)
			})
		}
		return
	}
	m := &message.State{Seq: next.Seq, Root: next.Root, Part: next.Part}
	ok = true
	if i := slices.IndexFunc(s.has, func(h *held) bool { return h.Cert.Root == next.Root }); i >= 0 {
		m.Data, ok = s.answer(s.has[i], next.Part, s.has[i].part(next.Part))
	}
	s.server.Sent(len(m.Data), w.now)
	if ok {
		w.deliver(s, s.delay(), func() { w.f.Take(s.id, m, w.now) })
	}
	w.serve(s)
}

// run advances time until a snapshot is downloaded, or by at most d.
func (w *simulation) run(d clock.Duration) bool {
	end := w.now.Add(d)
	for w.done == nil && len(w.queue) > 0 && !w.queue[0].at.After(end) {
		e := heap.Pop(&w.queue).(event)
		w.now = e.at
		e.do()
	}
	if w.done == nil {
		w.now = end
	}
	return w.done != nil
}

// linkAll brings up all links.
func (w *simulation) linkAll() {
	for _, s := range w.sources {
		w.link(s)
	}
	w.turn()
}

// chunks returns n consecutive indexes into contents, starting at first.
func chunks(first, n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = first + i
	}
	return list
}

func silent(*held, uint32, []byte) ([]byte, bool) { return nil, false }

func lying(_ *held, part uint32, data []byte) ([]byte, bool) {
	bad := slices.Clone(data)
	bad[len(bad)-1]++
	return bad, true
}
