package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks which snapshot a replica downloads (spec C7, G9), and counts the faults that meet a download.
//
// A bad choice does harm only if a faulty source exploits it, and the bounds on recovery must allow such a source a whole
// minute. So the choice itself is compared with what the replica has been told.

// Rare states in which a fault meets the download of a correct replica.
const (
	partLost              = "part of a snapshot lost"
	partRepeated          = "chunk of a snapshot arrived twice"
	partOnNarrowLink      = "part of a snapshot passed a narrow link"
	viewDuringDownload    = "view changed during a download"
	installedInViewChange = "snapshot installed during a view change"
	epochDuringDownload   = "next epoch during a download"
	downloaderRestarted   = "replica restarted during its download"
	sourceRestarted       = "source stopped during a download"
	sourceCompacted       = "source compacted its log during a download"
)

// stuckTime is how long an epoch must be stuck before a replica may try a snapshot of an earlier one (spec G9).
const stuckTime = 40 * clock.Second

// download is what the invariants know of one process's search for a snapshot.
type download struct {
	started clock.Instant           // on the process's clock
	checked clock.Instant           // when its timers were last checked
	sources []peerSource            // by replica
	chosen  bool                    // it has requested a part, or has resumed a download
	trusted map[message.Digest]bool // the roots that its epoch has certified or vouched for

	asked     map[message.Seq]bool // the checkpoints whose certificates it has requested
	received  map[message.Seq]bool // and those whose certificates have come
	confirmed map[message.Seq]bool // of offered snapshots: false while it waits for the certificate, and then true
}

// peerSource is a member's dealings with the process on their present link.
type peerSource struct {
	linked bool
	holds  message.Holds
	stable message.Seq
	serves bool // it was asked for a part
	timers peerTimers
}

// newDownload begins the record of a starting process.
func (h *host) newDownload() download {
	d := download{
		started: h.now(), sources: make([]peerSource, h.w.sc.Replicas),
		trusted: map[message.Digest]bool{}, asked: map[message.Seq]bool{}, received: map[message.Seq]bool{}, confirmed: map[message.Seq]bool{},
	}
	if s := h.states.fetching; s != nil {
		d.chosen = true
		d.onCheckpoint(s.Checkpoint)
		d.trusted[s.Cert.Root] = s.Cert.Epoch == h.epoch()
		h.w.Sometimes(downloaderRestarted, !h.faulty)
	}
	return d
}

// onLinked forgets what a member has said on its last link.
func (d *download) onLinked(id message.ReplicaID) {
	d.sources[id] = peerSource{linked: true}
	d.forgetWithdrawn()
}

// onEpoch is called before the replica passes from some members to those of a later epoch.
func (d *download) onEpoch(old, next *message.Members) {
	clear(d.trusted)
	clear(d.confirmed)
	for i := range d.sources {
		id := message.ReplicaID(i)
		if old.Index(id) < 0 || next.Index(id) < 0 {
			d.sources[i] = peerSource{linked: next.Index(id) >= 0}
		}
	}
}

// onReceived records a member's message.
func (d *download) onReceived(from message.ReplicaID, m message.Message) {
	s := &d.sources[from]
	switch m := m.(type) {
	case *message.Status:
		s.stable = m.Stable
	case *message.Holds:
		if s.linked {
			s.holds = *m
			d.forgetWithdrawn()
		}
	case *message.Blocks:
		d.onCheckpoint(m.Stable)
	case *message.CheckpointCert:
		d.onCheckpoint(m)
	}
}

func (d *download) onCheckpoint(c *message.CheckpointCert) {
	if c == nil {
		return
	}
	d.received[c.Seq] = true
	if _, awaited := d.confirmed[c.Seq]; awaited {
		d.confirmed[c.Seq] = true
	}
}

// forgetWithdrawn forgets the confirmations of snapshots that nobody offers, because a replica need not keep them.
func (d *download) forgetWithdrawn() {
	for seq := range d.confirmed { // order: only deletes
		offered := func(s peerSource) bool {
			return slices.ContainsFunc(s.holds.Snapshots, func(c message.SnapshotCert) bool { return c.Seq == seq })
		}
		if !slices.ContainsFunc(d.sources, offered) {
			delete(d.confirmed, seq)
		}
	}
}

func (s *peerSource) offers(root message.Digest) bool {
	return slices.ContainsFunc(s.holds.Snapshots, func(c message.SnapshotCert) bool { return c.Root == root })
}

// neededOffers yields the offered snapshots that lie above the replica's stable checkpoint.
func (h *host) neededOffers(yield func(*message.SnapshotCert) bool) {
	low := h.core.Marks().Low
	for i := range h.states.download.sources {
		offers := h.states.download.sources[i].holds.Snapshots
		for j := range offers {
			if offers[j].Seq > low && !yield(&offers[j]) {
				return
			}
		}
	}
}

