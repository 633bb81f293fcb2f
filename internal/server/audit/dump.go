package audit

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Record describes one record of a log. Its JSON form is the output of 'twothirds log dump --json'.
type Record struct {
	Kind     string    `json:"record"`
	Segment  string    `json:"segment"` // the name of the file
	Offset   int64     `json:"offset"`
	Block    uint64    `json:"block,omitempty"` // the block that the record refers to
	Epoch    uint64    `json:"epoch,omitempty"`
	View     *uint64   `json:"view,omitempty"`
	Chain    string    `json:"chain,omitempty"` // the chain's digest at the block
	Parent   string    `json:"parent,omitempty"`
	Signers  []uint32  `json:"signers,omitempty"`
	Requests []Request `json:"requests,omitempty"`
	Note     string    `json:"note,omitempty"`
}

// Damage is the Kind of a Record that cannot be read.
const Damage = "damage"

// Request is a client's request in a block.
type Request struct {
	Client     string      `json:"client"`            // the client's public key
	Session    string      `json:"session,omitempty"` // BLOCK.POSITION of the request that opened it; empty if this request opens it
	Number     uint64      `json:"number"`
	Operations []Operation `json:"operations,omitempty"`
	Queries    []Operation `json:"queries,omitempty"` // of a read that was ordered, which changes nothing (spec Q3)
	Engine     string      `json:"engine,omitempty"`  // describes a request that never reaches the application
}

// Operation is an operation or a query of a request. Text is set if it is valid UTF-8, and Hex otherwise.
type Operation struct {
	Text string `json:"text,omitempty"`
	Hex  string `json:"hex,omitempty"`
	Data []byte `json:"-"`
}

// Records calls visit for each record about the blocks from first to last, in the order of writing, and for each
// damaged record. Records that refer to no block are included only if first is 0 and last is math.MaxUint64. A Record
// is valid only during the call. The error is that of visit, of the context or of the file system.
func (a *Auditor) Records(ctx context.Context, first, last uint64, visit func(*Record) error) error {
	firstSegment, damaged := uint64(0), false
	for rec, err := range a.reader.All() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var r Record
		c, corrupt := errors.AsType[*storage.CorruptError](err)
		switch {
		case corrupt:
			r = Record{Kind: Damage, Segment: wal.SegmentName(c.Segment), Offset: c.Offset, Note: c.Reason}
		case err != nil:
			return err
		case !damaged && rec.Slot == 0 && rec.Index > last && rec.Index-last > 2*message.IntervalMax:
			// Blocks are logged at most two intervals above the stable checkpoint, and never below it unless they are
			// refetched after damage. No block in the range can follow.
			return nil
		default:
			if firstSegment = cmp.Or(firstSegment, rec.Segment); rec.Head && rec.Segment != firstSegment {
				continue // each segment begins with a copy of all slots
			}
			if r = decode(&rec, first, last); r.Kind == "" {
				continue
			}
		}
		damaged = damaged || r.Kind == Damage
		if err := visit(&r); err != nil {
			return err
		}
	}
	return nil
}

// decode describes a record. It returns the zero Record for one that Records omits.
func decode(rec *wal.Found, first, last uint64) Record {
	if rec.Slot == 0 && (rec.Index < first || rec.Index > last) {
		return Record{}
	}
	l, err := pbft.ReadLogged(rec.Record)
	if rec.Slot != 0 && l.Record.Kind == core.RecordStable {
		return Record{} // the same certificate follows as an entry
	}
	r := Record{Kind: Damage}
	if err != nil {
		r.Note = err.Error()
	} else {
		r = describe(&l)
		if l.Name == nameEpochs {
			r.setEpochCerts(rec.Data)
		}
		if rec.Slot == 0 {
			r.Block = rec.Index
		}
		if r.Block < first || r.Block > last || r.Block == 0 && last != math.MaxUint64 {
			return Record{}
		}
	}
	r.Segment, r.Offset = wal.SegmentName(rec.Segment), rec.Offset
	return r
}

