package sim

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/adversary/checker"
	"github.com/twothirds-bft/twothirds/adversary/internal/merkle"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks that the independent checker accepts each forged message that the validator accepts (spec D1). That shows
// a missing check even if the forgery does no harm in this run.

// checkForged compares the two verdicts on a message that a behaviour has made. It does so even if the replica is about to
// drop the message unread, because the validator does not depend on the replica's state.
func (o *oracle) checkForged(h *host, p *packet) {
	if o.w.sc.Beyond { // the replicas may have different histories of members
		return
	}
	epoch, err := h.epoch(), h.verify(p).err
	if m, ok := p.msg.(*message.EpochStatus); ok && m.Cert != nil { // only the validator of that epoch checks it
		epoch = m.Cert.Stable.Epoch
		then := h.validator.Epochs().Through(epoch)
		if then == nil {
			return
		}
		_, _, err = h.validator.For(then).Follow(m)
	}
	if err != nil {
		return
	}
	if err := o.recheckParts(p.msg, epoch); err != nil {
		o.w.fail("D1", fmt.Sprintf("replica %d accepts a forged message of replica %d: %s: %v", h.at, p.from, Describe(p.msg), err))
	}
}

// recheckParts independently verifies everything in a message that is signed. The receiver is in the given epoch.
func (o *oracle) recheckParts(m message.Message, epoch message.Epoch) error {
	switch m := m.(type) {
	case *message.Prepare, *message.Commit, *message.Suspect, *message.ViewChange, *message.NewView, *message.Checkpoint,
		*message.PrepareCert, *message.CommitCert, *message.CheckpointCert:
		return o.w.recheck(m)
	case *message.Snapshot:
		return o.recheckSnapshotVote(m)
	case *message.Holds:
		return firstError(m.Snapshots, o.recheckSnapshotCert)
	case *message.Leave:
		return o.recheckLeave(m)
	case *message.Blocks:
		return o.recheckBlocks(m)
	case *message.Body:
		if m.Payload != nil { // otherwise the replica keeps it as evidence
			return o.recheckBlock(&message.BlockData{Header: m.Header, Raw: m.Raw})
		}
	case *message.Piece:
		return recheckPiece(m)
	case *message.Requests:
		return o.epochs[epoch].checker.Batch(message.AppendBatch(nil, m.List))
	case *message.EpochStatus:
		if m.Cert != nil {
			_, err := o.epochs[epoch].checker.Next(message.AppendEpochCerts(nil, *m.Cert))
			return err
		}
	}
	return nil
}

// recheckPiece verifies that the root of a piece covers its data at its index (spec P3).
func recheckPiece(m *message.Piece) error {
	if m.Index>>len(m.Path) != 0 || merkle.RootOf(m) != m.Root {
		return errors.New("its path does not lead to its root")
	}
	return nil
}

func firstError[T any](list []T, check func(*T) error) error {
	for i := range list {
		if err := check(&list[i]); err != nil {
			return err
		}
	}
	return nil
}

func (o *oracle) recheckLeave(m *message.Leave) error {
	err := errors.Join(
		firstError(m.Suspects, func(v *message.Suspect) error { return o.w.recheck(v) }),
		firstError(m.Changes, func(v *message.ViewChange) error { return o.w.recheck(v) }),
	)
	if err == nil && m.Proof != nil {
		return o.w.recheckEvidence(m.Proof)
	}
	return err
}

func (o *oracle) recheckBlocks(m *message.Blocks) error {
	err := firstError(m.Blocks, o.recheckBlock)
	if err == nil && m.Prepare != nil {
		err = o.w.recheck(m.Prepare)
	}
	if err == nil && m.Commit != nil {
		err = o.w.recheck(m.Commit)
	}
	if err == nil && m.Stable != nil {
		err = o.w.recheck(m.Stable)
	}
	return err
}

// recheckBlock verifies a block unless it is only a header.
func (o *oracle) recheckBlock(b *message.BlockData) error {
	if b.Raw == nil {
		return nil
	}
	if !b.Header.Names(b.Raw) {
		return errors.New("the payload does not match its header")
	}
	c, err := o.checkerOf(b.Header.Epoch)
	if err != nil {
		return err
	}
	return c.Batch(b.Raw)
}

// recheckSnapshotVote verifies a vote for a snapshot, which the checker does not know.
func (o *oracle) recheckSnapshotVote(m *message.Snapshot) error {
	if _, err := o.checkerOf(m.Epoch); err != nil {
		return err
	}
	if !o.epochs[m.Epoch].votes(m.Signer) {
		return fmt.Errorf("replica %d is no voter", m.Signer)
	}
	signed := m.AppendSigned(nil, o.w.validator.Cluster())
	if !o.w.verifier.Verifier.Verify(o.w.hosts[m.Signer].signer.Public(), signed, m.Sig) {
		return fmt.Errorf("the signature of replica %d is invalid", m.Signer)
	}
	return nil
}

func (o *oracle) recheckSnapshotCert(c *message.SnapshotCert) error {
	var signers []int
	for _, v := range c.Votes {
		if err := o.recheckSnapshotVote(&message.Snapshot{Epoch: c.Epoch, Seq: c.Seq, Root: c.Root, Signer: v.Signer, Sig: v.Sig}); err != nil {
			return err
		}
		signers = append(signers, int(v.Signer))
	}
	if signers == nil || o.epochs[c.Epoch].powerOf(signers) < o.epochs[c.Epoch].weak() {
		return errors.New("fewer than f+1 voters have signed the snapshot")
	}
	return nil
}

// checkerOf returns the checker of an epoch that has begun.
func (o *oracle) checkerOf(epoch message.Epoch) (*checker.Checker, error) {
	if epoch >= message.Epoch(len(o.epochs)) || o.epochs[epoch].checker == nil {
		return nil, fmt.Errorf("epoch %d has not begun", epoch)
	}
	return o.epochs[epoch].checker, nil
}
