package boot

import (
	"cmp"
	"errors"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// replay executes the decided blocks that the application's state lacks, so that a changed result stops the replica
// before it connects (spec X7, X9).
func (s *startup) replay() error {
	low := s.plan.Low
	end := s.disk.ReplayEnd(&s.plan)
	if s.Files.Trial().Pending() { // the results of a provisional state are neither compared nor logged (spec G9)
		end = low
	}
	if s.Point().Seq < end {
		s.Log.Info("replaying the log", "after", s.Point().Seq, "to", end)
	}
	onResults := func(b exec.Batch, results [][]byte) error {
		if b.Point.Seq <= low {
			return s.results.compare(b, results)
		}
		return s.LogResults(b, results)
	}
	err := s.Store.Decided(message.Point{Seq: s.Point().Seq}, &s.res, end, func(b *core.Decided) error {
		seq := b.Point.Seq
		e, err := s.Replay(b, onResults)
		if err == nil && seq == low {
			err = s.checkStable(e)
		}
		if seq > low && seq%s.Interval == 0 {
			s.res.Passed = append(s.res.Passed, e)
		}
		return err
	})
	if err != nil && !logstore.IsLost(err) && !errors.Is(err, logstore.ErrTruncated) {
		return err
	}
	if err := s.checkRebuilt(); err != nil {
		return err
	}
	if s.Point().Seq < s.res.State.Low.Seq {
		if err := s.startBelow(err); err != nil {
			return err
		}
	}
	if err := s.results.finish(s.plan.Base); err != nil {
		return err
	}
	if err := s.sealRebuild(); err != nil {
		return err
	}
	return s.Store.SetProgram(cmp.Or(s.opts.Program, "unknown"), s.Again) // without a name, the results would be void
}

// checkStable compares the digests after a block with its stable checkpoint, if it has one (spec C2).
func (s *startup) checkStable(e core.Executed) error {
	return s.results.explain(exec.Diverged(e, s.Store.Certificate(e.Seq), s.Again))
}

// startBelow has the replica start below its stable checkpoint, after the last block that the log could give it. It
// fetches the missing blocks or downloads a snapshot (spec R7). unexpected is nil if the plan has foreseen that.
func (s *startup) startBelow(unexpected error) error {
	at := s.Point()
	if at.Chain.IsZero() {
		return unexpected
	}
	if unexpected != nil {
		s.Store.Refetch(s.disk.Stable + 1)
	}
	s.Log.Warn("the log lacks blocks, so the replica will fetch them or download a snapshot from its peers", "after", at.Seq, "stable", s.disk.Stable)
	for _, unused := range s.disk.Snapshots {
		if s.disk.NeedsAccepting(&unused) && unused.Seq > at.Seq {
			s.Log.Error("skipping a snapshot that does not restore, or that is uncertified and predates the recovery generation (again); "+
				"if no replica has the state, fix the application or set accept_snapshot and again on all replicas",
				"accept_snapshot", unused.Seq, "again", s.Again+1)
		}
	}
	s.res.StartAt(at, s.Store.Certificate(at.Seq))
	return nil
}
