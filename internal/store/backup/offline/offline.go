// Package offline makes a backup from the directories of replicas (spec K2). It never locks or changes them, and trusts
// nothing in them: they may be damaged, incomplete, or copied at different moments.
//
// It first reads each log once, to learn which blocks each segment holds (survey.go). It then chooses a snapshot
// (snapshots.go), follows the chain from there through a window of bounded size (chain.go), and adds the blocks that
// are only prepared (prepared.go).
package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// ErrIncomplete means that the directories prove blocks to be decided that cannot be reached from any snapshot.
var ErrIncomplete = errors.New("decided blocks are missing")

// ErrUnproven means that the directories cannot show that the backup has every acknowledged operation (spec K2).
var ErrUnproven = errors.New("the backup may lack acknowledged operations")

// ErrForked means that the directories hold conflicting decisions (spec K2).
var ErrForked = errors.New("the cluster has forked")

// Log is the log directory of a replica.
type Log struct {
	Dir string
	FS  wal.FS // nil means the operating system's
}

// Config says what to save.
type Config struct {
	Genesis *message.Genesis
	Epochs  *message.Epochs // as far as they are known; nil means only the founders
	Logs    []Log
	// Accept is the snapshot with which the operator has begun the current recovery generation, or 0 (spec C6).
	Accept message.Seq
	// Trust is the root of a snapshot that is used although no checkpoint certificate confirms it, or zero (spec C7).
	Trust message.Digest
	// Oldest begins the backup with the oldest state from which the logs lead as far, so that it has more history. Such a
	// backup is for audits, so ErrUnproven is only a warning.
	Oldest bool
	// Partial turns ErrIncomplete and ErrUnproven into warnings.
	Partial bool
	// Progress gets a line for a status display, and Warn a sentence that the operator should read. Neither may be nil.
	Progress, Warn func(format string, args ...any)
}

// saver is the state of one call of Save.
type saver struct {
	Config

	door  *message.Door // of the newest epoch that any log proves
	logs  []*log
	again uint64 // the newest recovery generation in any log
	file  openSegment
}

// Save writes a backup with the newest state that the logs prove together.
func Save(ctx context.Context, out io.Writer, cfg Config) (backup.Summary, error) {
	history, err := cfg.Genesis.Epochs(crypto.Ed25519{}, nil)
	if err != nil {
		return backup.Summary{}, err
	}
	s := &saver{Config: cfg, door: backup.Validator(cfg.Genesis, cmp.Or(cfg.Epochs, history))}
	defer s.file.close()
	for _, l := range cfg.Logs {
		if err := s.survey(ctx, Log{l.Dir, cmp.Or(l.FS, wal.OS)}); err != nil {
			return backup.Summary{}, err
		}
	}
	if err := s.checkForks(ctx); err != nil {
		return backup.Summary{}, err
	}
	w, err := backup.NewWriter(out, cfg.Genesis)
	if err != nil {
		return backup.Summary{}, err
	}
	if err := s.write(ctx, w); err != nil {
		return w.Summary(), err
	}
	if err := s.checkProven(w.Summary().Last.Seq); err != nil {
		return w.Summary(), err
	}
	err = w.Close()
	return w.Summary(), err
}

// checkForks fails if two directories have decided different blocks, because only the operator can choose a branch.
func (s *saver) checkForks(ctx context.Context) error {
	if len(s.logs) < 2 {
		return nil
	}
	s.Progress("comparing the decisions of the directories")
	var logs []forensics.Log
	for _, l := range s.logs {
		logs = append(logs, forensics.Dir(ctx, l.FS, l.Dir))
	}
	f, err := forensics.FindFork(s.door, logs)
	if f == nil {
		return err
	}
	return fmt.Errorf("%w at block %d: %s has decided %v, and %s has decided %v; find the culprits with 'twothirds evidence export', "+
		"and save from the directories of one branch", ErrForked, f.Parted, s.logs[f.Logs[0]].Dir, f.Points[0], s.logs[f.Logs[1]].Dir, f.Points[1])
}