// weakQuorumOfSources reports whether a condition holds for f+1 voters of the replica's epoch.
func (h *host) weakQuorumOfSources(holds func(*peerSource) bool) bool {
	e := h.w.oracle.epochs[h.epoch()]
	return e.powerIf(func(r int) bool { return holds(&h.states.download.sources[r]) }) >= e.weak()
}

// noteTrusted records the snapshots that the replica may begin to download now. They stay trusted until its epoch ends.
func (h *host) noteTrusted() {
	for c := range h.neededOffers {
		vouches := func(s *peerSource) bool { return s.offers(c.Root) && s.stable >= h.validator.Epochs().Root().Seq }
		if c.Epoch == h.epoch() || h.weakQuorumOfSources(vouches) {
			h.states.download.trusted[c.Root] = true
		}
	}
}

// onRequested checks a message that the state transfer of a correct replica sends.
func (o *oracle) onRequested(h *host, to message.ReplicaID, m message.Message) {
	d := &h.states.download
	switch m := m.(type) {
	case *message.Fetch:
		d.asked[m.Want.Seq] = true
		if m.Want.Seq > h.core.Marks().Low && !d.confirmed[m.Want.Seq] {
			d.confirmed[m.Want.Seq] = false
		}
	case *message.FetchState:
		if !d.sources[to].offers(m.Root) {
			return // it asks for a new snapshot (spec C8)
		}
		if !d.received[m.Seq] && m.Root != h.states.trusted {
			o.w.fail("C7", fmt.Sprintf("replica %d requests the snapshot of block %d before it has a certificate of that checkpoint", h.at, m.Seq))
		}
		o.checkTrusted(h, m.Seq, m.Root)
		if !d.chosen {
			o.checkFirstChoice(h, m)
		}
		d.chosen, d.sources[to].serves = true, true
	}
}

// checkTrusted checks that a replica continues a download only on the authority of its newest epoch (G9).
func (o *oracle) checkTrusted(h *host, seq message.Seq, root message.Digest) {
	d := &h.states.download
	_, provisional := h.states.machine.Provisional()
	if d.trusted[root] || provisional && h.now().Sub(d.started) >= stuckTime {
		return
	}
	o.w.fail("G9", fmt.Sprintf("replica %d downloads the snapshot of block %d, which its epoch %d has neither certified nor vouched for", h.at, seq, h.epoch()))
}

// checkFirstChoice checks the snapshot that a process chooses while no source has been charged any time (C7). A single
// source must gain nothing by speaking first, or by offering a snapshot that nobody else has.
func (o *oracle) checkFirstChoice(h *host, q *message.FetchState) {
	d := &h.states.download
	common := func(root message.Digest) bool {
		return h.weakQuorumOfSources(func(s *peerSource) bool { return s.offers(root) })
	}
	for c := range h.neededOffers {
		compacted := h.weakQuorumOfSources(func(s *peerSource) bool { return s.holds.First > c.Seq+1 })
		switch {
		case c.Epoch != h.epoch() || c.Root == h.states.trusted:
		case !d.asked[c.Seq] && !d.received[c.Seq]:
			o.w.fail("C7", fmt.Sprintf("replica %d chooses the snapshot of block %d before it has asked for the checkpoint of that of block %d, which is offered too", h.at, q.Seq, c.Seq))
		case d.confirmed[c.Seq] && !compacted && common(c.Root) && !common(q.Root):
			o.w.fail("C7", fmt.Sprintf("replica %d prefers the snapshot of block %d, which only faulty members may have, to that of block %d, which f+1 offer", h.at, q.Seq, c.Seq))
		}
	}
}

// downloads reports whether a running, correct replica has the manifest of a snapshot, but not all chunks.
func (h *host) downloads() bool { return h.states.fetching != nil && h.core != nil && !h.faulty }

// markSource counts a rare state if this process is a source of a download.
func (h *host) markSource(mark string) {
	served := func(o *host) bool { return o.downloads() && o.states.download.sources[h.id].serves }
	h.w.Sometimes(mark, slices.ContainsFunc(h.w.hosts, served))
}

// markPart counts a rare state if a message is a part of a snapshot for a correct replica.
func (w *World) markPart(mark string, to int, m message.Message) {
	w.Sometimes(mark, m.Kind() == message.KindState && to < len(w.hosts) && !w.hosts[to].faulty)
}

// hasChunk reports whether the running download has stored the chunk in a message.
func (h *host) hasChunk(m *message.State) bool {
	s := h.states.fetching
	if !h.downloads() || s.Cert.Root != m.Root || m.Part == 0 || int(m.Part) > len(s.Manifest.Chunks) {
		return false
	}
	return len(m.Data) > 0 && h.states.chunks[s.Manifest.Chunks[m.Part-1]] != nil
}
