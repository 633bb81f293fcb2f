package boot

import (
	"errors"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// restoreSnapshot restores the application and the session table from the plan's snapshot.
func (s *startup) restoreSnapshot() error {
	chosen, restore := s.plan.Snapshot, s.restoreFile
	if chosen.InLog {
		restore = s.restoreLogged
	}
	if err := restore(chosen.Seq); err != nil {
		return err
	}
	// In a later generation f+1 replicas may have certified a state that the quorum does not share, because they began
	// from another snapshot of the earlier application.
	if !chosen.Confirmed && (s.Again > 0 || !chosen.Certified) {
		s.origin.snapshot, s.origin.outdated = chosen.Seq, chosen.Again < s.Again
	}
	if s.App.IsDurable() {
		return s.adopt()
	}
	return nil
}

func (s *startup) restoreFile(seq message.Seq) error {
	f, err := s.Files.Open(seq)
	if recovery.IsDamage(err) {
		statesync.LogLost(s.Log, seq, err)
		s.disk.setCondition(s.plan.Snapshot, recovery.Damaged)
		return errReplan
	}
	if err != nil {
		return fmt.Errorf("pbft: read the snapshot of block %d: %w", seq, err)
	}
	defer f.Close()
	table, err := f.Decode(s.Sessions, s.Members)
	if err != nil {
		return fmt.Errorf("pbft: session table %d: %w", seq, err)
	}
	s.Load(table, s.at)
	err = s.restoreState(f.App, f.State, func() error { return s.Files.Dir.WriteNote(&f.Manifest, recovery.NotRestored) })
	if known := s.disk.file(seq); err == nil && !s.plan.Accept && !known.Restores {
		known.Restores = true
		_ = s.Files.Dir.WriteNote(&f.Manifest, recovery.Restored) // without the note it is only checked once more
	}
	return err
}

func (s *startup) restoreLogged(seq message.Seq) error {
	state, stream, err := s.Store.Snapshot(seq)
	if err == nil {
		err = s.loadTable()
	}
	if err != nil {
		return err
	}
	return s.restoreState(stream, state, func() error { s.disk.dropTable(seq); return s.KeepTables(s.disk.tables) })
}

// loadTable loads the plan's session table from the log, or the empty one.
func (s *startup) loadTable() (err error) {
	table, offers := session.New(s.Sessions), []byte(nil)
	if s.at.Seq > 0 {
		table, offers, err = s.Store.Table(s.at.Seq, s.Sessions)
	}
	if err == nil && offers != nil {
		err = table.FollowOffers(s.Members, offers)
	} else if err == nil { // it is empty, or it is from release 0.1, which did not compact its log
		err = table.Follow(s.Members, s.opening)
	}
	if err != nil {
		return fmt.Errorf("pbft: session table %d: %w", s.at.Seq, err)
	}
	s.Load(table, s.at)
	return nil
}

// opening reads the request that opened a session back from the log.
func (s *startup) opening(id message.SessionID) (found *message.Request, err error) {
	err = s.Store.Decided(message.Point{Seq: id.Seq - 1}, &s.res, id.Seq, func(b *core.Decided) error {
		if reqs := b.Block.Payload.Requests; uint64(id.Pos) < uint64(len(reqs)) {
			found = &reqs[id.Pos]
		}
		return nil
	})
	if err == nil && found == nil {
		err = fmt.Errorf("pbft: the opening of session %v is not in the log", id)
	}
	return found, err
}

// restoreState has the application restore the plan's snapshot, and checks that the result has the digest state. If it
// has not, setAside is called to keep later starts from choosing that snapshot.
func (s *startup) restoreState(stream io.Reader, state message.Digest, setAside func() error) error {
	seq := s.plan.Base
	if err := s.CheckVersion(); err != nil {
		return err
	}
	got, err := s.Restore(stream)
	switch {
	case err == nil && (got == state || s.plan.Accept):
		if got != state {
			s.Log.Warn("accepted a snapshot that restores to a different state than the one that was saved", "block", seq, "taken", state, "restored", got)
		}
		if seq%s.Interval == 0 && seq > s.plan.Low {
			s.res.Passed = []core.Executed{{Seq: seq, State: got, Clients: s.Table().Digest()}}
		}
		return nil
	case err == nil:
		err = statesync.Unfaithful(seq, got, state)
	case s.plan.Accept || s.Interrupted() != nil || errors.Is(err, exec.ErrDiscardState) || errors.As(err, new(exec.Aborted)):
		return err // the snapshot is not at fault (spec R7)
	}
	failed := setAside()
	if s.App.IsDurable() { // it keeps whatever Restore has left, and without a session table no start resumes from that
		failed = errors.Join(failed, s.KeepTables(nil))
	}
	if failed != nil {
		return errors.Join(err, failed)
	}
	s.disk.setCondition(s.plan.Snapshot, recovery.Unfaithful)
	next, failed := s.decide()
	if !s.plan.Snapshot.InLog && next.Refusal == recovery.Unrestorable {
		// Each start names the same snapshot, whichever it has tried.
		return &RestoreError{Seq: next.Snapshot.Seq, Again: s.Again + 1, Cause: err}
	}
	return errors.Join(err, ErrStartAgain, failed)
}
