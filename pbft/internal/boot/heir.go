package boot

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// heir has the steps with which a starting replica executes a backup (spec K7).
//
// A durable application keeps the blocks that an earlier start has executed, and nothing shows whether that start was
// interrupted or has refused the backup. So each start repeats the comparisons. It builds the session table from the
// beginning of the backup, and takes the results and digests of those blocks from the application's metas. A state
// without these metas is never continued.
type heir struct {
	*startup

	applied     message.Seq              // the last block that a durable application has from an earlier start
	certified   []message.CheckpointBody // the states that must be reproduced
	hasSnapshot bool                     // the backup begins with one, which can replace the application's state
	metaBytes   uint64                   // about the size of the metas of all blocks so far
	lost        error                    // why the session table cannot reach block applied, or nil
}

const (
	// metaBytesMax bounds the metas that a durable application keeps for the next start, because results can be far
	// longer than the backup. Beyond it they are forgotten, and an interrupted restore has to begin again.
	metaBytesMax = 256 << 20
	// metaBytesMin is about what a database needs for a meta without results.
	metaBytesMin = 128
)

var (
	errNoResults    = errors.New("the application lacks the results with which an interrupted restore is continued")
	errOtherResults = remedy.Mark(errors.New("its results or the limits of sessions"), remedy.Symptom{Kind: remedy.OtherBackup})
	errOtherState   = remedy.Mark(errors.New("its state"), remedy.Symptom{Kind: remedy.OtherBackup})
)

// Restore implements replay.Steps.
func (h *heir) Restore(m *snapshot.Manifest, state io.Reader) error {
	if !h.disk.App.Restores {
		return fmt.Errorf("%w: the backup begins with a snapshot, and the application does not implement Snapshotter", life.ErrConfig)
	}
	h.hasSnapshot = true
	if h.applied > m.Point.Seq {
		return nil
	}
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
	d := &core.Decided{Block: b.Block, Point: b.Point, Old: true}
	if b.Point.Seq <= h.applied {
		return h.recall(d)
	}
	if err := h.Apply(d, nil, h.countMeta); err != nil {
		return err
	}
	if h.App.IsDurable() && h.AtCheckpoint() {
		if err := h.limitMetas(); err != nil {
			return err
		}
	}
	return h.check()
}

// recall takes the session table through a block that the durable application has already. A lost meta is reported only
// at the application's last block, because no snapshot must replace a state with a block that the backup lacks.
func (h *heir) recall(d *core.Decided) error {
	last := d.Point.Seq == h.applied
	if last {
		if err := h.CheckApplied(d.Point); err != nil {
			return errors.Join(fmt.Errorf("the application's state after block %d is not from this backup: %w", h.applied, exec.ErrDiscardState), err)
		}
	}
	previous := h.Point()
	var passed *core.Executed
	if h.lost == nil {
		passed, h.lost = h.Recall(d, h.countMeta)
	}
	switch {
	case h.lost != nil && last:
		return fmt.Errorf("%w (%w): %w", errNoResults, h.lost, exec.ErrDiscardState)
	case h.lost != nil:
		return h.Interrupted()
	case passed != nil && d.Point.Seq <= h.opts.Genesis.Origin.Block: // only a start that accepts this backup gets further
		if err := h.compareAll(previous, *passed); err != nil {
			return err
		}
	}
	return h.check()
}

// countMeta is an exec.Observer.
func (h *heir) countMeta(_ exec.Batch, results [][]byte) error {
	h.metaBytes += metaBytesMin + uint64(message.BundleSize(results))
	return nil
}

// limitMetas lets the durable application forget all metas but that of its last durable block, if they are too long.
func (h *heir) limitMetas() error {
	applied, err := h.Applied() // in any case, because an application may sync only in this call
	if err != nil || applied <= 1 || h.metaBytes <= metaBytesMax {
		return err
	}
	return h.Forget(applied - 1)
}

// check compares the digests after the last block, if the backup certifies them and the application stands there.
func (h *heir) check() error {
	at := h.Point()
	if at.Seq < h.applied || !slices.ContainsFunc(h.certified, func(c message.CheckpointBody) bool { return c.Point() == at }) {
		return nil
	}
	computed, err := h.Digests()
	if err != nil {
		return err
	}
	return h.compareAll(at, computed)
}

// compareAll compares the digests after a block with all that the backup certifies for that block.
func (h *heir) compareAll(at message.Point, computed core.Executed) (err error) {
	for i := 0; i < len(h.certified) && err == nil; i++ {
		if c := &h.certified[i]; c.Point() == at {
			err = h.compare(c, computed)
		}
	}
	return err
}

// compare compares the digests of the application and the session table with those that the old cluster certified.
func (h *heir) compare(c *message.CheckpointBody, computed core.Executed) error {
	switch {
	case computed.State == c.State && computed.Clients == c.Clients:
		return nil
	case h.Again > 0:
		h.Log.Warn("the backup leads to another state than in the old cluster, which again allows", "block", c.Seq, "certified", c.State, "computed", computed.State)
		return nil
	case computed.State == c.State:
		return fmt.Errorf("%w: %w up to block %d differ from the old cluster's", life.ErrApplication, errOtherResults, c.Seq)
	}
	return fmt.Errorf("%w: %w after block %d is %v, and the old cluster certified %v", life.ErrApplication, errOtherState, c.Seq, computed.State, c.State)
}
