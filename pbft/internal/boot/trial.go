package boot

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
)

// loadTrial reads the record of the last provisional snapshot, and discards one that has had its start (spec G9).
func (s *startup) loadTrial() error {
	if s.Files == nil {
		return nil
	}
	if err := s.Files.LoadTrial(); err != nil {
		return err
	}
	t := s.Files.Trial()
	if t.Phase == statesync.Tried {
		s.Log.Warn("discarding a provisional snapshot that was not confirmed", "block", t.Seq, "peer", t.Source)
		return s.Files.SetPhase(statesync.Discarded)
	}
	return nil
}

// beginTrial gives a provisional snapshot its one start. The survey comes first, because it rejects a tried snapshot.
func (s *startup) beginTrial() error {
	t := s.Files.Trial()
	if t.Phase == statesync.Downloaded {
		s.Log.Warn("only a past epoch vouches for the snapshot, so the replica answers nothing until it reaches the current one", "block", t.Seq, "peer", t.Source)
		s.origin.trial = s.Files
		return s.Files.SetPhase(statesync.Tried)
	}
	return nil
}

// checkTrial checks the plan against the trial. If no snapshot replaces a durable application's void state, the replica
// starts as if it had no blocks, and executes none.
func (s *startup) checkTrial() error {
	d, t, restores := s.disk, s.Files.Trial(), s.plan.Source == recovery.Restore
	switch {
	case t.Phase == statesync.Tried && (!restores || s.plan.Base != t.Seq):
		return errors.New("the replica cannot start from it")
	case d.void && !restores && s.plan.Refusal == 0:
		s.Log.Warn("the application's state comes from a discarded snapshot, so the replica waits for another; if no peer has one, see docs/recovery.md#reset-a-replicas-state")
		s.plan = recovery.StartPlan{Missing: recovery.Range{First: 1, Last: d.Stable}, Keep: s.plan.Keep, Remove: s.plan.Remove}
	}
	return nil
}

// noteLoaded takes the outcome of loading the first state.
func (s *startup) noteLoaded(err error) error {
	switch phase := s.Files.Trial().Phase; {
	case phase == statesync.Tried && s.disk.void && errors.Is(err, exec.ErrDiscardState): // the snapshot is not at fault
		return errors.Join(err, s.Files.SetPhase(statesync.Downloaded))
	case phase == statesync.Discarded && err == nil && (!s.disk.void || s.plan.Source == recovery.Restore):
		return s.Files.SetPhase(statesync.NoTrial)
	}
	return err
}

// BlameTrial returns a reason to start again if a provisional snapshot may have caused an error, and otherwise the
// error. A fault that has another cause recurs without the snapshot.
func (o *Origin) BlameTrial(err error) error {
	t, is := o.trial.Trial(), func(kind error) bool { return errors.Is(err, kind) }
	_, forgotten := errors.AsType[*core.ForgottenError](err)
	if err == nil || t.Phase != statesync.Tried || forgotten || life.Graceful(err) ||
		slices.ContainsFunc([]error{ErrStartAgain, logstore.ErrDurability, core.ErrRemoved}, is) {
		return err
	}
	return fmt.Errorf("%w. The provisional snapshot of block %d from replica %d may be forged, so the following needs no action "+
		"unless it recurs with other peers: %s", ErrStartAgain, t.Seq, t.Source, err.Error())
}
