package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// lag is the time that a correct replica has taken to catch up on working links. See liveness.
type lag struct {
	step   pulls // until its next block, or the next answer of a correct peer
	window pulls // until it has advanced by a window

	offered     []message.Digest // the snapshots of correct members when the wait for one began
	downloading clock.Duration   // that wait, without the turns of faulty sources
	turns       clock.Duration   // those turns, over all installations
}

// pulls is the time that a replica has taken to reach a block.
type pulls struct {
	goal    message.Seq
	missing int // how far it was from there
	lasted  clock.Duration
	waited  timeouts
}

// These are the parts of the bounds on catching up.
const (
	// pullTimeouts is the longest wait for lost answers. Each member that does not answer may add one (spec N9).
	pullTimeouts = 4
	// choiceTime is the wait for offers of blocks, and one more round of questions for checkpoints (spec C7).
	choiceTime = 4 * clock.Second
	// secondSourceTime is what a source that withholds the manifest and the last chunks adds to a download (spec C7).
	secondSourceTime = 2500 * clock.Millisecond
	// sourceTurn is the turn of a faulty source, without the second that each part adds (spec C7).
	sourceTurn = 60 * clock.Second
)

// check checks the bound of a running replica.
func (l *lag) check(h *host, passed clock.Duration) {
	missing := int(h.w.executedTop() - h.app.seq)
	switch {
	case missing == 0:
		*l = lag{}
	case h.needsSnapshot():
		l.step, l.window = pulls{}, pulls{}
		l.checkDownload(h, passed)
	default:
		l.step.check(h, passed, 1)
		l.window.check(h, passed, min(missing, 2*h.w.sc.Interval))
	}
}

// check checks the time since the replica reached its last goal. The next one lies so many blocks ahead.
func (p *pulls) check(h *host, passed clock.Duration, blocks int) {
	if h.app.seq >= p.goal {
		*p = pulls{goal: h.app.seq + message.Seq(blocks), missing: blocks}
		return
	}
	w := h.w
	timeout := h.justifiedTimeout()
	p.lasted += passed
	p.waited += inTimeouts(passed, timeout)
	if most := pullTimeouts + timeouts(w.unreliable()) + w.pullBound(p.missing, timeout); p.waited > most {
		w.fail("I13", fmt.Sprintf("replica %d has not caught up to block %d in %v on working links, which is more than %.0f timeouts: %s", h.at, p.goal, p.lasted, most, w.describeProgress()))
	}
}

// pullBound returns how long a replica may take to pull, store and execute some blocks, one at a time. For each of
// them, it may first ask every member that does not answer.
func (w *World) pullBound(blocks int, timeout clock.Duration) timeouts {
	repeat := max(w.liveness.model.floor/8, w.sc.blockTime()) + w.sc.lateness() // spec S3
	each := w.sc.blockTime() + w.sc.ExecMax + clock.Duration(1+w.unreliable())*repeat
	return inTimeouts(clock.Duration(blocks)*each+w.oracle.grace, timeout)
}

// mayQueueFor returns for how long a late message suggests a narrow link, on which further answers are only waiting. To
// pull those again would keep a replica on such a link from ever catching up (spec N9).
func mayQueueFor(m message.Message) clock.Duration {
	const slowestRate = 32 << 10 // bytes per second
	size := 0
	if answer, ok := m.(*message.Blocks); ok {
		for i := range answer.Blocks {
			size += len(answer.Blocks[i].Raw)
		}
	}
	return clock.Duration(size) * clock.Second / slowestRate
}

// unreliable counts the members that are faulty or down.
func (w *World) unreliable() (n int) {
	for _, h := range w.hosts[:w.sc.Replicas] {
		if !h.absent && !h.running() {
			n++
		}
	}
	return n
}

