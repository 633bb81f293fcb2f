package boot

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// resume brings the session table to where the durable application stands. It notes the checkpoints above Low on the
// way, because they may not have been signed yet.
func (s *startup) resume() error {
	if err := s.loadTable(); err != nil {
		return s.unresumable(err)
	}
	if stable := s.res.Stable; s.Again > 0 && (stable == nil || stable.Again() < s.Again) {
		s.origin.snapshot = s.plan.Base // an earlier process began this generation, and no quorum has confirmed its state
	}
	blocks := func(visit func(*core.Decided) error) error {
		return s.Store.Decided(message.Point{Seq: s.plan.Table}, &s.res, s.plan.Base, visit)
	}
	// The application may have stored the very block at which the last start was refused (spec C2, X9).
	passed, err := s.Resume(blocks, func(b exec.Batch, results [][]byte) error {
		if b.Point.Seq <= s.plan.Low {
			return nil
		}
		return s.LogResults(b, results)
	})
	// Restore may have removed the metas, in a start that ended before it had saved the snapshot's session table.
	if logstore.IsLost(err) || errors.Is(err, exec.ErrNoMeta) || errors.Is(err, exec.ErrDiscardState) && s.disk.file(s.plan.Base) != nil {
		return s.unresumable(err)
	}
	if err != nil {
		return err
	}
	if err := s.checkResumed(); err != nil {
		return err
	}
	// A replica that has diverged may have executed further blocks before it stopped.
	if i := slices.IndexFunc(passed, func(e core.Executed) bool { return e.Seq == s.plan.Low }); i >= 0 {
		if err := s.checkStable(passed[i]); err != nil {
			return err
		}
	}
	s.res.Passed = slices.DeleteFunc(passed, func(e core.Executed) bool { return e.Seq <= s.plan.Low })
	return nil
}

// checkResumed compares the application's state with the snapshot of the same block, if there is one. An earlier start
// may have restored that snapshot unfaithfully, and a durable application keeps the result (spec R7).
func (s *startup) checkResumed() error {
	f := s.disk.file(s.plan.Base)
	if f == nil || f.Manifest == nil || f.Manifest.Again != s.Again || f.Condition == recovery.Wrong {
		return nil
	}
	got, err := s.Digest()
	if err == nil && got != f.Manifest.State {
		return s.unresumable(fmt.Errorf("its digest is %v, and the snapshot of that block was taken of %v", got, f.Manifest.State))
	}
	return err
}

// unresumable has the replica plan again without the session table from which it tried to resume.
func (s *startup) unresumable(why error) error {
	s.Log.Warn("the application's own state cannot be resumed", "block", s.plan.Base, "err", why)
	s.disk.dropTable(s.plan.Table)
	return errReplan
}

// adopt makes the snapshot that a durable application has restored the point from which it resumes.
func (s *startup) adopt() error {
	seq := s.plan.Base
	if err := s.CheckRestored(); err != nil {
		return err
	}
	return s.saveTable(seq)
}
