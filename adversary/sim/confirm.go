package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// This file has the checkpoint certificates that confirm snapshots, and the operator who steps in if there is none (spec
// C7).

// confirmSnapshot gives the machine the checkpoint certificate of a snapshot, if the disk has one that matches.
func (h *host) confirmSnapshot(seq message.Seq) {
	k := h.states.find(seq)
	if k == nil {
		return
	}
	for _, c := range []*message.CheckpointCert{h.disk.indexed().Certificate(seq), k.checkpoint} {
		if c != nil && k.Matches(c) {
			h.states.machine.Confirmed(c)
		}
	}
}

// askOperator restarts a replica with the consent to a snapshot that no certificate confirms, if a correct replica has
// signed it. It reports whether it has done so.
func (h *host) askOperator() bool {
	c := h.states.machine.Unconfirmed(h.now())
	if c == nil || !h.w.oracle.vouched[c.Root] || !h.w.healed() {
		return false
	}
	h.w.Sometimes(snapshotTrusted, true)
	h.states.trusted = c.Root
	h.stopOrderly()
	h.restart(0, false)
	return true
}

// checkConfirmed checks that a quorum has certified the state of a download, however many replicas are faulty.
func (h *host) checkConfirmed(s *transfer.State) {
	if c := s.Checkpoint; !h.faulty && s.Cert.Root != h.states.trusted && (c == nil || !s.Manifest.Matches(c)) {
		h.w.fail("C7", fmt.Sprintf("replica %d downloads a snapshot of block %d that no checkpoint certificate confirms", h.at, s.Cert.Seq))
	}
}
