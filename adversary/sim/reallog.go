package sim

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"github.com/twothirds-bft/twothirds/adversary/internal/durability"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// With Scenario.RealLog, each correct replica also writes its records as a real one does, through packages logstore and wal.
// The simulated disk is then the model: at each start, and at the end of the run, the real log must give the same (R1).

const realLogReopened = "real log opened after a failure"

// realLog is a replica's real log.
type realLog struct {
	*durability.Log

	store   *logstore.Store
	members *message.Members // with which the process has started
}

// withRealLog turns the real log on. It reads the payload of a long block separately from its header.
func (g *gen) withRealLog() {
	g.s.RealLog = true
	if g.s.OpBytes == 0 && chance(g.src, "long", 40) {
		g.s.OpSize = 1 << 10
	}
}

// useLog makes a call to the real log, if the replica has one. Its disk may fail meanwhile.
func (h *host) useLog(call func(*realLog) error) {
	if h.log == nil || h.w.failure != nil {
		return
	}
	if err := call(h.log); err != nil {
		h.w.fail("R1", fmt.Sprintf("the real log of replica %d is wrong: %v", h.at, err))
	}
	h.w.Sometimes(realLogReopened, h.log.Failures > 0)
}

// openLog opens the real log of a starting process.
func (h *host) openLog() {
	switch {
	case !h.w.sc.RealLog || h.faulty || h.disk.hasLost():
		h.log = nil
	case h.log == nil:
		h.log = &realLog{}
		h.useLog(func(l *realLog) error { return l.create(h) })
	default:
		h.useLog(func(l *realLog) error { return l.restart(h) })
	}
}

func (l *realLog) create(h *host) (err error) {
	l.Log, err = durability.Create(split(h.src, 53).Draw)
	if err != nil {
		return err
	}
	if err := l.open(h, true); err != nil {
		return err
	}
	return l.store.SaveOwner()
}

func (l *realLog) open(h *host, first bool) (err error) {
	l.members = h.validator.Members()
	l.store, err = logstore.Open(l.Log, logstore.Config{
		Cluster: h.w.validator.Cluster(), Self: h.id, Interval: message.Seq(h.w.sc.Interval), Bootstrap: first, Logger: slog.New(slog.DiscardHandler),
	})
	if err == nil {
		l.store.SetFirst(l.store.Claimed())
	}
	return err
}

// closeLog checks the real log when the run ends.
func (h *host) closeLog() {
	if len(h.disk.damaged) == 0 {
		h.useLog(func(l *realLog) error { return l.restart(h) })
		h.useLog((*realLog).Rot)
	}
}

func (l *realLog) write(records []core.Record, sync bool) error {
	_, err := l.store.Write([]core.Output{{Persist: records}}, l.members, sync)
	if err == nil && sync && l.Unsynced() > 0 {
		return fmt.Errorf("a sync leaves %d records unsynced (N7)", l.Unsynced())
	}
	return err
}

func (l *realLog) compact(first message.Seq) error {
	err := l.store.Compact(first)
	for freed := uint64(1); freed > 0 && err == nil; {
		freed, err = l.store.RemoveOldest(first)
	}
	return err
}

// saveFiles keeps a file for each snapshot.
func (l *realLog) saveFiles(snapshots []*stateFile) error {
	files := map[string][]byte{}
	for _, k := range snapshots {
		files[strconv.Itoa(int(k.Point.Seq))] = k.Append(nil)
	}
	return l.SetFiles(files)
}

// restart opens the log again, and compares what a start reads from it with the model.
func (l *realLog) restart(h *host) error {
	if err := l.Restart(); err != nil {
		return err
	}
	if err := l.open(h, false); err != nil {
		return err
	}
	got, err := l.store.Load()
	if err != nil {
		return err
	}
	want := h.disk.recover(h.w.root)
	if want.Epochs != nil && want.Epochs.Epoch() > want.State.Epoch {
		want.State.Mute = 0 // it names a view of the earlier epoch, so the real log drops it with the switch
	}
	if what := differs(&got, &want); what != "" {
		return fmt.Errorf("a start does not get %s as it was written", what)
	}
	if epochs, _ := logstore.ReadEpochs(l.State); want.Epochs != nil && len(epochs) != int(want.Epochs.Epoch()) {
		return errors.New("a start does not get the certificates of the epochs")
	}
	return l.replay(h, &got)
}

// replay reads the decided blocks that the model has.
func (l *realLog) replay(h *host, r *core.Restored) error {
	next, last := h.disk.firstBlock(r.State.Low), proven(r)
	if claimed := l.store.Claimed(); claimed != max(h.disk.first, 1) {
		return fmt.Errorf("it claims the blocks from %d on, but was compacted below %d", claimed, h.disk.first)
	}
	if next < h.disk.first {
		return nil // it has lost its snapshots and fetched old blocks again, which a compacted log does not replay
	}
	err := l.store.Decided(message.Point{Seq: next - 1}, r, last, func(*core.Decided) error {
		next++
		return nil
	})
	if err == nil && next <= last {
		return fmt.Errorf("a replay ends before the decided block %d", next)
	}
	return err
}

// differs names the first part of a restored state that is not as in the model, or returns "".
func differs(got, want *core.Restored) string {
	sameBlock := func(b core.RestoredBlock) func(core.RestoredBlock) bool {
		return func(o core.RestoredBlock) bool { return o.Parent == b.Parent && o.Block.Header == b.Block.Header }
	}
	lacksBlock := func(b core.RestoredBlock) bool { return !slices.ContainsFunc(got.Blocks, sameBlock(b)) }
	lacksCheckpoint := func(m *message.Checkpoint) bool {
		return !slices.ContainsFunc(got.Checkpoints, func(o *message.Checkpoint) bool { return sameMessage(m, o) })
	}
	lacksEvidence := func(e *message.Evidence) bool {
		return !slices.ContainsFunc(got.Evidence, func(o *message.Evidence) bool { return o.Culprit == e.Culprit && o.Kind == e.Kind })
	}
	switch {
	case got.State != want.State:
		return "its hard state"
	case !sameMessage(got.Prepare, want.Prepare), !sameMessage(got.Commit, want.Commit), !sameMessage(got.Stable, want.Stable):
		return "a certificate"
	case !sameMessage(got.Change, want.Change), !sameMessage(got.Leave, want.Leave), !sameMessage(got.NewView, want.NewView):
		return "its last view change"
	case slices.ContainsFunc(want.Checkpoints, lacksCheckpoint):
		return "a CHECKPOINT"
	case slices.ContainsFunc(want.Blocks, lacksBlock):
		return "a block"
	case slices.ContainsFunc(want.Evidence, lacksEvidence):
		return "its evidence"
	}
	return ""
}

// sameMessage reports whether two messages have the same encoding, or are both nil.
func sameMessage[M interface {
	comparable
	message.Message
}](a, b M) bool {
	var none M
	if a == none || b == none {
		return a == b
	}
	x, _ := wire.Append(nil, a)
	y, _ := wire.Append(nil, b)
	return bytes.Equal(x, y)
}
