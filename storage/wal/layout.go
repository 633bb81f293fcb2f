package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"math"

	"github.com/twothirds-bft/twothirds/storage"
)

// endUnknown is the end of a segment that has no successor with an intact header.
const endUnknown = math.MaxInt64

// segmentInfo describes one segment, or a range of missing segments, as far as the file names and segment headers show.
type segmentInfo struct {
	segmentHeader        // if the header is damaged, only the number is set
	end           int64  // where the records end according to the next segment, or endUnknown
	newest        bool   // no segment has a higher number
	absent        bool   // there is no file to read
	reason        string // describes damage that affects the whole file; empty if there is none
}

// damage returns the damage that affects the whole file, or nil.
func (p *segmentInfo) damage() *damage {
	if p.reason == "" {
		return nil
	}
	return &damage{storage.CorruptError{Segment: p.number, Reason: p.reason}, !p.newest}
}

// layout reads the headers of the segments with the given sorted numbers, and sets the ID of the log. If live is set,
// another process may be removing segments. It returns only errors of the file system, and records damage in the
// results.
func (l *Log) layout(numbers []uint64, live bool) ([]segmentInfo, error) {
	var infos []segmentInfo
	for i, number := range numbers {
		if i > 0 && number != numbers[i-1]+1 {
			infos = append(infos, segmentInfo{number: numbers[i-1] + 1, absent: true, reason: reasonMissing})
		}
		p, err := l.readSegmentInfo(number, i == len(numbers)-1)
		if live && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		infos = append(infos, p)
	}
	l.id = l.chooseID(infos)
	for i := range infos {
		p := &infos[i]
		if p.reason == "" && p.log != l.id {
			p.segmentHeader, p.reason = segmentHeader{number: p.number}, "the segment belongs to another log"
		}
		if p.reason == "" && i > 0 && infos[i-1].number+1 == p.number {
			infos[i-1].end = p.previous
		}
	}
	return infos, nil
}

const (
	reasonMissing   = "the segment is missing"
	reasonIrregular = "the segment is not a regular file"
)

// readSegmentInfo reads the header of one segment.
func (l *Log) readSegmentInfo(number uint64, newest bool) (segmentInfo, error) {
	h, reason, err := l.readHeader(number)
	switch {
	case errors.Is(err, errIrregular):
		reason, err = reasonIrregular, nil
	case !newest && l.isDamage(err):
		reason, err = reasonUnreadable(err), nil
	case reason == "" && h.number != number:
		reason = fmt.Sprintf("the file holds segment %d", h.number)
	}
	if reason != "" {
		h = segmentHeader{number: number}
	}
	return segmentInfo{segmentHeader: h, end: endUnknown, newest: newest, reason: reason}, err
}

// chooseID returns the ID of the log, given that some files may belong to other logs. Without SkipDamaged, it takes the
// ID from the oldest intact header. With SkipDamaged, it takes the ID from the newest one, unless no other segment has
// that ID and several agree on another. In that case the newest file belongs to a different log, and its states must
// not be used.
func (l *Log) chooseID(infos []segmentInfo) (id uint64) {
	count := make(map[uint64]int)
	var shared uint64
	for _, p := range infos {
		if p.reason != "" {
			continue
		}
		if !l.opts.SkipDamaged {
			return p.log
		}
		id = p.log
		count[id]++
		if count[id] > 1 {
			shared = id
		}
	}
	if count[shared] > 1 {
		return shared
	}
	return id
}

func (l *Log) readHeader(number uint64) (h segmentHeader, reason string, err error) {
	f, size, err := l.openSegment(number)
	if err != nil {
		return h, "", err
	}
	defer f.Close()
	b := make([]byte, min(size, segmentHeaderBytes))
	if n, err := f.ReadAt(b, 0); n < len(b) {
		return h, "", err
	}
	h, reason = parseSegmentHeader(b)
	return h, reason, nil
}

func (l *Log) openSegment(number uint64) (File, int64, error) {
	return openWithSize(l.opts.FS.Open, fileName(l.dir, number, suffix))
}

// openWithSize opens a file with one of the methods of an FS, and also returns its size.
func openWithSize(open func(path string) (File, error), path string) (File, int64, error) {
	f, err := open(path)
	if err != nil {
		return nil, 0, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}
