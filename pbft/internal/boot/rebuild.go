package boot

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// In a new recovery generation, package state builds its state anew beside the old one. Until the generation is logged,
// the start changes nothing that the old state needs, so the operator can go back (spec C6).

// rebuilding reports whether the application has a new state that does not count yet.
func (s *startup) rebuilding() bool { return s.outdated > 0 && s.Store.Again() < s.Again }

// settleRebuild has the application keep only the state that belongs to the log's generation.
func (s *startup) settleRebuild() error {
	app := s.App.FollowStore()
	if app == nil {
		return nil
	}
	stale := !s.App.OnlyStore && app.HasSealed(s.Store.Again()) // the program was changed after a crash
	if err := app.SettleRebuild(s.Store.Again()); err != nil {
		return fmt.Errorf("%w: %w", life.ErrApplication, err)
	}
	if stale {
		return fmt.Errorf("%w: a rebuilt database has replaced the one that it has opened; restart the program", life.ErrApplication)
	}
	return nil
}

// beginRebuild sets a state of an earlier generation aside, if the application is only a store. Not even Restore can
// be used to reset one that has more.
func (s *startup) beginRebuild() error {
	intact := s.disk.Disk
	intact.App.Restores = false // a store keeps its earlier state even if a snapshot could replace it
	if !s.App.OnlyStore || recovery.Decide(intact).Refusal != recovery.Outdated {
		return nil
	}
	s.outdated = s.disk.App.Applied
	s.Log.Info("rebuilding the state for a new recovery generation", "again", s.Again, "dir", s.App.Store().Directory())
	if err := s.App.Store().BeginRebuild(); err != nil {
		return fmt.Errorf("%w: %w", life.ErrApplication, err)
	}
	s.Store.StageTable(0, nil)
	return s.disk.findApplication()
}

// checkRebuilt makes the new state durable, or returns an error if it cannot replace the old one. The peers may be in
// the same position, and the old states would then be the last copies.
func (s *startup) checkRebuilt() error {
	if !s.rebuilding() {
		return nil
	}
	if reached := s.Point().Seq; reached < min(s.outdated, s.disk.Stable) {
		err := fmt.Errorf("pbft: %w in the new generation, and cannot be rebuilt, because the log lacks block %d and no usable snapshot covers it",
			exec.ErrDiscardState, reached+1)
		return remedy.Mark(err, remedy.Symptom{Kind: remedy.NoSource, Again: s.Again})
	}
	_, err := s.Applied()
	return err
}

// sealRebuild is the last step before the generation is logged. After an earlier failure, the new state is removed.
func (s *startup) sealRebuild() error {
	if s.rebuilding() {
		if err := s.App.Store().SealRebuild(s.Again); err != nil {
			return fmt.Errorf("%w: %w", life.ErrApplication, err)
		}
	}
	return nil
}

// explainRebuild adds the way back to an error that has ended a rebuild.
func (s *startup) explainRebuild(err error) error {
	if !s.rebuilding() || errors.Is(err, ErrStartAgain) {
		return err
	}
	return fmt.Errorf("%w. The old database is unchanged. The next start repeats the rebuild, unless you go back to the earlier program and again = %d",
		err, s.Store.Again())
}

// KeepTables is apply.Executor.KeepTables, but leaves the log alone during a rebuild.
func (s *startup) KeepTables(tables []message.Seq) error {
	if s.rebuilding() {
		s.SetTables(tables)
		return nil
	}
	return s.Executor.KeepTables(tables)
}

// saveTable makes the current session table the one from which a durable application resumes.
func (s *startup) saveTable(seq message.Seq) error {
	s.disk.tables = []message.Seq{seq}
	if s.rebuilding() {
		s.Store.StageTable(seq, s.Table())
		return nil
	}
	return s.Store.SaveTable(seq, s.Table())
}
