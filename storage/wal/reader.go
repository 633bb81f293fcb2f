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

// Reader reads the files of a log as they are, for tools that show or check one. It locks, changes and repairs nothing,
// so the log may be in use, on a read-only disk, or a damaged copy. How much memory it takes does not depend on the
// log's length. It is for one goroutine.
type Reader struct {
	log     Log // only its folder, options and id are used
	numbers []uint64
	found   Extent
}

// Extent is what a [Reader] has found out about the files of a log.
type Extent struct {
	Version  int   // of the format
	Segments int   // files
	Bytes    int64 // of the files, with the space that is reserved for what is to come
	Written  int64 // bytes of the files that are in use

	// Closed says that the log ended in good order, or that nothing was written since it was opened. It means nothing
	// while the log is in use.
	Closed bool
	// Torn is how many bytes an unfinished write has left behind the last record. The next Open removes them: nobody
	// was told of what they held.
	Torn int64
}

// Found is a record and where it is. Data is valid until the next record is asked for.
type Found struct {
	storage.Record
	Segment uint64 // number of the file
	Offset  int64  // where the record begins in it, in bytes
	Head    bool   // a copy of a state, with which each segment begins

	// Skipped accompanies a *storage.CorruptError. It says that Open, with the options of the reader, tolerates this
	// damage. It is never set without [Options.SkipDamaged].
	Skipped bool
}

// NewReader returns a reader of the log in a folder. It fails with storage.ErrNotExist if there is none.
func NewReader(dir string, opts Options) (*Reader, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	r := &Reader{log: Log{dir: dir, opts: opts.withDefaults()}, found: Extent{Version: version}}
	numbers, err := listSegments(r.log.opts.FS, dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(numbers) == 0 {
		return nil, fmt.Errorf("%w in %s", storage.ErrNotExist, dir)
	}
	r.numbers = numbers
	return r, err
}

// Extent returns what is known of the files: all of it after the last record.
func (r *Reader) Extent() Extent { return r.found }

// All yields all records in the order of writing. With a *storage.CorruptError there is no record: something that had
// been durable is damaged or missing, and the next whole record follows. Any other error is the file system's, and ends
// it. Range over it once.
func (r *Reader) All() iter.Seq2[Found, error] {
	return func(yield func(Found, error) bool) {
		pieces, err := r.log.layout(r.numbers, true)
		if err != nil {
			yield(Found{}, err)
			return
		}
		for _, p := range pieces {
			if d := p.damage(); d != nil && !r.report(d, yield) {
				return
			}
			if !p.absent && !r.read(p, yield) {
				return
			}
		}
	}
}

func (r *Reader) report(d *damage, yield func(Found, error) bool) bool {
	return yield(Found{Skipped: r.log.skips(d)}, &d.CorruptError)
}

// read yields the records of a segment. It returns false if they are to be the last.
func (r *Reader) read(p piece, yield func(Found, error) bool) bool {
	w, err := r.log.newWalk(p, true)
	if errors.Is(err, fs.ErrNotExist) {
		return true // Truncate has removed it since
	}
	if d := r.log.unopened(p, err); d != nil {
		return r.report(d, yield)
	}
	if err != nil {
		yield(Found{}, err)
		return false
	}
	defer w.file.Close()
	r.found.Segments++
	r.found.Bytes += w.size
	r.found.Closed, r.found.Torn = true, 0
	st, err := w.next()
	for ; err == nil; st, err = w.next() {
		if !r.emit(p.number, &st, yield) {
			return false
		}
	}
	r.found.Written += w.s.off
	if errors.Is(err, io.EOF) && w.torn && p.newest {
		r.found.Torn, err = remains(w.src, w.size, w.s.off)
	}
	// The file gets shorter if the log is opened meanwhile, which cuts off what is behind the last record.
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
	r.found.Closed = st.kind == kindMark || head
	rec := storage.Record{Slot: st.slot, Index: st.index, Data: st.data}
	return st.kind == kindMark || yield(Found{Record: rec, Segment: segment, Offset: st.off, Head: head}, nil)
}

// remains returns how far the bytes after off reach that are not zero.
func remains(f io.ReaderAt, size, off int64) (n int64, err error) {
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
