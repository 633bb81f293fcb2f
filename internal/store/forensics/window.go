package forensics

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A proof has a bounded number of links, so only votes for nearby blocks need to be in memory together. Each window
// begins at a multiple of the step, and overlaps the next one by that number.

const (
	// windowVotes is about how many different votes a window holds.
	windowVotes = 1 << 17
	// excessFactor times as much is the most that one log may add to a window.
	excessFactor = 4
	// segmentWindowsMax bounds how often one segment is read.
	segmentWindowsMax = 64
)

type place struct {
	log     int
	segment uint64
}

// places knows which segments have records of each window.
type places struct {
	step, overlap message.Seq
	members       int
	of            map[message.Seq][]place // by the first block of a window
	reads         map[place]int
}

func newPlaces(door *message.Door) places {
	p := places{overlap: message.Seq(door.Limits().Links), of: make(map[message.Seq][]place), reads: make(map[place]int)}
	for epoch := range door.Epochs().Epoch() + 1 {
		p.members = max(p.members, door.Epochs().Through(epoch).Members().Len())
	}
	p.step = max(p.overlap, message.Seq(windowVotes/(2*p.members)))
	return p
}

// add notes that a segment has a record of a block. It returns false if that segment is in too many windows already.
func (p *places) add(at place, seq message.Seq) bool {
	first := seq - seq%p.step
	if first > 0 && seq-first <= p.overlap && !p.addTo(first-p.step, at) {
		return false
	}
	return p.addTo(first, at)
}

// addTo relies on the segments coming one after another.
func (p *places) addTo(first message.Seq, at place) bool {
	list := p.of[first]
	if len(list) > 0 && list[len(list)-1] == at {
		return true
	}
	if p.reads[at] == segmentWindowsMax {
		return false
	}
	p.of[first] = append(list, at)
	p.reads[at]++
	return true
}

func (p *places) windows() []message.Seq { return slices.Sorted(maps.Keys(p.of)) }

// window has the links, votes and decisions of some consecutive blocks.
type window struct {
	links     map[message.Digest]link // by the chain digest of the block
	votes     map[group][]vote
	seen      map[signedVote]bool
	decisions []decision
}

type link struct{ parent, header message.Digest }

// signedVote identifies a vote. A forged one that shares only the signature with a real one must not take its place.
type signedVote struct {
	group

	at        message.Point
	base      message.Seq
	signature string
}

type decision struct {
	at   message.Point
	cert message.Message
	log  int
}

// examine compares the chains in the window that begins at a block.
func (a *analysis) examine(first message.Seq) error {
	w := &window{links: make(map[message.Digest]link), votes: make(map[group][]vote), seen: make(map[signedVote]bool)}
	length := a.places.step + a.places.overlap
	added, most := make(map[int]int), excessFactor*int(length)*2*(a.places.members+1)
	for _, at := range a.places.of[first] {
		takes := func(seq message.Seq) bool {
			if added[at.log] > most {
				a.oversized[at.log] = true
			}
			return seq >= first && seq-first <= length && added[at.log] <= most
		}
		to := w.loader(at.log, takes, func(n int) { added[at.log] += n })
		if err := a.logs[at.log].Segment(at.segment, func(r *core.Record) { a.split(r, to) }); err != nil {
			return err
		}
	}
	for _, g := range slices.SortedFunc(maps.Keys(w.votes), compareGroups) {
		a.compareVotes(w, w.votes[g])
	}
	if a.fork == nil {
		a.compareDecisions(w)
	}
	return nil
}

// loader returns the parts that add to the window what takes accepts. They call count with the weight of each addition.
func (w *window) loader(log int, takes func(message.Seq) bool, count func(int)) parts {
	return parts{
		link: func(seq message.Seq, parent, header message.Digest) {
			if takes(seq) {
				w.links[parent.Extend(header)] = link{parent, header}
				count(1)
			}
		},
		decision: func(p message.Point, cert message.Message) {
			if takes(p.Seq) {
				w.decisions = append(w.decisions, decision{p, cert, log})
				count(weight(cert))
			}
		},
		vote: func(v vote) {
			if v.at == (message.Point{}) || !takes(v.at.Seq) {
				return
			}
			_, signature := v.signed.Author()
			id := signedVote{group: v.group, at: v.at, signature: string(signature)}
			if m, ok := v.signed.(*message.Prepare); ok {
				id.base = m.Base
			}
			if !w.seen[id] {
				w.seen[id], w.votes[v.group] = true, append(w.votes[v.group], v)
				count(1)
			}
		},
	}
}

