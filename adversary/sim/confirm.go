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
	if k := h.states.find(seq); k != nil && k.checkpoint != nil {
		h.states.machine.Confirmed(k.checkpoint)
	} else if c := h.disk.indexed().Certificate(seq); c != nil {
		h.storeCheckpoint(c)
	}
}

// storeCheckpoint stores a checkpoint certificate beside the snapshot that it matches, if any, and tells the machine.
func (h *host) storeCheckpoint(c *message.CheckpointCert) {
	if k := h.states.find(c.Seq); k != nil && k.Matches(c) {
		k.checkpoint = c
		h.states.machine.Confirmed(c)
	}
}

// askOperator handles a replica's request for consent to a snapshot that no certificate confirms. Within the fault
// model, only a new recovery generation may lead to one (C7). If a correct replica has signed the snapshot, askOperator
// restarts the replica with the consent, and reports true.
func (h *host) askOperator() bool {
	c := h.states.machine.Unconfirmed(h.now())
	if c == nil || !h.w.healed() {
		return false
	}
	if !h.faulty && !h.w.sc.Beyond && h.fix.again == 0 {
		h.w.fail("C7", fmt.Sprintf("replica %d cannot catch up without its operator's consent to the snapshot of block %d: %s", h.at, c.Seq, h.w.describeProgress()))
		return false
	}
	if !h.w.oracle.vouched[c.Root] {
		return false
	}
	h.w.Sometimes(snapshotTrusted, true)
	h.states.trusted = c.Root
	h.stopOrderly()
	h.restart(0, false, "stops gracefully, and gets its operator's consent to a snapshot")
	return true
}

// checkConfirmed checks that a quorum has certified the state of a download, however many replicas are faulty.
func (h *host) checkConfirmed(s *transfer.State) {
	if c := s.Checkpoint; !h.faulty && s.Cert.Root != h.states.trusted && (c == nil || !s.Manifest.Matches(c)) {
		h.w.fail("C7", fmt.Sprintf("replica %d downloads a snapshot of block %d that no checkpoint certificate confirms", h.at, s.Cert.Seq))
	}
}
