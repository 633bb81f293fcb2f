package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twothirds-bft/twothirds/storage"
)

const damageMax = 100 // Open skips further damage without listing it

// Damage returns the damage that Open skipped because of [Options.SkipDamaged], or nil if there was none. Each error is
// a *storage.CorruptError, and there are at most 100. The list does not say which entries are lost, because a damaged
// record may not show its index: the caller must look for the entries that it needs. The list does not change while the
// log is open, and Damage is safe for concurrent use.
func (l *Log) Damage() []error { return slices.Clone(l.skipped) }

// recover reads an existing log (spec R2). The package documentation gives the reasons for each step.
func (l *Log) recover(numbers []uint64) error {
	if len(numbers) == 0 {
		return fmt.Errorf("%w in %s", storage.ErrNotExist, l.dir)
	}
	infos, err := l.layout(numbers, false)
	if err != nil {
		return err
	}
	for _, p := range infos {
		if err := l.skip(p.damage()); err != nil {
			return err
		}
	}
	var w *walk
	for _, p := range infos {
		if p.absent {
			continue
		}
		if w, err = l.replay(p); err != nil {
			return err
		}
	}
	return l.resume(w.segmentHeader, w.s.off, w.durable)
}

// skip records damage that Open may skip, and returns any other damage as an error. d may be nil.
func (l *Log) skip(d *damage) error {
	switch {
	case d == nil:
	case !l.skips(d):
		return &d.CorruptError
	case len(l.skipped) < damageMax:
		l.skipped = append(l.skipped, &d.CorruptError)
	}
	return nil
}

// replay adds a segment to the log and returns the finished walk. The walk is nil if the file of an older segment
// cannot be opened. States are loaded only from the newest segment, because its head has all of them.
func (l *Log) replay(p segmentInfo) (*walk, error) {
	seg := &segment{number: p.number, key: newKey(l.id, p.number)}
	l.segments = append(l.segments, seg)
	l.present.Add(fileName(l.dir, p.number, suffix))
	if p.reason == reasonIrregular { // it is listed only so that Truncate removes it
		return nil, nil
	}
	w, err := l.newWalk(p, false)
	if d := l.openDamage(p, err); d != nil {
		return nil, l.skip(d)
	}
	if err != nil {
		return nil, err
	}
	defer w.file.Close()
	seg.length = min(w.size, p.end)
	if p.reason != "" {
		seg.length = w.size
	}
	for {
		st, err := w.next()
		if err == nil {
			err = l.skip(st.damage)
		}
		switch {
		case errors.Is(err, io.EOF):
			seg.sort()
			return w, nil
		case err != nil:
			return nil, err
		case st.kind != kindRecord:
		case st.slot == 0:
			seg.entries = append(seg.entries, entry{st.index, uint32(st.off), uint32(st.size)})
		case p.newest:
			l.setState(st.slot, st.data)
		}
	}
}

// resume creates a new segment, which records the end of the last one. It first rewrites and syncs the records that may
// exist only in the page cache. If an earlier write of their pages failed, a sync alone would succeed without writing
// them.
func (l *Log) resume(last segmentHeader, end, durable int64) error {
	f, err := l.opts.FS.OpenReadWrite(fileName(l.dir, last.number, suffix))
	if err != nil {
		return err
	}
	number, previous := last.number+1, end
	if end == last.head { // replace an empty segment, so that restarts without a write do not fill the disk with heads
		number, previous = last.number, last.previous
		l.segments = l.segments[:len(l.segments)-1]
	}
	err = firstError(
		func() error { return rewrite(f, last.number, newKey(l.id, last.number), durable, end) },
		func() error { return f.Truncate(end) }, // the next segment may need that space
		f.Sync,
		l.removeTemps,
		func() error { return l.createSegment(number, previous) },
	)
	err = cmp.Or(err, f.Close())
	if err != nil && l.file != nil {
		_ = l.file.Close()
	}
	return err
}

// rewrite writes the records of a segment between two offsets again, unchanged. It checks each once more, since a disk
// may return different bytes on a second read, and a good record must not be overwritten with bad bytes.
func rewrite(f File, number uint64, k key, from, to int64) error {
	s := scanFrom(f, from, to, k)
	var buf []byte
	for at := from; at < to; {
		_, ok, err := s.next()
		if err != nil {
			return err
		}
		if !ok {
			return &storage.CorruptError{Segment: number, Offset: s.off, Reason: "a record that had been synced is damaged: " + s.reason}
		}
		buf = append(append(buf, s.header[:]...), s.data...)
		if len(buf) < windowBytes && s.off < to {
			continue
		}
		if err := writeAt(f, buf, at); err != nil {
			return err
		}
		at, buf = s.off, buf[:0]
	}
	return nil
}
