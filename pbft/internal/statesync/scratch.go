package statesync

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/panics"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// Test returns the digest of the state in an application's snapshot. No log is given up for a snapshot until that has
// matched the digest of the state that was saved (spec C3).
type Test func(io.Reader) (message.Digest, error)

// InScratch returns the Test that restores each snapshot into a new instance.
func InScratch(open func() (Application, error)) Test {
	return func(r io.Reader) (message.Digest, error) {
		app, err := open()
		if err != nil {
			return message.Digest{}, scratchError("pbft: Config.Scratch: " + err.Error())
		}
		if c, ok := app.(io.Closer); ok {
			defer c.Close()
		}
		if err := app.Restore(r); err != nil {
			return message.Digest{}, fmt.Errorf("call Restore: %w", err)
		}
		return app.Digest(), nil
	}
}

// checkUntested tests the snapshots that were on the disk at the start, the newest first, until one is known to be
// faithful. Nothing is removed before that (spec C3).
func (e *Service) checkUntested() {
	for _, s := range slices.Backward(e.untested) {
		err := e.files.test(s.Seq)
		if err == nil {
			break
		}
		if e.Err() != nil {
			return
		}
		if errors.Is(err, life.ErrApplication) { // it stays on the disk, because an operator may have to accept it
			e.onUnrestorable(s.Seq, err)
			e.Update(func(m *transfer.Machine) { m.Failed(s.Seq) })
			continue
		}
		e.checkLost(s.Seq, s.Root, err)
		if e.relies(s.Seq, s.Root) {
			e.Log.Warn("a snapshot cannot be tested, so it is not used; Restore is not at fault", "block", s.Seq, "err", err)
			e.Update(func(m *transfer.Machine) { m.Failed(s.Seq) })
		}
	}
	e.tested.Store(true)
	signal(e.wake)
}

// onUnrestorable reports a snapshot that the application does not restore faithfully.
func (e *Service) onUnrestorable(seq message.Seq, err error) {
	e.Log.Error("a snapshot failed its restore test, so log compaction waits for one that passes; check Snapshot and Restore", "block", seq, "err", err)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unrestorable = err.Error()
}

// test tests a snapshot, and notes the outcome beside the snapshot. The error matches life.ErrApplication if the
// snapshot does not restore faithfully.
func (s *Files) test(seq message.Seq) error {
	f, err := s.Open(seq)
	if err != nil {
		return err
	}
	defer f.Close()
	outcome := recovery.NotTried
	if s.digestOf != nil {
		stream := &faultReader{Reader: io.TeeReader(f.App, s.unhurried(io.Discard))}
		err = s.compareDigest(&f.Manifest, stream)
		switch {
		case stream.fault != nil:
			return errors.Join(s.Err(), stream.fault)
		case err == nil:
			outcome = recovery.Restored
		case s.Err() != nil || !errors.Is(err, life.ErrApplication):
			return errors.Join(s.Err(), err)
		default:
			outcome = recovery.NotRestored
		}
	}
	return errors.Join(err, s.Dir.WriteNote(&f.Manifest, outcome))
}

// compareDigest tests the application's stream of a snapshot.
func (s *Files) compareDigest(f *snapshot.Manifest, stream io.Reader) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: panic while snapshot %d was tested: %v (%s)", life.ErrApplication, f.Point.Seq, p, panics.Site())
		}
	}()
	switch got, err := s.digestOf(stream); {
	case errors.As(err, new(scratchError)) || errors.As(err, new(exec.Aborted)):
		return scratchError(err.Error())
	case err != nil:
		return fmt.Errorf("%w: it cannot read what Snapshot wrote after block %d: %w", life.ErrApplication, f.Point.Seq, err)
	case got != f.State:
		return Unfaithful(f.Point.Seq, got, f.State)
	}
	return nil
}

// scratchError says that a test could not be run. It does not wrap the cause, because an error such as fs.ErrNotExist
// would pass for damage to the snapshot that was to be tested, and that snapshot would be removed.
type scratchError string

// Unfaithful returns the error for a snapshot that restores to the digest got and was taken of the state want.
func Unfaithful(seq message.Seq, got, want message.Digest) error {
	return fmt.Errorf("%w: snapshot %d restores to digest %v, but the saved state had %v; the file is intact, "+
		"so the fault is in the application's Snapshot, Restore or Digest and not in the disk", life.ErrApplication, seq, got, want)
}
