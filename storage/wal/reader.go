package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"

	"github.com/twothirds-bft/twothirds/storage"
)

// Reader reads the files of a log, for tools that print or verify it. It takes no lock and modifies nothing, so the log
// may be in use, on a read-only disk, or damaged. Its memory use does not depend on the length of the log. A Reader is
// not safe for concurrent use.
type Reader struct {
	log     Log // only its directory, options and ID are used
	numbers []uint64
	extent  Extent
}

// Extent describes the files of a log, as far as a [Reader] has read them.
type Extent struct {
	Version  int   // version of the file format
	Segments int   // number of segment files
	Bytes    int64 // total size of the files, including preallocated space
	Written  int64 // bytes of the files that are in use

	// Closed reports that the log was closed gracefully, or that nothing was written since it was last opened. It is
	// meaningless while the log is in use.
	Closed bool
	// Torn is the number of bytes that an incomplete write has left after the last record. The next Open discards them,
	// which is safe because they were never reported as durable.
	Torn int64
}

// Found is a record and its position. Data is valid until the next iteration.
type Found struct {
	storage.Record
	Segment uint64 // number of the segment file
	Offset  int64  // byte offset of the record in the file
	Head    bool   // the record is one of the copies of the states with which each segment begins

	// Skipped accompanies a *storage.CorruptError. It says that Open, with the options of the reader, tolerates this
	// damage. It is never set without [Options.SkipDamaged].
	Skipped bool
}

// NewReader returns a reader of the log in dir. It fails with storage.ErrNotExist if there is no log.
func NewReader(dir string, opts Options) (*Reader, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	r := &Reader{log: Log{dir: dir, opts: opts.withDefaults()}, extent: Extent{Version: version}}
	numbers, err := listSegments(r.log.opts.FS, dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(numbers) == 0 {
		return nil, fmt.Errorf("%w in %s", storage.ErrNotExist, dir)
	}
	r.numbers = numbers
	return r, err
}

// Extent describes the files that have been read so far. It is complete once the iteration over All has ended.
func (r *Reader) Extent() Extent { return r.extent }

// All yields all records in the order of writing. If durable data is damaged or missing, All yields a
// *storage.CorruptError instead of a record, and continues with the next intact record. Any other error comes from the
// file system and ends the iteration. Iterate only once.
func (r *Reader) All() iter.Seq2[Found, error] {
	return func(yield func(Found, error) bool) {
		infos, err := r.log.layout(r.numbers, true)
		if err != nil {
			yield(Found{}, err)
			return
		}
		for _, p := range infos {
			if d := p.damage(); d != nil && !r.report(d, yield) {
				return
			}
			if !p.absent && p.reason != reasonIrregular && !r.read(p, yield) {
				return
			}
		}
	}
}

// State returns the newest intact state of a slot, or nil if it finds none. It reads only the newest segment, which
// begins with copies of all states, and it skips damage. Use the Reader for nothing else.
func (r *Reader) State(slot uint8) (state []byte) {
	r.numbers = r.numbers[len(r.numbers)-1:]
	for found, err := range r.All() {
		if err == nil && found.Slot == slot {
			state = append([]byte(nil), found.Data...)
		}
	}
	return state
}

func (r *Reader) report(d *damage, yield func(Found, error) bool) bool {
	return yield(Found{Skipped: r.log.skips(d)}, &d.CorruptError)
}

// read yields the records of a segment. It returns false if the iteration must end.
func (r *Reader) read(p segmentInfo, yield func(Found, error) bool) bool {
	w, err := r.log.newWalk(p, true)
	if errors.Is(err, fs.ErrNotExist) {
		return true // Truncate has removed the segment since it was listed
	}
	if d := r.log.openDamage(p, err); d != nil {
		return r.report(d, yield)
	}
	if err != nil {
		yield(Found{}, err)
		return false
	}
	defer w.file.Close()
	r.extent.Segments++
	r.extent.Bytes += w.size
	r.extent.Closed, r.extent.Torn = true, 0
	st, err := w.next()
	for ; err == nil; st, err = w.next() {
		if !r.emit(p.number, &st, yield) {
			return false
		}
	}
	r.extent.Written += w.s.off
	if errors.Is(err, io.EOF) && w.torn && p.newest {
		r.extent.Torn, err = tornBytes(w.src, w.size, w.s.off)
	}
	// The file shrinks if the log is opened concurrently, because Open frees the space after the last record.
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		yield(Found{}, err)
		return false
	}
	return true
}

// emit yields a step, unless it is a mark. It returns false if the caller wants no more.
func (r *Reader) emit(segment uint64, st *step, yield func(Found, error) bool) bool {
	if st.damage != nil {
		return r.report(st.damage, yield)
	}
	head := st.synced == 0 // all other records are written after the head is durable
	r.extent.Closed = st.kind == kindMark || head
	rec := storage.Record{Slot: st.slot, Index: st.index, Data: st.data}
	return st.kind == kindMark || yield(Found{Record: rec, Segment: segment, Offset: st.off, Head: head}, nil)
}

// tornBytes returns the distance from off to the end of the last nonzero byte in the file.
func tornBytes(f io.ReaderAt, size, off int64) (n int64, err error) {
	window := make([]byte, min(windowBytes, max(size-off, 0)))
	for at := off; at < size; at += int64(len(window)) {
		window = window[:min(int64(len(window)), size-at)]
		if err := readAt(f, window, at); err != nil {
			return n, err
		}
		if rest := bytes.TrimRight(window, "\x00"); len(rest) > 0 {
			n = at + int64(len(rest)) - off
		}
	}
	return n, nil
}
