package boot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/backup"
	"github.com/twothirds-bft/twothirds/internal/recovery"
	"github.com/twothirds-bft/twothirds/internal/replica/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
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
	if s.disk.Backup, s.noBackup = 0, err; !errors.Is(err, fs.ErrNotExist) {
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
	if err == nil {
		defer f.Close()
		_, err = io.Copy(io.Discard, s.withProgress("checking the backup", f)) // the application gets no part of a damaged one
	}
	if err != nil {
		if err := s.loseBackup(err); err != nil {
			return err
		}
		return errReplan
	}
	if s.App.IsDurable() && s.Store.Fresh() { // the next start must not take a part of this state for one of an earlier generation
		if err := s.Store.SetProgram(s.opts.Program, s.Again); err != nil {
			return err
		}
	}
	s.Log.Info("executing the backup on which the cluster was founded", "to", g.Origin.Block, "bytes", f.Size, "applied", s.disk.App.Applied)
	h := &heir{startup: s, applied: s.disk.App.Applied, certified: f.State}
	if err := h.found(g, s.withProgress("executing the backup", f)); err != nil {
		return fmt.Errorf("pbft: execute the backup on which the cluster was founded: %w", err)
	}
	state, err := s.Digest()
	if err == nil && s.App.IsDurable() {
		s.disk.tables = []message.Seq{s.plan.Table}
		err = s.Store.SaveTable(s.plan.Table, s.Table())
	}
	if err == nil {
		s.Log.Info("the backup has been executed", "root", s.plan.Base, "state", state)
	}
	return err
}

// heir executes a backup, and those that it contains.
type heir struct {
	*startup

	applied   message.Seq    // the last block that a durable application has from an earlier start
	certified message.Digest // the newest state that the backup certifies; zero once it has been compared
}

// found brings the executor to the root of the cluster g, given the backup on which that was founded.
func (h *heir) found(g *message.Genesis, in io.Reader) error {
	r, err := backup.NewReader(in, g.Origin.Cluster)
	if err != nil {
		return err
	}
	if err := h.begin(r); err != nil {
		return err
	}
	if err := h.executeBlocks(r); err != nil {
		return err
	}
	history, err := g.Epochs(crypto.Ed25519{}, nil)
	if err != nil {
		return err
	}
	limits, err := h.limits(g)
	if err != nil {
		return err
	}
	root := history.Root()
	h.Load(h.Table().Successor(limits), h.Point())
	for seq := g.Origin.Block + 1; seq <= root.Seq && err == nil; seq++ {
		err = h.execute(message.Point{Seq: seq, Chain: root.Chain}, nil)
	}
	return err
}

// limits returns the limits of a cluster's session table. A limit that its genesis leaves open was set in the
// configuration of its replicas, which this replica can have only if its own genesis leaves that limit open too.
func (h *heir) limits(g *message.Genesis) (session.Config, error) {
	own, cfg := h.opts.Genesis, session.Config{Replies: true}
	if g.Sessions == 0 && own.Sessions == 0 {
		cfg.Sessions = h.Sessions.Sessions
	}
	if g.SessionWindow == 0 && own.SessionWindow == 0 {
		cfg.Window = h.Sessions.Window
	}
	if g.ReplyBytes == 0 && own.ReplyBytes == 0 {
		cfg.ReplyBytes = h.Sessions.ReplyBytes
	}
	return cfg.Agreed(g)
}

// begin loads the state before the first block of a backup.
func (h *heir) begin(r *backup.Reader) error {
	old := r.Summary()
	if old.Inherited {
		return h.found(&old.Genesis, r.Snapshot())
	}
	limits, err := h.limits(&old.Genesis)
	if err != nil {
		return err
	}
	founders := old.Epochs.Through(0).Members()
	if old.Snapshot != nil {
		return h.restore(old.Snapshot, r.Snapshot(), limits, founders)
	}
	h.Load(session.New(limits), old.Last)
	return h.Table().Follow(founders, nil)
}

// restore loads the snapshot of a backup.
func (h *heir) restore(m *snapshot.Manifest, stream io.Reader, limits session.Config, founders *message.Members) error {
	if !h.disk.App.Restores {
		return fmt.Errorf("%w: the backup begins with a snapshot, and the application does not implement Snapshotter", life.ErrConfig)
	}
	sections, err := exec.ReadSections(stream, m.Size)
	if err != nil {
		return err
	}
	table, err := sections.Decode(limits, founders)
	if err != nil {
		return fmt.Errorf("session table %d: %w", m.Point.Seq, err)
	}
	if h.Load(table, m.Point); h.applied > m.Point.Seq {
		return nil
	}
	h.applied = 0 // an earlier start may have ended in Restore
	if err := h.CheckVersion(); err != nil {
		return err
	}
	if _, err := h.Restore(stream); err != nil {
		return err
	}
	return h.compare(m.State)
}

func (h *heir) executeBlocks(r *backup.Reader) error {
	for {
		b, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = h.execute(b.Point, b.Payload.Requests)
		}
		if err == nil && b.Stable != nil {
			err = h.compare(b.Stable.State)
		}
		if err != nil {
			return err
		}
	}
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
	return h.skip(p, requests)
}

// forget lets the durable application forget all metas but that of its last durable block.
func (h *heir) forget() error {
	applied, err := h.Applied()
	if err != nil || applied <= 1 {
		return err
	}
	return h.Forget(applied - 1)
}

// skip takes only the session table through a block that the durable application has executed in an earlier start. The
// table's verdicts do not depend on results (spec C6), so it needs none.
func (h *heir) skip(p message.Point, requests []message.Request) error {
	err := h.Table().Execute(p.Seq, requests, func(outcomes []session.Outcome) ([][]byte, error) {
		return make([][]byte, exec.Batch{Requests: requests, Outcomes: outcomes}.Operations()), h.Interrupted()
	}, func(int, session.Outcome) {})
	h.Load(h.Table(), p)
	return err
}

// compare takes the certified state after the last block, and checks the application if that is the newest such state.
// Older ones may be of an earlier recovery generation, which says nothing about the state (spec C6).
func (h *heir) compare(certified message.Digest) error {
	seq := h.Point().Seq
	if certified != h.certified || certified.IsZero() || seq < h.applied {
		return nil
	}
	h.certified = message.Digest{}
	state, err := h.Digest()
	switch {
	case err != nil || state == certified:
		return err
	case h.Again > 0:
		h.Log.Warn("the backup leads to another state than in the old cluster, which again allows", "block", seq, "certified", certified, "computed", state)
		return nil
	}
	return fmt.Errorf("%w: its state after block %d is %v, and the old cluster certified %v. Start the program that the old cluster ran. "+
		"If this program is meant to change past results, set again = 1 on every replica", life.ErrApplication, seq, state, certified)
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