// checkDownload checks how long a replica needs a snapshot while the correct members go on offering the same ones.
func (l *lag) checkDownload(h *host, passed clock.Duration) {
	w := h.w
	if !w.healed() {
		return // see World.reconnect
	}
	offered, transfer, parts := h.downloadable()
	withdrawn := func(root message.Digest) bool { return !slices.Contains(offered, root) }
	if len(l.offered) == 0 || slices.ContainsFunc(l.offered, withdrawn) {
		l.offered, l.downloading = offered, 0
		return
	}
	unreliable := clock.Duration(w.unreliable())
	turn := w.sc.onSlowestClock(sourceTurn + clock.Duration(parts)*clock.Second)
	if l.turns < unreliable*turn && h.mayFollowFaultySource(offered) {
		l.turns += passed
		return
	}
	l.downloading += passed
	if most := w.sc.onSlowestClock(choiceTime+unreliable*secondSourceTime+transfer) + w.oracle.grace; l.downloading > most {
		w.fail("I13", fmt.Sprintf("replica %d has needed a snapshot for %v, although correct members offer one that it could have within %v: %s", h.at, l.downloading+l.turns, most, w.describeProgress()))
	}
}

// downloadable returns the roots of the snapshots that a replica could download from correct members. It also returns
// the longest time that one of them takes from a single source, and the highest number of parts.
func (h *host) downloadable() (roots []message.Digest, transfer clock.Duration, parts int) {
	w := h.w
	sharing := uint64(0) // the replicas that may use a source's rate
	for _, p := range w.hosts {
		if !p.available() || p.needsSnapshot() {
			sharing++
		}
	}
	for _, p := range w.hosts {
		for _, k := range p.states.certified() {
			if p == h || !p.running() || !h.mayDownload(k) {
				continue
			}
			roots = append(roots, k.Root())
			parts = max(parts, 1+len(k.Chunks))
			sending := clock.Duration(sharing * (k.Size + k.partBytes()) * uint64(clock.Second) / p.states.rate)
			transfer = max(transfer, sending+clock.Duration(parts)*w.sc.blockTime())
		}
	}
	return roots, transfer, parts
}

// mayDownload reports whether a certified snapshot is ahead of a replica, and needs neither a trial nor its operator's
// consent (spec C7, G9).
func (h *host) mayDownload(k *stateFile) bool {
	e := h.w.newestEpoch()
	vouches := func(r int) bool { return h.w.hosts[r].running() && h.w.hosts[r].states.offers(k.cert) }
	trusted := k.cert.Epoch == e.number || e.powerIf(vouches) >= e.weak()
	return trusted && k.checkpoint != nil && k.Point.Seq > h.core.Marks().Low
}

// mayFollowFaultySource reports whether a member that is faulty or down has offered the replica a snapshot that no
// correct one serves, and after which correct ones may have the blocks. Only the end of that member's turn tells it
// from a correct source on a slow link.
func (h *host) mayFollowFaultySource(served []message.Digest) bool {
	w := h.w
	e := w.newestEpoch()
	tempts := func(c message.SnapshotCert) bool {
		compacted := e.powerIf(func(r int) bool { return w.hosts[r].hasCompacted(c.Seq + 1) })
		return c.Seq > h.core.Marks().Low && !slices.Contains(served, c.Root) && compacted < e.weak()
	}
	return slices.ContainsFunc(w.hosts, func(p *host) bool {
		return !p.running() && slices.ContainsFunc(h.states.heard[p.id], tempts)
	})
}

// needsSnapshot reports whether a running replica lacks blocks, and a running peer has compacted the first one above
// the replica's stable checkpoint. A download in place of block 1 has the same bounds (spec C7).
func (h *host) needsSnapshot() bool {
	if h.w.sc.Keep == 0 || !h.running() {
		return false
	}
	if h.app.seq == 0 && h.app.Program().Oldest > 0 {
		return true
	}
	next := h.core.Marks().Low + 1
	return slices.ContainsFunc(h.w.hosts, func(p *host) bool { return p.hasCompacted(next) && p.app.seq > h.app.seq })
}

func (h *host) hasCompacted(seq message.Seq) bool { return h.running() && h.states.holds.First > seq }

// quorumAwaitsSnapshot reports whether the running voters are no quorum without those that need a snapshot.
func (w *World) quorumAwaitsSnapshot() bool {
	if !slices.ContainsFunc(w.hosts, (*host).needsSnapshot) {
		return false
	}
	e := w.newestEpoch()
	return e.powerIf(func(r int) bool { return w.hosts[r].running() && !w.hosts[r].needsSnapshot() }) < e.quorum()
}
