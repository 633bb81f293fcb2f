package logstore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// This file says which blocks the log holds. A replica never claims blocks that it lacks (spec R2, C7).

// Claimed returns the block from which on the log itself says that it has all blocks.
func (s *Store) Claimed() message.Seq { return max(message.Seq(s.number(slotFirst)), s.root.Seq+1) }

// Oldest returns the lowest block of which the log has any record, or 0.
func (s *Store) Oldest() message.Seq { return message.Seq(s.log.First()) }

// First returns the block from which on the replica says that it has all decided blocks.
func (s *Store) First() message.Seq { return message.Seq(s.first.Load()) }

// SetFirst sets First when the replica starts.
func (s *Store) SetFirst(first message.Seq) {
	s.first.Store(uint64(first))
	s.refetching.Store(0)
}

// Refetch raises First while the replica fetches blocks that are missing below first.
func (s *Store) Refetch(first message.Seq) {
	s.refetching.CompareAndSwap(0, s.first.Load())
	s.RaiseFirst(first)
}

// Refetched undoes Refetch once the missing blocks are back. It returns the new First, or 0 if none were missing.
func (s *Store) Refetched() message.Seq {
	first := message.Seq(s.refetching.Load())
	if first != 0 {
		s.SetFirst(first)
	}
	return first
}

// Damaged reports whether the log skipped damaged records when it was opened, as wal.Options.SkipDamaged allows.
func (s *Store) Damaged() bool {
	skipping, ok := s.log.(interface{ Damage() []error })
	if !ok || len(skipping.Damage()) == 0 {
		return false
	}
	s.logger.Warn("the log is damaged, but its hard state is intact, so the replica keeps its vote; check the disk", "err", skipping.Damage()[0])
	return true
}

// follows returns ErrTruncated if the log does not have all executed blocks after seq.
func (s *Store) follows(seq message.Seq) error {
	first := s.first.Load()
	if below := s.refetching.Load(); below != 0 {
		first = min(first, below)
	}
	if uint64(seq)+1 < first {
		return fmt.Errorf("%w: block %d is needed, but the first block is %d", ErrTruncated, seq+1, first)
	}
	return nil
}

// IsLost reports whether an error of reading the log means that the blocks are not there any more.
func IsLost(err error) bool {
	return errors.Is(err, errMissing) || errors.Is(err, storage.ErrCorrupt) || errors.Is(err, storage.ErrTruncated)
}

// checkLost takes the error of reading the checkpoint interval after block from. If blocks there are lost, it stops
// claiming them and returns ErrTruncated.
func (s *Store) checkLost(from message.Seq, err error) error {
	if !IsLost(err) {
		return err
	}
	if first := from - from%s.interval + s.interval + 1; s.follows(from) == nil && s.RaiseFirst(first) {
		s.logger.Error("blocks in the log are lost, so the replica no longer offers them; check the disk", "first", first, "err", err)
		if s.OnLost != nil {
			s.OnLost(first)
		}
	}
	return fmt.Errorf("%w: %w", ErrTruncated, err)
}

// RaiseFirst stops claiming the blocks below first, and reports whether any were claimed.
func (s *Store) RaiseFirst(first message.Seq) bool {
	for {
		old := s.first.Load()
		if old >= uint64(first) {
			return false
		}
		if s.first.CompareAndSwap(old, uint64(first)) {
			return true
		}
	}
}

// Gaps returns the decided blocks above floor and up to top that the log lacks. Those up to the root are among them.
func (s *Store) Gaps(top message.Point, floor message.Seq) ([]recovery.Range, error) {
	gaps, err := FindGaps(top, max(floor, s.root.Seq), s.interval, s.Oldest(), s.Certificate, func(first, last message.Seq) (Index, error) {
		blocks, err := s.blocks(first, last)
		if IsLost(err) {
			return nil, nil
		}
		return IndexOf(blocks), err
	})
	if floor < s.root.Seq {
		gaps = slices.Insert(gaps, 0, recovery.Range{First: floor + 1, Last: s.root.Seq})
	}
	return gaps, err
}
