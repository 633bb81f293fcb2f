package logstore

import (
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// Fact is what one record says about the chain. At most one field is set, and nothing in it has been verified.
type Fact struct {
	Block  *message.Body   // Raw refers to the record, and is its end
	Cert   message.Message // a checkpoint, commit or prepare certificate
	Owner  *Owner
	Epochs []message.EpochCert
	Again  uint64 // the recovery generation
	Forked *core.ForkedError
}

// FactOf reads a record for a tool that collects the chain from damaged logs. Unlike Decode it neither hashes nor
// parses payloads, and it returns the zero Fact for a record that cannot be decoded.
func FactOf(rec storage.Record) (f Fact) {
	switch b := rec.Data; {
	case len(b) == 0:
	case rec.Slot == 0 && b[0] == entryBlock:
		if parent, h, raw, err := wire.DecodeBlock(b[1:]); err == nil {
			f.Block = &message.Body{Parent: parent, Header: h, Raw: raw}
		}
	case rec.Slot == 0 && b[0] == entryStable:
		f.Cert = certOf(slotStable, b[1:])
	case rec.Slot == slotStable, rec.Slot == slotCommit, rec.Slot == slotPrepare:
		f.Cert = certOf(rec.Slot, b)
	case rec.Slot == slotOwner:
		f.Owner, _ = readOwner(b)
	case rec.Slot == slotEpochs:
		f.Epochs, _ = message.ParseEpochCerts(b)
	case rec.Slot == slotForked:
		f.Forked, _ = readForked(b)
	case rec.Slot == slotAgain && len(b) == 8:
		f.Again = binary.BigEndian.Uint64(b)
	}
	return f
}

// Skim is like FactOf, for a tool that compares votes. It returns a record of the core, in which a block has no payload.
func Skim(rec storage.Record) core.Record {
	if rec.Slot != 0 {
		if r, err := decodeProtocolSlot(rec.Slot, rec.Data); err == nil {
			return r
		}
		return core.Record{}
	}
	f := FactOf(rec)
	if f.Block != nil {
		return core.Record{Kind: core.RecordBlock, Parent: f.Block.Parent, Block: &message.Block{Header: f.Block.Header}}
	}
	return core.Record{Message: f.Cert}
}

// certOf decodes the value of a slot that holds a certificate, or returns nil.
func certOf(slot uint8, b []byte) message.Message {
	if rec, err := decodeProtocolSlot(slot, b); err == nil {
		return rec.Message
	}
	return nil
}
