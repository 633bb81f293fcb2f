package offline

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// log is what the survey keeps of a log: a few words for each segment, and the newest values of some slots.
type log struct {
	Log

	owner    *logstore.Owner
	segments []segment
	newest   [message.KindCount]message.Message // certificates, not verified
	forked   *core.ForkedError                  // the fork at which its replica has halted, not verified
	damaged  bool
}

// segment says for which blocks a segment has the block or a certificate.
type segment struct {
	number      uint64
	first, last message.Seq
}

// pointOf returns the point that a certificate names.
func pointOf(cert message.Message) message.Point {
	return cert.(interface{ Point() message.Point }).Point()
}

// survey reads a whole log and adds it to s.logs.
func (s *saver) survey(ctx context.Context, dir Log) error {
	r, err := wal.NewReader(dir.Dir, wal.Options{FS: dir.FS, SkipDamaged: true})
	if err != nil {
		return err
	}
	l := &log{Log: dir}
	for rec, err := range r.All() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			if !l.damaged {
				s.Warn("%s is damaged, and only its intact records are used: %v", l.Dir, err)
			}
			l.damaged = true
			if isFatal(err) {
				return err
			}
			continue
		}
		s.note(l, rec.Segment, logstore.FactOf(rec.Record))
	}
	if l.owner != nil && l.owner.Cluster != s.door.Cluster() {
		return fmt.Errorf("%s is a log of cluster %v, and the genesis has id %v; pass the directories and the genesis of one cluster", l.Dir, l.owner.Cluster.Hex(), s.door.Cluster().Hex())
	}
	if l.owner == nil && len(l.segments) == 0 && len(s.Logs) == 1 {
		return fmt.Errorf("no replica has written to %s, or nothing in it is intact", l.Dir)
	}
	s.logs = append(s.logs, l)
	return nil
}

// isFatal reports whether an error of reading a log is no damage, but for instance a missing permission.
func isFatal(err error) bool { return err != nil && !errors.Is(err, storage.ErrCorrupt) }

func (s *saver) note(l *log, number uint64, f logstore.Fact) {
	var seq message.Seq
	s.again = max(s.again, f.Again)
	switch {
	case f.Owner != nil:
		l.owner = f.Owner
	case f.Forked != nil:
		l.forked = f.Forked
	case f.Epochs != nil:
		if history, err := s.door.Epochs().Extend(crypto.Ed25519{}, f.Epochs...); err == nil {
			s.door = s.door.For(history)
		}
	case f.Block != nil:
		seq = f.Block.Header.Seq
	case f.Cert != nil:
		seq, l.newest[f.Cert.Kind()] = pointOf(f.Cert).Seq, f.Cert
	}
	if seq == 0 {
		return
	}
	if n := len(l.segments); n == 0 || l.segments[n-1].number != number {
		l.segments = append(l.segments, segment{number, seq, seq})
		s.Progress("reading %s at block %d", l.Dir, seq)
	}
	last := &l.segments[len(l.segments)-1]
	last.first, last.last = min(last.first, seq), max(last.last, seq)
}

// decided returns the highest block that the newest certificates prove to be decided.
func (s *saver) decided() message.Seq {
	seq := s.door.Epochs().Root().Seq
	for _, l := range s.logs {
		for _, kind := range []message.Kind{message.KindCommitCert, message.KindCheckpointCert} {
			if p, err := backup.CheckProof(s.door, l.newest[kind]); err == nil {
				seq = max(seq, p.Seq)
			}
		}
	}
	return seq
}

// place says where some bytes are in a log.
type place struct {
	log     *log
	segment uint64
	offset  int64
	size    int
}

// placeOf returns the place of the last size bytes of a record.
func placeOf(l *log, rec *wal.Found, size int) place {
	const headerBytes = 32 // of a record, see docs/format.md
	return place{l, rec.Segment, rec.Offset + headerBytes + int64(len(rec.Data)-size), size}
}

// openSegment keeps the segment open that was read last.
type openSegment struct {
	file wal.File
	of   place
}

func (o *openSegment) read(p place) (b []byte, err error) {
	path := filepath.Join(p.log.Dir, wal.SegmentName(p.segment))
	if o.file == nil || o.of.log != p.log || o.of.segment != p.segment {
		o.close()
		file, err := p.log.FS.Open(path)
		if err != nil {
			return nil, fmt.Errorf("%w; if a replica is using the directory, stop it or save from the running cluster", err)
		}
		o.file, o.of = file, p
	}
	b = make([]byte, p.size)
	if n, err := o.file.ReadAt(b, p.offset); n < len(b) {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return b, nil
}

func (o *openSegment) close() {
	if o.file != nil {
		_ = o.file.Close() // it was only read
		o.file = nil
	}
}
