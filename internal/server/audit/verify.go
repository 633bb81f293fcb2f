package audit

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Verify does all that Read does. It also checks the last value of each slot and the snapshots, and computes the
// recovery plan. After an error, the Report holds the findings up to that point.
func (a *Auditor) Verify(ctx context.Context) error {
	snapshots, err := a.readAll(ctx)
	if err != nil {
		return err
	}
	s := a.planStart(snapshots)
	a.Snapshots = len(s.disk.Snapshots)
	if a.Removed() {
		a.Plan = fmt.Sprintf("Replica %d has been removed from the cluster, and never starts again. Destroy its key.", a.Owner.Replica)
		return nil
	}
	a.checkStart(s)
	a.Plan = s.describe(a.Owner != nil && !a.Owner.Learner && !a.Observer())
	return nil
}

// readAll checks the log and the files beside it, and describes the snapshots.
func (a *Auditor) readAll(ctx context.Context) ([]recovery.Snapshot, error) {
	if err := a.Read(ctx); err != nil {
		return nil, err
	}
	a.checkEpochs()
	a.checkSlots()
	return a.checkSnapshots(ctx)
}

// checkSlots checks that the log belongs to the configured replica, and that the last value of each slot is valid.
func (a *Auditor) checkSlots() {
	if a.Owner == nil {
		if a.Last > 0 {
			a.note(Refused, "the log has no owner record, so a replica does not start on it")
		}
		return
	}
	if a.log.Genesis != nil && !a.Genesis {
		id, _, _ := a.log.Genesis.Cluster()
		a.note(Refused, "the log belongs to cluster %v, but the genesis describes cluster %v; check the paths of the log and the genesis", a.Owner.Cluster.Hex(), id.Hex())
	}
	if self := a.log.Self; self != nil && *self != a.Owner.Replica {
		a.note(Refused, "the log belongs to replica %d, but %s configures replica %d; each replica needs its own log", a.Owner.Replica, a.log.Node, *self)
	}
	for _, slot := range slices.Sorted(maps.Keys(a.newest)) {
		l := a.newest[slot]
		if l.Name == "" {
			a.note(Refused, "the newest state in slot %d cannot be decoded", slot)
		}
		if err := a.checkSignatures(&l.Record); err != nil {
			a.note(Faulty, "the newest %s is not valid: %v", l.Name, err)
		}
		if e := l.Record.Forked; e != nil && e.Epoch >= a.Epoch() {
			a.note(Refused, "the replica has stopped permanently: %v", e)
		}
		if e := l.Record.Forgotten; e != nil {
			a.note(Refused, "the replica has stopped permanently: %v", e)
		}
	}
	a.checkView()
}

func (a *Auditor) checkSignatures(r *core.Record) (err error) {
	switch {
	case a.validator == nil:
	case r.Evidence != nil:
		_, err = a.validator.Evidence(r.Evidence)
	case r.Message != nil:
		err = a.checkMessage(r.Message)
	}
	return err
}

// checkView compares the hard state with the newest NEW-VIEW. Its low watermark is not compared with the stable
// checkpoint, because a state transfer raises the one without the other.
func (a *Auditor) checkView() {
	if a.State == nil {
		return
	}
	entered := message.View(0)
	if r := a.newestOf(core.RecordNewView); r != nil && epochOf(r.Message) >= a.State.Epoch { // each epoch begins in view 0
		entered = r.Message.(*message.NewView).View
	}
	if s := a.State; s.View > entered {
		a.note(Faulty, "the hard state is in view %d, and the newest NEW-VIEW is that of view %d", s.View, entered)
	}
}