func describe(l *pbft.Logged) Record {
	r := Record{Kind: l.Name, Note: l.Note, Epoch: uint64(epochOf(l.Record.Message))}
	if o := l.Owner; o != nil {
		r.Note = fmt.Sprintf("replica %d of cluster %v, protocol %d", o.Replica, o.Cluster.Hex(), o.Version)
		if o.Learner {
			r.Note += ", a learner"
		}
	}
	if b := l.Record.Block; b != nil {
		h := &b.Header
		r.Epoch = uint64(h.Epoch)
		r.setPosition(h.View, message.Point{Seq: h.Seq, Chain: l.Record.Parent.Extend(h.Digest())})
		r.Parent, r.Requests = hex.EncodeToString(l.Record.Parent[:]), describeRequests(b.Payload)
	}
	if h := l.Record.State; h != nil {
		r.Epoch = uint64(h.Epoch)
		r.setPosition(h.View, h.Tip)
		r.Note = fmt.Sprintf("base %d, last COMMIT %d, stable checkpoint %d", h.Base.Seq, h.Commit.Seq, h.Low.Seq)
		if h.Over {
			r.Note += ", sends no more PREPAREs in this view"
		}
		if h.Stopped {
			r.Note += ", stopped gracefully"
		}
	}
	if e := l.Record.Evidence; e != nil {
		r.Epoch = uint64(e.Epoch())
		r.View, r.Note = new(uint64(e.View())), fmt.Sprintf("replica %d signed %s", e.Culprit, e.Kind.Proves())
	}
	if e := l.Record.Forgotten; e != nil {
		r.Note = e.Error()
	}
	if e := l.Record.Forked; e != nil {
		r.Epoch, r.Note = uint64(e.Epoch), e.Error()
	}
	r.setMessage(l.Record.Message)
	return r
}

// setPosition sets the view and the point that a record refers to.
func (r *Record) setPosition(v message.View, p message.Point) {
	r.View = new(uint64(v))
	r.setPoint(p)
}

func (r *Record) setPoint(p message.Point) {
	r.Block, r.Chain = uint64(p.Seq), hex.EncodeToString(p.Chain[:])
}

func (r *Record) setMessage(m message.Message) {
	switch m := m.(type) {
	case *message.PrepareCert:
		r.setPosition(m.View, m.Point())
		r.Signers = signers(m.Votes)
	case *message.CommitCert:
		r.setPosition(m.View, m.Point())
		r.Signers = signers(m.Votes)
	case *message.CheckpointCert:
		r.setPoint(m.Point())
		r.Signers, r.Note = signers(m.Votes), fmt.Sprintf("state %v", m.State)
	case *message.Checkpoint:
		r.setPoint(m.Point())
		r.Note = fmt.Sprintf("state %v", m.State)
	case *message.ViewChange:
		r.setPosition(m.View, message.Point{Seq: m.Rank.Seq, Chain: m.Chain})
	case *message.NewView:
		r.View, r.Signers = new(uint64(m.View)), []uint32{uint32(m.Signer)}
	case *message.Leave:
		r.View = new(uint64(m.View))
	}
}

func signers(votes []message.CertVote) []uint32 {
	ids := make([]uint32, len(votes))
	for i := range votes {
		ids[i] = uint32(votes[i].Signer)
	}
	return ids
}

func describeRequests(p *message.Payload) []Request {
	list := make([]Request, len(p.Requests))
	for i := range p.Requests {
		r, out := &p.Requests[i], &list[i]
		out.Client, out.Number = crypto.FormatPublic(r.Client), r.Number
		switch t, ok := r.Statement(); {
		case ok && t.Kind == message.StatementTick:
			out.Engine = fmt.Sprintf("ticks for period %d of the session table", t.Number)
		case r.Type == message.RequestLevel:
			out.Engine = fmt.Sprintf("begins feature level %d", r.Awaited)
		case r.Type == message.RequestReserve:
			out.Engine = "reserves a session for " + crypto.FormatPublic(message.PublicKey(r.Op))
		case r.EpochBound():
			out.Engine = describeChange(r)
		}
		if r.Type == message.RequestOpen || out.Engine != "" {
			continue
		}
		out.Session = fmt.Sprintf("%d.%d", r.Session.Seq, r.Session.Pos)
		for op := range r.Ops() {
			out.Operations = append(out.Operations, describeOperation(op))
		}
		if r.Type == message.RequestQuery {
			for _, query := range r.Queries() {
				out.Queries = append(out.Queries, describeOperation(query))
			}
		}
	}
	return list
}

func describeOperation(data []byte) Operation {
	if utf8.Valid(data) {
		return Operation{Text: string(data), Data: data}
	}
	return Operation{Hex: hex.EncodeToString(data), Data: data}
}
