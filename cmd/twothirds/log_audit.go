package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// audit goes through a log once, from its first record to its last. It holds the newest states, the checkpoints, and
// the links of the blocks that no certificate has been traced through yet.
type audit struct {
	findings

	log    *setup.FoundLog
	reader *wal.Reader
	inUse  bool
	door   *message.Door // nil if signatures are not to be checked, or the genesis is not that of the log

	owner       *pbft.LogOwner
	newest      map[uint8]pbft.Logged // states by slot
	first, last message.Seq           // blocks
	whole       message.Seq           // from here on all are there, as the replica says; 0 = from the first on
	chain       decidedChain
	stable      message.Seq
	certs       map[message.Seq]*message.CheckpointCert // without their signatures
	skipped     []skippedDamage
	loggedAgain uint64
	tables      []message.Seq // the blocks whose saved session tables count
	saved       map[message.Seq]savedState
	opened      time.Time
	openedLast  time.Time
	segment     uint64 // of the last record
}

// skippedDamage is damage that a start skips. Whether it still matters shows at the end of the log.
type skippedDamage struct {
	text          string
	after, before message.Seq // the highest block before it, and the next higher one in the log or 0
}

// savedState says what the log's entries hold of the state after a block.
type savedState struct{ table, snapshot bool }

// The names by which pbft.ReadLogged and 'log dump' identify the records that a start depends on.
const (
	nameTable    = "session table"
	nameSnapshot = "snapshot"
	nameTables   = "places of session tables"
	nameAgain    = "times that the application was mended"
)

// readOptions make a reader classify damage as a start does.
var readOptions = wal.Options{SkipDamaged: true}

func newAudit(l *setup.FoundLog) (*audit, error) {
	r, err := wal.NewReader(l.Dir, readOptions)
	if err != nil {
		return nil, &exitError{exitFailed, err.Error()}
	}
	a := &audit{
		log: l, reader: r, newest: make(map[uint8]pbft.Logged), chain: decidedChain{links: make(map[message.Digest]chainLink)},
		certs: make(map[message.Seq]*message.CheckpointCert), saved: make(map[message.Seq]savedState),
	}
	a.inUse, err = wal.InUse(l.Dir)
	return a, err
}

// again returns the recovery generation of the next start (spec C6).
func (a *audit) again() uint64 { return max(a.log.Again, a.loggedAgain) }

// run reads the log. Its error is the file system's, or says that it was interrupted.
func (a *audit) run(ctx context.Context) error {
	line := newProgress()
	defer line.clear()
	n := 0
	for rec, err := range a.reader.All() {
		if ctx.Err() != nil {
			return &exitError{code: exitInterrupted}
		}
		if c, damaged := errors.AsType[*storage.CorruptError](err); damaged {
			a.damage(c, rec.Skipped)
			continue
		}
		if err != nil {
			return err
		}
		if n++; n%10_000 == 0 {
			line.show("block %d", a.last)
		}
		a.segment = rec.Segment
		l, err := pbft.ReadLogged(rec.Record)
		if err != nil && a.owner == nil && a.faults+len(a.skipped) == 0 {
			return &exitError{exitUsage, fmt.Sprintf("%s is the log of no replica: something else wrote it", a.log.Dir)}
		}
		if err != nil {
			a.note(faulty, "%s: the record is whole, but %v", a.place(rec.Segment, rec.Offset), err)
			if rec.Slot != 0 {
				a.newest[rec.Slot] = pbft.Logged{}
			}
			continue
		}
		a.take(&rec, &l)
	}
	a.end()
	return nil
}

func (a *audit) place(segment uint64, offset int64) string {
	return fmt.Sprintf("%s, offset %d, after block %d", wal.SegmentName(segment), offset, a.last)
}

// damage takes in damage to the files of the log.
func (a *audit) damage(c *storage.CorruptError, skipped bool) {
	text := a.place(c.Segment, c.Offset) + ": " + c.Reason
	switch {
	case !skipped:
		a.note(mustNotVote, "%s", text)
	case len(a.skipped) == findingsMax:
		a.note(faulty, "%s", text)
	default:
		a.skipped = append(a.skipped, skippedDamage{text: text, after: a.last})
	}
}

// end takes in what the newest states prove: what is decided above the last stable checkpoint, and that one itself, if
// a crash came between the state and the entry with its certificate. Then it is known which damage still matters.
func (a *audit) end() {
	a.contradiction(a.chain.trace())
	if r := a.newestOf(core.RecordStable); r != nil {
		a.checkpoint(r.Message.(*message.CheckpointCert))
	}
	if r := a.newestOf(core.RecordCommit); r != nil {
		a.contradiction(a.chain.certify(r.Message.(*message.CommitCert).Point()))
	}
	for _, d := range a.skipped {
		switch {
		case d.before > 0 && d.before <= a.whole:
			a.note(remark, "%s; this is below block %d, the first one that the log claims to hold", d.text, a.whole)
		case d.before > d.after+1 && d.before <= a.chain.top.Seq+1 && !a.chain.lacksAny(d.after+1, d.before-1):
			a.note(remark, "%s; this no longer matters, because the replica has refetched %s", d.text, blockRange(d.after+1, d.before-1))
		default: // even if no block is lost, the record may have held results or a certificate
			a.note(faulty, "%s", d.text)
		}
	}
}