// checkProven fails if operations may have been acknowledged that a backup up to last lacks, unless the operator accepts
// that.
func (s *saver) checkProven(last message.Seq) error {
	var doubts []error
	for _, l := range s.logs {
		if e := l.forked; e != nil { // a later epoch excuses none, since one branch may have changed its members
			doubts = append(doubts, fmt.Errorf("%w: %s has recorded a fork in epoch %d: its replica decided %v, but others certified %v; "+
				"the backup holds only one branch, so read docs/forks.md before you restore it", ErrUnproven, l.Dir, e.Epoch, e.Decided, e.Other))
		}
	}
	intact := slices.DeleteFunc(slices.Clone(s.logs), func(l *log) bool { return l.damaged })
	if !s.isQuorum(intact) {
		// The logs of one branch need not show a fork, so the advice must be right without knowing of one.
		doubts = append(doubts, fmt.Errorf("%w after block %d; to include them, pass intact directories of a quorum of the members of epoch %d, "+
			"but after a fork leave out all suspected members and the other branch, even if no quorum remains", ErrUnproven, last, s.door.Members().Epoch()))
	}
	if !s.Partial && !s.Oldest {
		return errors.Join(doubts...)
	}
	for _, doubt := range doubts {
		s.Warn("%v", doubt)
	}
	return nil
}

func (s *saver) write(ctx context.Context, w *backup.Writer) error {
	if err := w.Epochs(s.door.Epochs()); err != nil {
		return err
	}
	decided, err := s.writeSnapshot(ctx, w)
	if err != nil {
		return err
	}
	decided = max(decided, s.decided())
	c := &chain{saver: s, at: w.Summary().Last}
	err = c.follow(ctx, func(blocks []*block, proof message.Message) error {
		s.Progress("saving block %d of %d", c.at.Seq, decided)
		return s.writeBlocks(ctx, w, blocks, len(blocks), proof)
	})
	if err != nil {
		return err
	}
	if err := c.writePrepared(ctx, w); err != nil {
		return err
	}
	return s.checkComplete(w.Summary().Last.Seq, decided)
}

// checkComplete reports decided blocks that the backup lacks. An intact log may lack the last few, because a replica
// can learn that a block is decided before it has the block (spec M5). That excuse does not cover blocks of past
// epochs: the members that have acknowledged them need not be among the current quorum (spec K2).
func (s *saver) checkComplete(last, decided message.Seq) error {
	damaged := false
	for _, l := range s.logs {
		damaged = damaged || l.damaged
	}
	switch root := s.door.Epochs().Root().Seq; {
	case last >= decided:
	case s.Partial || !damaged && last >= root && decided-last <= s.Genesis.Interval:
		s.Warn("block %d is decided, but the backup ends at block %d, because no directory has the next one", decided, last)
	case last < root:
		return fmt.Errorf("%w: epoch %d begins after block %d, but the directories reach only block %d; the voters of the epoch before have the rest",
			ErrIncomplete, s.door.Members().Epoch(), root, last)
	default:
		return fmt.Errorf("%w: block %d is decided, but the directories reach only block %d: none has the next block with a certificate, or a later certified snapshot",
			ErrIncomplete, decided, last)
	}
	return nil
}

// The bounds of one record of blocks. A single block may be longer.
const (
	recordBytes  = 1 << 20
	recordBlocks = 256
)

// writeBlocks copies the first n of some blocks, of which the last is the one that proof certifies.
func (s *saver) writeBlocks(ctx context.Context, w *backup.Writer, blocks []*block, n int, proof message.Message) error {
	links := make([]message.Digest, len(blocks))
	for i, b := range blocks {
		links[i] = b.header.Digest()
	}
	var batch []message.BlockData
	size := 0
	for i, b := range blocks[:n] {
		raw, err := s.file.read(b.payload)
		if err != nil {
			return err
		}
		batch, size = append(batch, message.BlockData{Header: b.header, Raw: raw}), size+len(raw)
		if size < recordBytes && len(batch) < recordBlocks && i+1 < n {
			continue
		}
		if err := cmp.Or(ctx.Err(), w.Blocks(batch, links[i+1:], proof)); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	return nil
}
