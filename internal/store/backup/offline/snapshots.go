package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore/view"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// start is a state with which a backup can begin: a certified snapshot, or the genesis if cert is nil. Snapshots that
// are stored inside a log have no certificate, and a log that has them is not compacted (spec C5).
type start struct {
	point  message.Point
	cert   *message.SnapshotCert
	copies []*snapshot.Snapshot // each may have damaged chunks
}

// writeSnapshot writes the snapshot with which the backup begins, if any. It returns the block of the newest snapshot
// certificate, even if that snapshot is lost.
func (s *saver) writeSnapshot(ctx context.Context, w *backup.Writer) (newest message.Seq, err error) {
	var dirs []recovery.Files
	var views []view.Files
	defer func() {
		for _, v := range views {
			v.Close()
		}
	}()
	for _, l := range s.logs {
		dir, err := view.Open(l.FS, l.Dir)
		if err != nil {
			return 0, err
		}
		views = append(views, dir)
		dirs = append(dirs, recovery.Files{Files: dir, Door: func() *message.Door { return s.door }})
	}
	starts, err := certified(dirs)
	if err != nil {
		return 0, err
	}
	if len(starts) > 0 {
		newest = starts[0].point.Seq
	}
	if starts, err = s.confirmed(ctx, starts, dirs); err != nil {
		return newest, err
	}
	genesis := s.genesis(dirs, w.Summary().Last)
	from, err := s.choose(ctx, starts, genesis)
	if err == nil && s.ofPastEpoch(from) && from.point.Seq != s.Accept {
		from, err = s.preferCurrent(ctx, from, slices.DeleteFunc(slices.Clone(starts), s.ofPastEpoch), genesis)
	}
	if err == nil && s.Oldest {
		from, err = s.oldest(ctx, from, append(starts, genesis))
	}
	if err != nil {
		return newest, err
	}
	if from.cert == nil {
		return newest, s.writeOrigin(ctx, w, from)
	}
	if s.outdated(from) && from.point.Seq != s.Accept {
		s.Warn("the snapshot of block %d is from before the recovery generation (again) became %d, so errors from before that block remain", from.point.Seq, s.again)
	}
	if err := w.Snapshot(from.cert, &from.copies[0].Manifest); err != nil {
		return newest, err
	}
	return newest, s.readChunks(ctx, from, "saving", w.Chunk)
}

// genesis returns the state at the root. In a restored cluster, that needs the backup on which it was founded (spec
// K8).
func (s *saver) genesis(dirs []recovery.Files, root message.Point) start {
	from := start{point: root}
	for i := 0; s.Genesis.Origin != nil && i < len(dirs); i++ {
		if file, err := recovery.OpenOrigin(dirs[i], s.Genesis.Origin); err == nil { // the view owns the file
			from.copies = append(from.copies, file)
		}
	}
	return from
}

// writeOrigin writes the backup on which the cluster was founded, if there is one.
func (s *saver) writeOrigin(ctx context.Context, w *backup.Writer, from start) error {
	if s.Genesis.Origin == nil {
		return nil
	}
	if len(from.copies) == 0 {
		return errors.New("the cluster was founded on a backup, and no directory has that backup (files/origin) or a certified snapshot; " +
			"install it with 'twothirds backup restore --config node.toml --join'")
	}
	if err := w.Origin(&from.copies[0].Manifest); err != nil {
		return err
	}
	return s.readChunks(ctx, from, "saving", w.Chunk)
}

