package statesync

import (
	"io"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// carryOutKeeper carries out what a Keeper wants, and reports whether that may cause another output.
func (e *Service) carryOutKeeper(out *transfer.KeeperOutput) bool {
	for i := range out.Sign {
		v := &out.Sign[i]
		if _, err := e.host.Sign(v); err != nil {
			break // the replica stops, and signs the vote after its next start
		}
		e.Update(func(m *transfer.Machine) { m.Signed(v) })
	}
	e.confirm(out.Confirm)
	e.confirmWith(out.Received)
	for i := range out.Differ {
		e.noteDifference(&out.Differ[i])
	}
	for _, cert := range out.Store {
		e.endDifference(cert.Seq)
	}
	e.unsavedCerts, e.obsolete = append(e.unsavedCerts, out.Store...), append(e.obsolete, out.Remove...)
	if e.storeCerts(len(out.Store) > 0) && e.tested.Load() {
		e.removeObsolete()
	}
	return len(out.Sign)+len(out.Store) > 0
}

// storeCerts writes the certificates that are not durable yet, and reports whether all are then. After an error the
// next turn tries again. warn is set if there are new ones, so that the log has one warning for each and not one for
// each try.
func (e *Service) storeCerts(warn bool) bool {
	for len(e.unsavedCerts) > 0 {
		if err := e.files.Dir.WriteCert(e.unsavedCerts[0]); err != nil {
			if warn {
				e.Log.Warn("the certificate of a snapshot cannot be written, so the log is not compacted", "block", e.unsavedCerts[0].Seq, "err", err)
			}
			return false
		}
		e.unsavedCerts, e.certified = e.unsavedCerts[1:], e.unsavedCerts[0].Seq
	}
	return true
}

// removeObsolete removes the snapshots and the part of the log that are not needed any more. The certificates that make
// them superfluous are durable (spec R1, C5).
func (e *Service) removeObsolete() {
	if e.certified != 0 { // snapshots that were set aside are of no use any more
		all, _ := e.files.Dir.List() // after an error the next certificate removes them
		relied := e.snapshots()
		for _, seq := range all {
			if seq < e.certified && !slices.ContainsFunc(relied, func(s transfer.Own) bool { return s.Seq == seq }) {
				e.obsolete = append(e.obsolete, seq)
			}
		}
		e.certified = 0
	}
	if len(e.obsolete) > 0 {
		e.closeServed() // it may be one of them, and would keep its space
	}
	for _, seq := range e.obsolete {
		if err := e.files.Dir.Remove(seq); err != nil {
			e.Log.Warn("an old snapshot cannot be removed", "block", seq, "err", err)
		}
	}
	e.obsolete = nil
	e.mu.Lock()
	first := e.machine.KeepFrom(message.Seq(e.resumeAfter.Load()))
	e.mu.Unlock()
	if first > e.store.First() {
		e.host.Compact(first)
	}
}

// VerifyNewest reads the snapshots from which a restart could begin, the newest first, and reports whether one is
// whole. It is called after Wait.
func (e *Service) VerifyNewest() (bool, error) {
	for _, s := range slices.Backward(e.snapshots()) {
		if s.Seq+1 < e.store.First() {
			break
		}
		err := e.files.Dir.Verify(s.Seq, s.Root, io.Discard)
		if err != nil {
			e.checkLost(s.Seq, s.Root, err)
			continue
		}
		err = e.files.Dir.RepairNote(s.Seq)
		if s.Cert == nil { // without its note a start cannot tell that it is complete
			return true, err
		}
		return true, nil
	}
	return false, nil
}
