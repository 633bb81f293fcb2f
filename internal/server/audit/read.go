package audit

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// skippedDamage is damage that a starting replica skips. Only the rest of the log shows whether it still matters.
type skippedDamage struct {
	text          string
	after, before message.Seq // the highest block before it, and the next higher one in the log or 0
}

// savedState says which parts of the state after a block are stored in the log itself.
type savedState struct{ table, snapshot bool }

// The names that pbft.ReadLogged gives to the records that recovery depends on.
const (
	nameTable    = "session table"
	nameSnapshot = "snapshot"
	nameTables   = "places of session tables"
	nameEpochs   = "epoch certificates"
	nameAgain    = "times that the application was mended"
)

// again returns the recovery generation of the next start (spec C6).
func (a *Auditor) again() uint64 { return max(a.log.Again, a.loggedAgain) }

// Read reads the whole log, checks its records and checkpoint certificates, and fills in the Report. Damage is a
// finding and not an error. The error is ErrForeign, that of the context, or that of the file system.
func (a *Auditor) Read(ctx context.Context) (err error) {
	if a.InUse, err = wal.InUse(a.log.Dir); err != nil {
		return err
	}
	n := 0
	for rec, err := range a.reader.All() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if c, damaged := errors.AsType[*storage.CorruptError](err); damaged {
			a.addDamage(c, rec.Skipped)
			continue
		}
		if err != nil {
			return err
		}
		n++
		if n%10_000 == 0 {
			a.progress("block %d", a.Last)
		}
		a.Segment = rec.Segment
		l, err := pbft.ReadLogged(rec.Record)
		if err != nil && a.Owner == nil && a.Faults+len(a.skipped) == 0 {
			return fmt.Errorf("%s is %w", a.log.Dir, ErrForeign)
		}
		if err != nil {
			a.note(Faulty, "%s: the record's checksum is valid, but %v", a.place(rec.Segment, rec.Offset), err)
			if rec.Slot != 0 {
				a.newest[rec.Slot] = pbft.Logged{}
			}
			continue
		}
		a.addRecord(&rec, &l)
	}
	a.finish()
	return nil
}

func (a *Auditor) place(segment uint64, offset int64) string {
	return fmt.Sprintf("%s, offset %d, after block %d", wal.SegmentName(segment), offset, a.Last)
}

// addDamage notes damage to a segment. If a replica would skip it, finish decides whether it is a fault.
func (a *Auditor) addDamage(c *storage.CorruptError, skipped bool) {
	text := a.place(c.Segment, c.Offset) + ": " + c.Reason
	switch {
	case !skipped:
		a.note(MustNotVote, "%s", text)
	case len(a.skipped) == findingsMax:
		a.note(Faulty, "%s", text)
	default:
		a.skipped = append(a.skipped, skippedDamage{text: text, after: a.Last})
	}
}

// finish completes the Report after the last record. The certificates in slots prove the decisions above the last
// stable checkpoint, and that checkpoint itself if the replica crashed before it wrote the entry with its certificate.
func (a *Auditor) finish() {
	a.noteContradiction(a.chain.trace())
	if r := a.newestOf(core.RecordStable); r != nil {
		a.addCheckpoint(r.Message.(*message.CheckpointCert))
	}
	if r := a.newestOf(core.RecordCommit); r != nil {
		a.noteContradiction(a.chain.certify(r.Message.(*message.CommitCert).Point()))
	}
	if r := a.newestOf(core.RecordState); r != nil {
		a.State = r.State
	}
	for _, slot := range slices.Sorted(maps.Keys(a.newest)) {
		if e := a.newest[slot].Record.Evidence; e != nil {
			a.Evidence = append(a.Evidence, e)
		}
	}
	if g := a.log.Genesis; g != nil && g.Origin != nil && (a.Genesis || a.Owner == nil) {
		a.Root = g.RootSeq()
		a.Contiguous = max(a.Contiguous, a.Root+1)
	}
	a.Extent, a.Decided, a.Operations, a.Checkpoints = a.reader.Extent(), a.chain.top.Seq, a.chain.operations, len(a.certs)
	for _, d := range a.skipped {
		switch {
		case d.before > 0 && d.before <= a.Contiguous:
			a.note(Remark, "%s; this is below block %d, the first one that the log claims to hold", d.text, a.Contiguous)
		case d.before > d.after+1 && d.before <= a.chain.top.Seq+1 && !a.chain.lacksAny(d.after+1, d.before-1):
			a.note(Remark, "%s; this no longer matters, because the replica has refetched %s", d.text, blockRange(d.after+1, d.before-1))
		default: // even if no block is lost, the record may have held results or a certificate
			a.note(Faulty, "%s", d.text)
		}
	}
}