func (a *audit) contradiction(err error) {
	if err != nil {
		a.note(faulty, "%v", err)
	}
}

// newestOf returns the newest state of a kind, nil if there is none.
func (a *audit) newestOf(kind core.RecordKind) *core.Record {
	for _, l := range a.newest {
		if l.Record.Kind == kind {
			return &l.Record
		}
	}
	return nil
}

// hardState returns what binds the replica, nil if it has not taken part yet.
func (a *audit) hardState() *core.HardState {
	if r := a.newestOf(core.RecordState); r != nil {
		return r.State
	}
	return nil
}

// take takes in one record.
func (a *audit) take(rec *wal.Found, l *pbft.Logged) {
	switch {
	case rec.Slot != 0:
		a.state(rec, l)
	case l.Name == nameTable || l.Name == nameSnapshot:
		s := a.saved[message.Seq(rec.Index)]
		a.saved[message.Seq(rec.Index)] = savedState{s.table || l.Name == nameTable, s.snapshot || l.Name == nameSnapshot}
	case l.Record.Kind == core.RecordBlock:
		a.block(&l.Record)
	case l.Record.Kind == core.RecordStable:
		a.certified(rec, l.Record.Message.(*message.CheckpointCert))
	}
}

// state takes in a value of a state.
func (a *audit) state(rec *wal.Found, l *pbft.Logged) {
	switch a.newest[rec.Slot] = *l; {
	case l.Owner != nil:
		a.own(l.Owner)
	case l.First > 0:
		a.whole = l.First
	case l.Name == nameAgain && len(rec.Data) == 8:
		a.loggedAgain = binary.BigEndian.Uint64(rec.Data)
	case l.Name == nameTables:
		a.tables = a.tables[:0]
		for b := rec.Data; len(b) >= 8; b = b[8:] {
			a.tables = append(a.tables, message.Seq(binary.BigEndian.Uint64(b)))
		}
	}
}

// own takes in whose log it is, from which the beginning of its chain follows.
func (a *audit) own(o *pbft.LogOwner) {
	if a.owner != nil && *a.owner == *o {
		return
	}
	a.owner = o
	if a.chain.top.Seq == 0 {
		a.chain.top = message.Root(o.Cluster)
	}
	if g := a.log.Genesis; g != nil && a.genesisID() == o.Cluster {
		_, members, _ := g.Cluster()
		a.door = message.NewDoor(o.Cluster, members, crypto.Ed25519{}, !g.Unsigned, g.Limits())
	}
}

func (a *audit) block(r *core.Record) {
	h := &r.Block.Header
	for i := len(a.skipped) - 1; i >= 0 && a.skipped[i].before == 0 && h.Seq > a.last; i-- {
		a.skipped[i].before = h.Seq
	}
	if a.last = max(a.last, h.Seq); a.first == 0 || h.Seq < a.first {
		a.first = h.Seq
	}
	b := chainLink{parent: r.Parent, seq: h.Seq}
	for i := range r.Block.Payload.Requests {
		req := &r.Block.Payload.Requests[i]
		b.operations += req.Count()
		if req.Type == message.RequestOpen {
			a.openedAt(req.Number)
		}
	}
	a.chain.add(r.Parent.Extend(h.Digest()), b)
}

// openedAt takes in the nonce of an opening, which is the client's clock in nanoseconds. A client may say anything, so
// what lies in the future counts for nothing.
func (a *audit) openedAt(nonce uint64) {
	t := time.Unix(0, int64(min(nonce, 1<<63-1))).UTC()
	if t.Year() < 2020 || t.After(time.Now().Add(24*time.Hour)) {
		return
	}
	if a.opened.IsZero() || t.Before(a.opened) {
		a.opened = t
	}
	if t.After(a.openedLast) {
		a.openedLast = t
	}
}

// certified takes in an entry with the certificate of a stable checkpoint.
func (a *audit) certified(rec *wal.Found, c *message.CheckpointCert) {
	if a.door != nil {
		if err := a.door.CheckpointCert(c); err != nil {
			a.note(faulty, "%s: the certificate of stable checkpoint %d is not valid: %v", a.place(rec.Segment, rec.Offset), c.Seq, err)
			return
		}
	}
	a.checkpoint(c)
}

func (a *audit) checkpoint(c *message.CheckpointCert) {
	a.certs[c.Seq] = &message.CheckpointCert{CheckpointBody: c.CheckpointBody}
	a.stable = max(a.stable, c.Seq)
	a.contradiction(a.chain.certify(c.Point()))
}
