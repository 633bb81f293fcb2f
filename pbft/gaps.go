package pbft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// Which blocks the log holds. A replica never claims blocks that it lacks (spec R2, C7).

// claimed returns the block from which on the log says that it has all blocks.
func (h *history) claimed() message.Seq {
	if b := h.log.State(slotFirst); len(b) == 8 {
		return max(message.Seq(binary.BigEndian.Uint64(b)), 1)
	}
	return 1
}

// damaged reports whether the log skipped damaged records when it was opened, as wal.Options.SkipDamaged allows.
func (h *history) damaged(log *slog.Logger) bool {
	skipping, ok := h.log.(interface{ Damage() []error })
	if !ok || len(skipping.Damage()) == 0 {
		return false
	}
	log.Warn("the log is damaged, but its hard state is intact, so the replica keeps its vote; check the disk", "err", skipping.Damage()[0])
	return true
}

// follows returns ErrTruncated if the log does not have all executed blocks after seq.
func (h *history) follows(seq message.Seq) error {
	first := h.first.Load()
	if below := h.refetching.Load(); below != 0 {
		first = min(first, below)
	}
	if uint64(seq)+1 < first {
		return fmt.Errorf("%w: block %d; it begins at %d", ErrTruncated, seq+1, first)
	}
	return nil
}

// isLost reports whether an error of reading the log means that the blocks are not there any more.
func isLost(err error) bool {
	return errors.Is(err, errMissing) || errors.Is(err, storage.ErrCorrupt) || errors.Is(err, storage.ErrTruncated)
}

// checkLost takes the error of reading the checkpoint interval after block from. If blocks there are lost, it stops
// claiming them and returns ErrTruncated.
func (h *history) checkLost(from message.Seq, err error) error {
	if !isLost(err) {
		return err
	}
	if first := from - from%h.every + h.every + 1; h.follows(from) == nil && h.raiseFirst(first) {
		h.onLost(first, err)
	}
	return fmt.Errorf("%w: %w", ErrTruncated, err)
}

// raiseFirst stops claiming the blocks below first, and reports whether any were claimed.
func (h *history) raiseFirst(first message.Seq) bool {
	for {
		old := h.first.Load()
		if old >= uint64(first) {
			return false
		}
		if h.first.CompareAndSwap(old, uint64(first)) {
			return true
		}
	}
}

// gaps returns the blocks above floor and up to top that the log lacks, in ascending order. Below a missing block the
// chain can be followed again only from a checkpoint certificate, so each gap begins after a checkpoint or after floor.
func (h *history) gaps(top message.Point, floor message.Seq) (list []recovery.Range, err error) {
	for at := top; at.Seq > floor; {
		start := max(floor, (at.Seq-1)/h.every*h.every)
		if uint64(at.Seq) < h.log.First() {
			start = floor
		} else if at, err = h.descend(at, start); err != nil {
			return nil, err
		}
		if at.Seq == start {
			continue
		}
		if n := len(list); n > 0 && list[n-1].First == at.Seq+1 {
			list[n-1].First = start + 1
		} else {
			list = append(list, recovery.Range{First: start + 1, Last: at.Seq})
		}
		at = message.Point{Seq: start}
	}
	slices.Reverse(list)
	return list, nil
}

// descend follows the decided chain from at down to block start, or to the first block that is missing. If at has no
// chain digest, it takes that from the checkpoint certificate.
func (h *history) descend(at message.Point, start message.Seq) (message.Point, error) {
	if at.Chain.IsZero() {
		cert := h.certificate(at.Seq)
		if cert == nil {
			return at, nil
		}
		at = cert.Point()
	}
	blocks, err := h.blocks(max(start+1, message.Seq(h.log.First())), at.Seq)
	if isLost(err) {
		return at, nil
	}
	byChain := indexByChain(blocks)
	for at.Seq > start && byChain[at.Chain] != nil {
		at = message.Point{Seq: at.Seq - 1, Chain: byChain[at.Chain].Parent}
	}
	return at, err
}