func (a *Auditor) noteContradiction(err error) {
	if err != nil {
		a.note(Faulty, "%v", err)
	}
}

// newestOf returns the last value of the slot that holds a kind of record, or nil.
func (a *Auditor) newestOf(kind core.RecordKind) *core.Record {
	for _, l := range a.newest {
		if l.Record.Kind == kind {
			return &l.Record
		}
	}
	return nil
}

func (a *Auditor) addRecord(rec *wal.Found, l *pbft.Logged) {
	switch {
	case rec.Slot != 0:
		a.addSlot(rec, l)
	case l.Name == nameTable || l.Name == nameSnapshot:
		s := a.saved[message.Seq(rec.Index)]
		a.saved[message.Seq(rec.Index)] = savedState{s.table || l.Name == nameTable, s.snapshot || l.Name == nameSnapshot}
	case l.Record.Kind == core.RecordBlock:
		a.addBlock(&l.Record)
	case l.Record.Kind == core.RecordStable:
		a.addStable(rec, l.Record.Message.(*message.CheckpointCert))
	}
}

func (a *Auditor) addSlot(rec *wal.Found, l *pbft.Logged) {
	a.newest[rec.Slot] = *l
	switch {
	case l.Owner != nil:
		a.setOwner(l.Owner)
	case l.Name == nameEpochs:
		a.setEpochs(rec.Data)
	case l.First > 0:
		a.Contiguous = l.First
	case l.Name == nameAgain && len(rec.Data) == 8:
		a.loggedAgain = binary.BigEndian.Uint64(rec.Data)
	case l.Name == nameTables:
		a.tables = a.tables[:0]
		for b := rec.Data; len(b) >= 8; b = b[8:] {
			a.tables = append(a.tables, message.Seq(binary.BigEndian.Uint64(b)))
		}
	}
}

// setOwner records which replica wrote the log. Its cluster determines the root of the hash chain.
func (a *Auditor) setOwner(o *pbft.LogOwner) {
	if a.Owner != nil && *a.Owner == *o {
		return
	}
	a.Owner = o
	if a.chain.top.Seq == 0 {
		a.chain.top = message.Root(o.Cluster)
	}
	if g := a.log.Genesis; g != nil && !a.Genesis {
		if id, members, _ := g.Cluster(); id == o.Cluster { // setup has validated the genesis
			history, _ := g.Epochs(crypto.Ed25519{}, nil)
			a.Genesis, a.validator = true, message.NewDoor(id, members, crypto.Ed25519{}, !g.Unsigned, g.Limits()).For(history)
			if a.chain.top.Seq == 0 {
				a.chain.top = history.Root()
			}
		}
	}
}

func (a *Auditor) addBlock(r *core.Record) {
	h := &r.Block.Header
	for i := len(a.skipped) - 1; i >= 0 && a.skipped[i].before == 0 && h.Seq > a.Last; i-- {
		a.skipped[i].before = h.Seq
	}
	a.Last = max(a.Last, h.Seq)
	if a.First == 0 || h.Seq < a.First {
		a.First = h.Seq
	}
	b := chainLink{parent: r.Parent, seq: h.Seq}
	for i := range r.Block.Payload.Requests {
		req := &r.Block.Payload.Requests[i]
		b.operations += req.Count()
		if req.Type == message.RequestOpen {
			a.addSession(req.Number)
		}
	}
	a.chain.add(r.Parent.Extend(h.Digest()), b)
}

// addSession records when a session was opened. The nonce is the client's clock in nanoseconds. A client may send any
// value, so implausible times are ignored.
func (a *Auditor) addSession(nonce uint64) {
	t := time.Unix(0, int64(min(nonce, 1<<63-1))).UTC()
	if t.Year() < 2020 || t.After(a.now.Add(24*time.Hour)) {
		return
	}
	if a.FirstSession.IsZero() || t.Before(a.FirstSession) {
		a.FirstSession = t
	}
	if t.After(a.LastSession) {
		a.LastSession = t
	}
}

// addStable verifies and adds an entry with the certificate of a stable checkpoint.
func (a *Auditor) addStable(rec *wal.Found, c *message.CheckpointCert) {
	if a.validator != nil {
		if err := a.validator.CheckpointCert(c); err != nil {
			a.note(Faulty, "%s: the certificate of stable checkpoint %d is not valid: %v", a.place(rec.Segment, rec.Offset), c.Seq, err)
			return
		}
	}
	a.addCheckpoint(c)
}

func (a *Auditor) addCheckpoint(c *message.CheckpointCert) {
	a.certs[c.Seq] = &message.CheckpointCert{CheckpointBody: c.CheckpointBody}
	a.Stable = max(a.Stable, c.Seq)
	a.noteContradiction(a.chain.certify(c.Point()))
}