// certified returns the snapshots of which any directory has a certificate, newest first.
func certified(dirs []recovery.Files) (list []start, err error) {
	for _, dir := range dirs {
		certs, err := dir.Certs()
		if err != nil {
			return nil, err
		}
		for _, cert := range certs {
			if i := slices.IndexFunc(list, func(s start) bool { return s.cert.Seq == cert.Seq && s.cert.Root == cert.Root }); i < 0 {
				list = append(list, start{point: message.Point{Seq: cert.Seq}, cert: cert})
			} else if cert.Epoch > list[i].cert.Epoch {
				list[i].cert = cert
			}
		}
	}
	for i := range list {
		s := &list[i]
		for _, dir := range dirs {
			file, err := snapshot.Open(dir, s.cert.Seq) // the view owns the file
			if err != nil && !recovery.IsDamage(err) {
				return nil, err
			}
			if err == nil && file.Root() == s.cert.Root {
				s.point, s.copies = file.Point, append(s.copies, file)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b start) int { return cmp.Compare(b.point.Seq, a.point.Seq) })
	return list, nil
}

// outdated reports whether a state is a snapshot of an earlier recovery generation. Only its file shows that, so a lost
// snapshot is not outdated.
func (s *saver) outdated(from start) bool {
	return from.cert != nil && len(from.copies) > 0 && from.copies[0].Again < s.again
}

// choose returns the newest intact snapshot, which leads at least as far as any other. If that is of an earlier
// recovery generation, it follows the order of a starting replica among the states that lead as far (spec C6).
func (s *saver) choose(ctx context.Context, starts []start, genesis start) (start, error) {
	var outdated []start
	for _, from := range starts {
		switch err := s.readChunks(ctx, from, "checking", func([]byte) error { return nil }); {
		case errors.Is(err, snapshot.ErrDamaged):
			s.Warn("the snapshot of block %d is not used: %v", from.point.Seq, err)
		case err != nil:
			return start{}, err
		case !s.outdated(from) || from.point.Seq == s.Accept:
			return s.furthest(ctx, append(outdated, from))
		default:
			outdated = append(outdated, from)
		}
	}
	if s.Genesis.Origin != nil && len(genesis.copies) == 0 && len(outdated) > 0 {
		return s.furthest(ctx, outdated)
	}
	return s.furthest(ctx, append(outdated, genesis))
}

func (s *saver) ofPastEpoch(from start) bool {
	return from.cert != nil && from.cert.Epoch < s.door.Members().Epoch()
}

// preferCurrent replaces a snapshot that only a past epoch has certified, if a state that needs no retired key leads as
// far (spec K10). In a later generation that cannot be the genesis, because the cluster may have begun anew from an
// accepted snapshot (spec C6).
func (s *saver) preferCurrent(ctx context.Context, past start, current []start, genesis start) (start, error) {
	other, err := s.choose(ctx, current, genesis)
	if err != nil || s.outdated(other) || other.cert == nil && (s.again > 0 || s.Genesis.Origin != nil && len(genesis.copies) == 0) {
		return past, err
	}
	return s.furthest(ctx, []start{past, other})
}

// oldest returns the last of the intact states, listed newest first, that lead as far as a chosen one. Blocks before an
// accepted snapshot do not lead to the cluster's state (spec C6).
func (s *saver) oldest(ctx context.Context, chosen start, starts []start) (start, error) {
	list := []start{chosen}
	for _, from := range starts {
		if from.point.Seq >= chosen.point.Seq || from.point.Seq < s.Accept || s.outdated(from) {
			continue
		}
		var err error
		if from.cert != nil || s.Genesis.Origin != nil {
			err = s.readChunks(ctx, from, "checking", func([]byte) error { return nil })
		}
		if err == nil {
			list = append(list, from)
		} else if !errors.Is(err, snapshot.ErrDamaged) {
			return start{}, err
		}
	}
	return s.furthest(ctx, list)
}

// furthest returns the state from which the logs lead furthest, and among equals the last in the list.
func (s *saver) furthest(ctx context.Context, list []start) (best start, err error) {
	if len(list) == 1 {
		return list[0], nil
	}
	var most message.Seq
	for _, from := range list {
		c := &chain{saver: s, at: from.point}
		if err := c.follow(ctx, func([]*block, message.Message) error { return nil }); err != nil {
			return start{}, err
		}
		if c.at.Seq >= most {
			best, most = from, c.at.Seq
		}
	}
	return best, nil
}

// readChunks calls f with each chunk of a snapshot, from the first copy in which it is intact.
func (s *saver) readChunks(ctx context.Context, from start, verb string, f func([]byte) error) error {
	if len(from.copies) == 0 {
		return fmt.Errorf("%w: no directory has its file", snapshot.ErrDamaged)
	}
	count := len(from.copies[0].Chunks)
	for i := range count {
		s.Progress("%s the snapshot of block %d: %d of %d MiB", verb, from.point.Seq, i, count)
		chunk, err := from.chunk(i)
		if err = cmp.Or(ctx.Err(), err); err == nil {
			err = f(chunk)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *start) chunk(i int) ([]byte, error) {
	for _, file := range s.copies {
		if chunk, err := file.Chunk(i); !recovery.IsDamage(err) {
			return chunk, err
		}
	}
	return nil, fmt.Errorf("%w: no directory has an intact copy of chunk %d", snapshot.ErrDamaged, i)
}
