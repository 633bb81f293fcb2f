package sim

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// snapshot is the state after a block, from which a replica can restart.
type snapshot struct {
	exec.Sections

	point       message.Point
	again       uint64 // the recovery generation in which it was made
	version     uint32
	state       message.Digest
	clients     message.Digest // digest of the session table
	stream, app []byte         // app is the end of stream
	mistake     int            // see executor.mistake
}

// setStream sets the bytes of a snapshot.
func (s *snapshot) setStream(stream []byte) *snapshot {
	r := bytes.NewReader(stream)
	s.Sections, _ = exec.ReadSections(r, uint64(len(stream))) // loadSections refuses what is incomplete
	s.stream, s.app = stream, stream[len(stream)-r.Len():]
	return s
}

// frozen is a snapshot that has not been written to its end.
type frozen struct {
	*snapshot

	buf       bytes.Buffer
	rest      func() error // does its work only once
	abandoned atomic.Bool
	sound     bool // the invariants apply to it
}

// Write implements io.Writer.
func (f *frozen) Write(b []byte) (int, error) {
	if f.abandoned.Load() {
		return 0, errors.New("the replica has stopped")
	}
	return f.buf.Write(b)
}

// freeze begins a snapshot of the state after the last block, or returns nil if the application has no snapshots. A
// pbft.Freezer writes it when it is needed, or when the next one begins, so that further blocks are executed before.
func (h *host) freeze() *snapshot {
	x := h.app
	h.finishSnapshot()
	if !x.bound.Restores() {
		return nil
	}
	s := &snapshot{point: x.Point(), again: h.fix.again, version: x.Table().Version(), state: x.digest(), clients: x.Table().Digest(), mistake: x.mistake}
	f := &frozen{snapshot: s, sound: !h.faulty && x.wrongFrom == 0}
	rest, err := x.Snapshot(f)
	must(err)
	f.rest, h.frozen = sync.OnceValue(func() error { return rest(f) }), f
	if _, later := x.app.(pbft.Freezer); !later {
		h.finishSnapshot()
	}
	return s
}

// finishSnapshot writes the rest of the last snapshot. The replica keeps the two newest, because the last checkpoint
// may not be stable yet and a restart would then need the older one.
func (h *host) finishSnapshot() {
	f := h.frozen
	if f == nil {
		return
	}
	h.frozen = nil
	if err := f.rest(); err != nil {
		panic(misuse(fmt.Sprintf("replica %d: the function that Freeze returned after block %d failed: %v", h.at, f.point.Seq, err)))
	}
	h.w.Sometimes(frozenWrittenLater, h.app.seq > f.point.Seq)
	h.snapshots = append(h.snapshots[max(0, len(h.snapshots)-1):], f.setStream(f.buf.Bytes()))
	if f.sound {
		h.w.oracle.onSnapshot(h, f.snapshot)
	}
}

// abandonSnapshot calls the writer of an unfinished snapshot with a destination that fails, as a stopping replica does.
func (h *host) abandonSnapshot() {
	if f := h.frozen; f != nil {
		h.frozen = nil
		f.abandoned.Store(true)
		h.w.callAside("the function that Freeze returned", func() { _ = f.rest() })
	}
}

// freezePatience is the real time after which a call of the application is taken to wait for an unfinished snapshot.
const freezePatience = 100 * time.Millisecond

// unblockLater has the unfinished snapshot written by another goroutine unless stop is called soon. A database may make
// a write wait for its readers, as bbolt does to grow its file, and in a real replica the writer runs concurrently. The
// course of the run does not depend on this.
func (h *host) unblockLater() (stop func() bool) {
	f := h.frozen
	if f == nil || h.kept.chain != nil {
		return func() bool { return false }
	}
	return time.AfterFunc(freezePatience, func() {
		defer func() { _ = recover() }() // the next call of rest panics again
		_ = f.rest()
	}).Stop
}

// loadSections gives the executor the session table after a block.
func (x *executor) loadSections(s exec.Sections, at message.Point) {
	table, err := s.Decode(x.Table().Config(), x.host.w.validator.Members())
	if err != nil {
		panic(err)
	}
	x.load(table, at)
}

// restore loads a snapshot into a new executor.
func (x *executor) restore(s *snapshot) error {
	x.loadSections(s.Sections, s.point)
	must(x.CheckVersion())
	x.mistake = s.mistake
	got, err := x.Restore(bytes.NewReader(s.app))
	if err == nil && got != s.state {
		hint := x.freezeHint()
		if x.opened > 0 {
			hint = fmt.Sprintf("; Restore must replace the state of block %d, which the application had stored, and not merge the snapshot into it", x.opened) + hint
		}
		return fmt.Errorf("the state digest after Restore is %v, but it was %v when the snapshot was taken%s", got, s.state, hint)
	}
	if err == nil && x.bound.IsDurable() {
		x.host.adopt(x)
	}
	return err
}

// freezeHint returns the end of a message about a wrong snapshot.
func (x *executor) freezeHint() string {
	if _, ok := x.app.(pbft.Freezer); ok {
		return "; the function that Freeze returns must write the state as it was during Freeze"
	}
	return ""
}

// replaceExecutor replaces the application with a new instance restored from the newest snapshot, which must make no
// difference. This finds incomplete snapshots sooner than crashes do.
func (h *host) replaceExecutor(s *snapshot) {
	h.finishSnapshot()
	old, x := h.app, h.newExecutor()
	if err := x.restore(s); err != nil {
		h.w.fail("app", fmt.Sprintf("replica %d: restoring the snapshot of block %d failed: %v", h.at, s.point.Seq, err))
		return
	}
	x.lastBlock = old.lastBlock
	x.memory, x.wrongFrom, x.wrongOnce, h.app = old.memory, old.wrongFrom, old.wrongOnce, x
	h.closeReplaced(1)
}
