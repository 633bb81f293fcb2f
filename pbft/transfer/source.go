package transfer

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// source is a member that may have a snapshot to download.
type source struct {
	linked bool
	faulty bool           // it has sent an invalid part of a snapshot
	heard  bool           // it has reported its stable checkpoint on this link
	stable message.Seq    // that checkpoint
	holds  *message.Holds // its newest HOLDS on this link, nil if none has come
	spent  clock.Duration // the time that its turns have taken since this replica fell behind

	checkpoints map[message.Seq]*message.CheckpointCert // that it has sent for offered snapshots
	unasked     bool                                    // it was asked for none since its last HOLDS
	silence     int                                     // rounds of questions for those since its last message

	requests  []partRequest  // outstanding; at most requestsMax
	misses    int            // consecutive requests that timed out
	latency   clock.Duration // moving average of its answer times on this link, since this replica fell behind
	notBefore clock.Instant  // it is not asked earlier, because it lacked a part that it had offered
}

// partRequest is a request that a source has not answered.
type partRequest struct {
	root  message.Digest
	part  *pendingPart
	since clock.Instant
}

func (s *source) usable() bool { return s.linked && !s.faulty }

// offersBlocks reports whether a source claims to have all blocks from first up to a stable checkpoint at or above
// last. A replica sends no HOLDS while it has all blocks and no snapshots.
func (s *source) offersBlocks(first, last message.Seq) bool {
	return last <= s.stable && (s.holds == nil || s.holds.First <= first)
}

func (s *source) hasSnapshot() bool { return s.holds != nil && len(s.holds.Snapshots) > 0 }

// has reports whether a source offers a snapshot, with whichever certificate.
func (s *source) has(c *message.SnapshotCert) bool {
	same := func(o message.SnapshotCert) bool { return o.Seq == c.Seq && o.Root == c.Root }
	return s.holds != nil && slices.ContainsFunc(s.holds.Snapshots, same)
}

func (s *source) askedFor(p *pendingPart) bool {
	return slices.ContainsFunc(s.requests, func(d partRequest) bool { return d.part == p })
}

// secondSourceAfter is how long a part must have been requested from others before this source is asked for it, too. It
// depends on this source's own answer times, so that slow sources do not delay the request to a fast one.
func (s *source) secondSourceAfter() clock.Duration { return max(secondSourceAfter, 2*s.latency) }

// answerTimeout is the timeout of a request to this source.
func (s *source) answerTimeout() clock.Duration {
	return min(max(answerTimeoutFirst, 4*s.latency)<<min(s.misses, 10), answerTimeoutMax)
}

// answered ends a request, if there is one for that part.
func (s *source) answered(root message.Digest, part uint32, now clock.Instant) {
	i := slices.IndexFunc(s.requests, func(d partRequest) bool { return d.root == root && d.part.part == part })
	if i < 0 {
		return
	}
	s.latency = (3*s.latency + now.Sub(s.requests[i].since)) / 4
	s.misses = 0
	s.requests[i].part.askedOf--
	s.requests = slices.Delete(s.requests, i, i+1)
}

// dropRequests cancels all requests to a source.
func (f *Fetcher) dropRequests(s *source) {
	f.dropRequestsIf(s, func(partRequest) bool { return true })
}

// dropRequestsIf cancels the matching requests to a source, and reports whether there were any. A part that has no
// other outstanding request is requested again.
func (f *Fetcher) dropRequestsIf(s *source, ends func(partRequest) bool) bool {
	before := len(s.requests)
	s.requests = slices.DeleteFunc(s.requests, func(d partRequest) bool {
		if !ends(d) {
			return false
		}
		d.part.askedOf--
		if f.target != nil && f.target.Cert.Root == d.root {
			f.target.onDropped(d.part)
		}
		return true
	})
	return len(s.requests) < before
}

// expireRequests cancels the requests that have timed out. A late answer is still accepted.
func (f *Fetcher) expireRequests(now clock.Instant) {
	for i := range f.sources {
		s := &f.sources[i]
		if f.dropRequestsIf(s, func(d partRequest) bool { return now.Sub(d.since) >= s.answerTimeout() }) {
			s.misses++
		}
	}
}

// sendRequests fills each source's quota of requests. It assigns parts round-robin, starting with the sources that have
// the fewest recent timeouts.
func (f *Fetcher) sendRequests(now clock.Instant) {
	t := f.target
	if t == nil || !t.trusted {
		return
	}
	var order []int
	for i := range f.sources {
		if s := &f.sources[i]; s.usable() && s.has(&t.Cert) && !now.Before(s.notBefore) {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(f.sources[a].misses, f.sources[b].misses) })
	for range requestsMax {
		for _, i := range order {
			s := &f.sources[i]
			if len(s.requests) == requestsMax {
				continue
			}
			if p := t.nextFor(s, now); p != nil {
				p.askedOf++
				s.requests = append(s.requests, partRequest{t.Cert.Root, p, now})
				f.out.Ask = append(f.out.Ask, Ask{f.cfg.Members.At(i).ID, message.FetchState{Seq: t.Cert.Seq, Root: t.Cert.Root, Part: p.part}})
			}
		}
	}
}
