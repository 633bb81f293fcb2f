package boot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/replay"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// A cluster that was founded on a backup does not begin with the empty state, but with the state that the backup leads
// to (spec K7, K8).

// findBackup notes in the survey whether the disk has the backup on which the cluster was founded.
func (s *startup) findBackup() error {
	root := s.Store.Root().Seq
	if root == 0 {
		return nil
	}
	if s.Files == nil {
		return fmt.Errorf("%w: a cluster that was founded on a backup needs a Log that implements storage.Files", life.ErrConfig)
	}
	f, err := recovery.OpenOrigin(s.Files.Dir, s.opts.Genesis.Origin)
	if err != nil {
		return s.loseBackup(err)
	}
	s.disk.Backup = root
	return f.Close()
}

// loseBackup takes an error of reading the backup. It returns nil if the start can be planned without the backup.
func (s *startup) loseBackup(err error) error {
	if !recovery.IsDamage(err) {
		return err
	}
	s.disk.Backup, s.noBackup = 0, err
	if !errors.Is(err, fs.ErrNotExist) {
		s.Log.Error("the backup on which the cluster was founded is damaged; check the disk", "err", err)
	}
	return nil
}

// checkBackupMissing refuses a start without any state, unless the replica can expect to download one (spec K8).
func (s *startup) checkBackupMissing() error {
	var why string
	switch stateless := s.plan.Source == recovery.Genesis && (s.plan.Refusal == 0 || s.plan.Refusal == recovery.Unresumable); {
	case s.noBackup == nil || !stateless:
		return nil
	case !s.disk.App.Restores:
		why = "the application has no snapshots, so this replica cannot get the state from its peers"
	case s.Store.Fresh() && !s.Store.Learner() && s.Members.IndexOfKey(s.Key) >= 0:
		why = "each founder needs it for its first start"
	default:
		return nil
	}
	return fmt.Errorf("%w: the cluster was founded on a backup, and %s: %w. "+
		"Install the backup with 'twothirds backup restore FILE --genesis OLD --config node.toml --join', or copy files/%s from another replica's log",
		life.ErrConfig, why, s.noBackup, recovery.OriginFile)
}

// inherit brings the application and the session table to the root, by executing the backup.
func (s *startup) inherit() error {
	g := s.opts.Genesis
	f, err := recovery.OpenOrigin(s.Files.Dir, g.Origin)
	var old backup.Summary
	if err == nil {
		defer f.Close()
		old, err = backup.Verify(s.withProgress("checking the backup", f), g.Origin.Cluster) // the application gets no part of a damaged one
	}
	if errors.Is(err, backup.ErrInvalid) { // it was valid when it was installed
		err = fmt.Errorf("%w: %w", snapshot.ErrDamaged, err)
	}
	if err != nil {
		if err := s.loseBackup(err); err != nil {
			return err
		}
		return errReplan
	}
	if s.outgrew(&old) {
		s.disk.Backup = 0
		return errReplan
	}
	if old.Genesis.InitialData != g.InitialData {
		return fmt.Errorf("%w: the genesis has other initial data than the backup on which the cluster was founded; copy it from the old genesis", life.ErrConfig)
	}
	if s.App.IsDurable() && s.Store.Fresh() && !s.rebuilding() { // the next start must not take a part of this state for one of an earlier generation
		if err := s.Store.SetProgram(s.opts.Program, s.Again); err != nil {
			return err
		}
	}
	s.Log.Info("executing the backup on which the cluster was founded", "to", g.Origin.Block, "bytes", f.Size, "applied", s.disk.App.Applied)
	h := &heir{startup: s, applied: s.disk.App.Applied, certified: old.States()}
	r := replay.Replay{Executor: s.Executor.Executor, Sessions: s.Sessions, Steps: h}
	err = r.Found(g, s.withProgress("executing the backup", f))
	if errors.Is(err, errNoResults) && h.hasSnapshot {
		s.Log.Warn("the restore cannot be continued, so it begins at the backup's snapshot again", "err", h.lost)
		r.Steps = &heir{startup: s, certified: h.certified}
		err = r.Found(g, s.withProgress("executing the backup", f))
	}
	if err != nil {
		return fmt.Errorf("pbft: execute the backup on which the cluster was founded: %w", err)
	}
	state, err := s.Digest()
	if err == nil && s.App.IsDurable() {
		err = s.saveTable(s.plan.Table)
	}
	if err == nil {
		s.Log.Info("the backup has been executed", "root", s.plan.Base, "state", state)
	}
	return err
}

// outgrew reports whether the replica downloads a snapshot, because the cluster has moved on and the backup begins in a version
// that the program has dropped (spec C7). The summary does not show the version of a backup that begins with another.
func (s *startup) outgrew(old *backup.Summary) bool {
	version := uint32(0)
	if old.Snapshot != nil {
		version = old.Snapshot.Version
	}
	return !old.Inherited && version < s.disk.App.Oldest && s.disk.Stable > s.disk.Backup
}

// progressEvery is the time between two log lines about a long step.
const progressEvery = 5 * clock.Second

// progressReader logs how much of a file has been read, and fails when the start is interrupted.
type progressReader struct {
	*apply.Executor

	in         io.Reader
	step       string
	read, size uint64
	next       clock.Instant
}

func (s *startup) withProgress(step string, f *snapshot.Snapshot) io.Reader {
	return &progressReader{Executor: s.Executor, in: f.Reader(), step: step, size: f.Size, next: s.Clock.Now().Add(progressEvery)}
}

// Read implements io.Reader.
func (p *progressReader) Read(b []byte) (int, error) {
	if err := p.Interrupted(); err != nil {
		return 0, err
	}
	if now := p.Clock.Now(); !now.Before(p.next) {
		p.next = now.Add(progressEvery)
		p.Log.Info("restoring", "step", p.step, "percent", 100*p.read/max(p.size, 1), "block", p.Point().Seq)
	}
	n, err := p.in.Read(b)
	p.read += uint64(n)
	return n, err
}
