package statesync

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/panics"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// Application is a scratch instance of the state machine.
type Application interface {
	exec.Snapshotter

	Digest() message.Digest
}

// Files writes this replica's snapshots to files beside its log (spec C3), and reads them.
type Files struct {
	*life.Life

	// Dir is the directory. A failed sync of it stops the replica.
	Dir recovery.Files

	stop     func(error)                                            // stops the replica
	digestOf Test                                                   // nil if snapshots are not tested
	hurry    bool                                                   // nothing else needs the disk, so writing does not pause
	progress atomic.Uint64                                          // counts the writes and reads of snapshots
	trial    atomic.Pointer[Trial]                                  // as it is stored
	writing  chan struct{}                                          // has an element while a snapshot is being written
	onSaved  func(seq message.Seq, m *snapshot.Manifest, err error) // takes the outcome of each snapshot
}

// NewFiles returns the snapshots in a directory. test may be nil.
func NewFiles(l *life.Life, dir recovery.Files, test Test) *Files {
	dir.Files = guardedFiles{dir.Files, l.Stop}
	return &Files{Life: l, Dir: dir, stop: l.Stop, digestOf: test, writing: make(chan struct{}, 1)}
}

// SaveLast lets begin start one more snapshot after the replica has stopped, and waits for as long as that grows. begin
// runs in a goroutine of its own, gets the Files to use, and reports whether it has called Save.
func (s *Files) SaveLast(begin func(*Files) (bool, error)) error {
	result := make(chan error, 2)
	last := &Files{Life: life.New(s.Clock, s.Log), Dir: s.Dir, stop: s.stop, hurry: true, writing: make(chan struct{}, 1)}
	last.onSaved = func(_ message.Seq, _ *snapshot.Manifest, err error) { result <- err }
	defer last.Stop(nil)
	s.Go("last snapshot", func() error {
		begun := false
		life.Guard("executor", func() (err error) { begun, err = begin(last); return err }, func(err error) {
			if err != nil || !begun {
				result <- err
			}
		})
		return nil
	})
	for {
		before := last.progress.Load()
		select {
		case err := <-result:
			return err
		case <-time.After(life.Patience):
			if last.progress.Load() == before {
				return ErrStuck
			}
		}
	}
}

// ErrStuck says that the last snapshot cannot be saved because the application or the write makes no progress.
var ErrStuck = errors.New("cannot save a snapshot before stopping, because the application or the write to disk is stuck")

// Save begins a snapshot by calling begin, which is exec.Executor.Snapshot, and returns once the state may change
// again. The replica goes on if the file cannot be written, since the log has everything.
func (s *Files) Save(m snapshot.Manifest, begin func(io.Writer) (rest func(io.Writer) error, err error)) error {
	select {
	case s.writing <- struct{}{}: // once the one before is written
	case <-s.Done():
		return nil
	}
	w, begun, began := snapshot.NewWriter(s.Dir, m), false, s.Clock.Now()
	defer func() {
		if !begun { // also if the application panics
			_ = w.Close()
			<-s.writing
		}
	}()
	rest, err := begin(unlessStopped{w, s})
	if _, failed := w.Write(nil); failed != nil && err != nil {
		rest, err = func(io.Writer) error { return failed }, nil // the disk's fault, and not the application's
	}
	if err != nil {
		return err
	}
	begun = true
	go func() {
		made, err := s.finish(w, rest)
		if err == nil {
			s.Measures.Snapshot.Observe(s.Clock.Now().Sub(began), 1)
		} else {
			s.Measures.SnapshotFailures.Add(1)
		}
		s.onFinished(m.Point.Seq, made, err)
	}()
	return nil
}

// unlessStopped is a Writer that fails once the replica stops, so that a long snapshot does not delay that.
type unlessStopped struct {
	io.Writer
	files *Files
}

func (w unlessStopped) Write(b []byte) (int, error) {
	if err := w.files.Err(); err != nil {
		return 0, err
	}
	w.files.progress.Add(1)
	return w.Writer.Write(b)
}

// pauseMax is how long a snapshot pauses after a chunk at most. So 1 GiB pauses for 30 s.
const pauseMax = 30 * time.Millisecond

// unhurried is a Writer that pauses after each chunk, for three times as long as writing it took if that is not longer
// than pauseMax: a snapshot leaves most of the disk's and the processors' time to the log and to execution, and yet
// ends before the log is much longer.
type unhurried struct {
	unlessStopped

	bytes int            // written since the last pause
	took  clock.Duration // to write them
}

func (s *Files) unhurried(w io.Writer) io.Writer {
	return &unhurried{unlessStopped: unlessStopped{w, s}}
}

func (w *unhurried) Write(b []byte) (int, error) {
	began := w.files.Clock.Now()
	n, err := w.unlessStopped.Write(b)
	w.bytes, w.took = w.bytes+n, w.took+w.files.Clock.Now().Sub(began)
	if w.bytes >= snapshot.ChunkBytes && !w.files.hurry {
		select {
		case <-w.files.Done():
		case <-time.After(min(3*w.took, pauseMax)):
		}
		w.bytes, w.took = 0, 0
	}
	return n, err
}

// finish writes the rest of a snapshot, commits it and tests it.
func (s *Files) finish(w *snapshot.Writer, rest func(io.Writer) error) (m *snapshot.Manifest, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: panic while its snapshot was written: %v (%s)", life.ErrApplication, p, panics.Site())
			s.stop(err)
		}
		err = errors.Join(err, w.Close())
	}()
	if err = rest(s.unhurried(w)); err != nil {
		return nil, err
	}
	if m, err = w.Commit(); err != nil {
		return nil, err
	}
	return m, s.test(m.Point.Seq)
}

// onFinished reports the outcome of a snapshot, and lets the next one begin.
func (s *Files) onFinished(seq message.Seq, m *snapshot.Manifest, err error) {
	switch {
	case s.Err() != nil:
	case err != nil && m != nil: // it was committed
		err = errors.Join(err, s.Dir.Remove(seq))
	case err == nil:
		s.Log.Info("snapshot", "block", m.Point.Seq, "bytes", m.Size)
	}
	s.onSaved(seq, m, err)
	<-s.writing
}
