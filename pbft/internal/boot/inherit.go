package boot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/replay"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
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
	if err := r.Found(g, s.withProgress("executing the backup", f)); err != nil {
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

// heir has the steps with which a starting replica executes a backup.
type heir struct {
	*startup

	applied   message.Seq              // the last block that a durable application has from an earlier start
	certified []message.CheckpointBody // the states that must be reproduced
	skipped   bool                     // the session table lacks results, so its digest is not the old cluster's
}

// Restore implements replay.Steps.
func (h *heir) Restore(m *snapshot.Manifest, state io.Reader) error {
	if !h.disk.App.Restores {
		return fmt.Errorf("%w: the backup begins with a snapshot, and the application does not implement Snapshotter", life.ErrConfig)
	}
	if h.applied > m.Point.Seq {
		return nil
	}
	h.applied, h.skipped = 0, false // an earlier start may have ended in Restore
	if err := h.CheckVersion(); err != nil {
		return err
	}
	if _, err := h.startup.Restore(state); err != nil {
		return err
	}
	return h.check()
}

// Execute implements replay.Steps.
func (h *heir) Execute(b *backup.Block) error {
	if err := h.execute(b.Point, b.Payload.Requests); err != nil {
		return err
	}
	return h.check()
}

// execute executes one block, unless the durable application has it already.
func (h *heir) execute(p message.Point, requests []message.Request) error {
	if p.Seq > h.applied {
		err := h.Apply(&core.Decided{Block: message.Block{Payload: &message.Payload{Requests: requests}}, Point: p, Old: true}, nil, nil)
		if err == nil && h.App.IsDurable() && p.Seq%h.Interval == 0 {
			err = h.forget()
		}
		return err
	}
	if p.Seq == h.applied {
		if err := h.CheckApplied(p); err != nil {
			return errors.Join(fmt.Errorf("the application's state after block %d is not from this backup: %w", p.Seq, exec.ErrDiscardState), err)
		}
	}
	h.Skip(p, requests)
	h.skipped = true
	return h.Interrupted()
}

// forget lets the durable application forget all metas but that of its last durable block.
func (h *heir) forget() error {
	applied, err := h.Applied()
	if err != nil || applied <= 1 {
		return err
	}
	return h.Forget(applied - 1)
}

// check compares the state after the last block with each that the backup certifies for that block.
func (h *heir) check() (err error) {
	for i := 0; i < len(h.certified) && err == nil; i++ {
		if c := &h.certified[i]; c.Point() == h.Point() && c.Seq >= h.applied {
			err = h.compare(c.State, c.Clients)
		}
	}
	return err
}

// errOtherResults marks the error about a backup that leads to other results.
var errOtherResults = errors.New("its results or the limits of sessions")

// compare compares the application and the session table with the digests that the old cluster certified.
func (h *heir) compare(certified, table message.Digest) error {
	seq := h.Point().Seq
	state, err := h.Digest()
	switch {
	case err != nil || state == certified && (h.skipped || h.Table().Digest() == table):
		return err
	case h.Again > 0:
		h.Log.Warn("the backup leads to another state than in the old cluster, which again allows", "block", seq, "certified", certified, "computed", state)
		return nil
	case state == certified:
		return fmt.Errorf("%w: %w up to block %d differ from the old cluster's. "+
			"Give the new cluster the old one's sessions, session_window and reply_bytes, start the program that the old cluster ran, "+
			"and first delete what a durable application has stored. If this program is meant to change past results, set again = 1 on every replica",
			life.ErrApplication, errOtherResults, seq)
	}
	return fmt.Errorf("%w: its state after block %d is %v, and the old cluster certified %v. Start the program that the old cluster ran, "+
		"with the same limits of sessions. If this is that program, the signers of the backup's snapshot may have forged it, so use another backup. "+
		"Only if this program is meant to change past results, set again = 1 on every replica",
		life.ErrApplication, seq, state, certified)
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
