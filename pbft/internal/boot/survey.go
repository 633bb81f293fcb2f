package boot

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// survey describes the disk of a starting replica for package recovery. The first description is cheap: it believes
// what the log says about its own extent, and reads no snapshot to its end. It is corrected as the start learns more.
type survey struct {
	recovery.Disk

	x       *apply.Executor
	log     *core.Restored  // the slots of the log, and the blocks above its stable checkpoint
	files   []recovery.File // the snapshots in files
	tables  []message.Seq   // the blocks after which the log has a session table
	claimed message.Seq     // the first block, according to the log
	void    bool            // a durable application has a state that must not be used (spec G9)
	walked  bool            // Gaps rests on reading the whole chain
}

func newSurvey(x *apply.Executor, log *core.Restored, accept message.Seq) (*survey, error) {
	s := &survey{x: x, log: log, tables: x.Store.Tables(), claimed: x.Store.Claimed()}
	s.Interval, s.Stable, s.Decided = x.Interval, log.State.Low.Seq, logstore.Top(log).Seq
	s.Again, s.LoggedAgain, s.Accept = x.Again, x.Store.Again(), accept
	s.App.Restores = x.App.Restores()
	if err := errors.Join(s.findApplication(), s.findFiles()); err != nil {
		return nil, err
	}
	if x.Store.Damaged() || x.Store.Oldest() > s.claimed {
		return s, s.walk()
	}
	gaps, err := x.Store.Gaps(logstore.Top(log), max(s.Stable, s.claimed-1))
	s.Gaps = gaps
	if s.claimed > 1 {
		s.Gaps = slices.Insert(gaps, 0, recovery.Range{First: 1, Last: s.claimed - 1})
	}
	return s, err
}

// walk finds out which blocks and session tables the log really has.
func (s *survey) walk() (err error) {
	s.walked = true
	for _, seq := range slices.Clone(s.tables) {
		if _, _, err := s.x.Store.Table(seq, s.x.Sessions); err != nil {
			s.dropTable(seq)
		}
	}
	s.Gaps, err = s.x.Store.Gaps(logstore.Top(s.log), 0)
	return err
}

// findApplication finds the state of a durable application, or the snapshots that another one has in the log.
func (s *survey) findApplication() (err error) {
	if !s.x.App.IsDurable() {
		for _, seq := range s.tables {
			s.Snapshots = append(s.Snapshots, s.describeLogged(seq))
		}
		return nil
	}
	if s.App.Applied, err = s.x.Applied(); s.App.Applied > 0 && s.x.Files.Trial().Pending() {
		s.App.Applied, s.void = 0, true
	}
	if s.App.Applied == 0 {
		s.tables = nil // they belong to a state that was discarded
	}
	s.App.Tables = []message.Seq{exec.ResumeTable(s.tables, s.App.Applied)}
	return err
}

// describeLogged describes a snapshot in the log itself, where logs without files and release 0.1 keep them.
func (s *survey) describeLogged(seq message.Seq) recovery.Snapshot {
	found := recovery.Snapshot{Seq: seq, Again: s.LoggedAgain, InLog: true, Condition: recovery.Wrong}
	cert := s.x.Store.Certificate(seq)
	if cert == nil {
		return found
	}
	table, _, tableErr := s.x.Store.Table(seq, s.x.Sessions)
	state, _, err := s.x.Store.Snapshot(seq)
	if tableErr == nil && err == nil {
		found.Condition = recovery.Whole
		found.Confirm(cert, state, table.Digest(), s.Again)
	}
	return found
}

// findFiles finds the snapshots in files, and logs those that cannot be used.
func (s *survey) findFiles() (err error) {
	if s.x.Files == nil {
		return nil
	}
	if s.files, err = s.x.Files.Dir.Survey(s.x.Store.Certificate, s.Again); err != nil {
		return fmt.Errorf("pbft: read the snapshots: %w", err)
	}
	for i := range s.files {
		f := &s.files[i]
		s.Snapshots = append(s.Snapshots, f.Snapshot)
		if f.Condition == recovery.Damaged && !errors.Is(f.Problem, recovery.ErrInterrupted) {
			statesync.LogLost(s.x.Log, f.Seq, f.Problem)
		}
	}
	return nil
}

// file returns the snapshot file of a block, or nil.
func (s *survey) file(seq message.Seq) *recovery.File {
	if i := slices.IndexFunc(s.files, func(f recovery.File) bool { return f.Seq == seq }); i >= 0 {
		return &s.files[i]
	}
	return nil
}

// setCondition corrects the condition of a snapshot.
func (s *survey) setCondition(snapshot recovery.Snapshot, c recovery.Condition) {
	s.Snapshots[slices.Index(s.Snapshots, snapshot)].Condition = c
}

// dropTable notes that the session table after a block is of no use.
func (s *survey) dropTable(seq message.Seq) {
	is := func(t message.Seq) bool { return t == seq }
	s.tables, s.App.Tables = slices.DeleteFunc(s.tables, is), slices.DeleteFunc(s.App.Tables, is)
}

// point returns the chain digest of a decided block, if a certificate, a snapshot or the next block names it.
func (s *survey) point(seq message.Seq) (message.Point, bool) {
	if seq == 0 {
		return message.Root(s.x.Cluster), true
	}
	if root := s.x.Store.Root(); seq == root.Seq {
		return root, true
	}
	if cert := s.x.Store.Certificate(seq); cert != nil {
		return cert.Point(), true
	}
	if f := s.file(seq); f != nil && f.Manifest != nil {
		return f.Manifest.Point, true
	}
	if c := s.log.Commit; c != nil && c.Seq == seq {
		return c.Point(), true
	} else if c != nil && c.Seq > seq {
		if blocks, err := s.x.Store.Tail(message.Point{Seq: seq}, c); err == nil {
			return message.Point{Seq: seq, Chain: blocks[0].Parent}, true
		}
	}
	return message.Point{}, false
}