// descend returns the digest at seq on the chain of top, and the links from there to top. ok is false if one is missing.
func (w *window) descend(top message.Point, seq message.Seq) (at message.Digest, links []message.Digest, ok bool) {
	for at = top.Chain; top.Seq > seq; top.Seq-- {
		l, known := w.links[at]
		if !known {
			return at, nil, false
		}
		at, links = l.parent, append(links, l.header)
	}
	slices.Reverse(links)
	return at, links, true
}

// conflicts reports whether a point is provably not on the chain of one that is at least as high.
func (w *window) conflicts(low, high message.Point) bool {
	at, _, ok := w.descend(high, low.Seq)
	return ok && at != low.Chain
}

// compareVotes compares the votes of one group. Votes that are sorted by seq lie on one chain if all neighbours do, so
// signatures need to be verified only if two neighbours conflict.
func (a *analysis) compareVotes(w *window, list []vote) {
	slices.SortStableFunc(list, func(x, y vote) int { return cmp.Compare(x.at.Seq, y.at.Seq) })
	if !w.hasConflict(len(list), func(i int) message.Point { return list[i].at }) {
		return
	}
	list = slices.DeleteFunc(list, func(v vote) bool { return !a.valid(v) })
	for i := 1; i < len(list); i++ {
		low, high := list[i-1], list[i]
		e := message.Evidence{Kind: message.EvidencePrepareFork, First: low.signed, Second: high.signed}
		if low.kind == message.KindCommit {
			e.Kind = message.EvidenceCommitFork
		}
		e.Fork, e.Links, _ = w.descend(high.at, low.at.Seq)
		if w.conflicts(low.at, high.at) && e.Unconditional() {
			a.try(e)
		}
	}
}

func (w *window) hasConflict(count int, point func(int) message.Point) bool {
	for i := 1; i < count; i++ {
		if w.conflicts(point(i-1), point(i)) {
			return true
		}
	}
	return false
}

// compareDecisions looks for a fork, in the same way as compareVotes.
func (a *analysis) compareDecisions(w *window) {
	list := w.decisions
	slices.SortStableFunc(list, func(x, y decision) int { return cmp.Compare(x.at.Seq, y.at.Seq) })
	if !w.hasConflict(len(list), func(i int) message.Point { return list[i].at }) {
		return
	}
	var low *decision
	for i := range list {
		high := &list[i]
		if !a.certifies(high.cert) {
			continue
		}
		if low != nil && w.conflicts(low.at, high.at) {
			parted := w.parting(low.at, high.at)
			a.fork = &Fork{Epoch: a.door.Epochs().Of(parted), Points: [2]message.Point{low.at, high.at}, Logs: [2]int{low.log, high.log}, Parted: parted}
			a.fork.view = lowestView(low.cert, high.cert)
			return
		}
		low = high
	}
}

// lowestView returns the lowest view of the commit certificates among two, or 0.
func lowestView(certs ...message.Message) message.View {
	var views []message.View
	for _, cert := range certs {
		if c, ok := cert.(*message.CommitCert); ok {
			views = append(views, c.View)
		}
	}
	if views == nil {
		return 0
	}
	return slices.Min(views)
}

func (a *analysis) certifies(cert message.Message) bool {
	if c, ok := cert.(*message.CommitCert); ok {
		door := a.of(c.Epoch)
		return door != nil && a.door.Epochs().Of(c.Seq) == c.Epoch && door.CommitCert(c) == nil
	}
	return a.door.CheckpointCert(cert.(*message.CheckpointCert)) == nil
}

// parting returns the lowest block at which the links show two conflicting chains to differ.
func (w *window) parting(low, high message.Point) message.Seq {
	other, _, _ := w.descend(high, low.Seq)
	for {
		x, knowsX := w.links[low.Chain]
		y, knowsY := w.links[other]
		if !knowsX || !knowsY || x.parent == y.parent {
			return low.Seq
		}
		low, other = message.Point{Seq: low.Seq - 1, Chain: x.parent}, y.parent
	}
}
