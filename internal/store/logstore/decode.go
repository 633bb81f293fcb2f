package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// Record is a record of a replica's log. See pbft.Logged.
type Record struct {
	Name   string
	Record core.Record
	Owner  *Owner
	First  message.Seq
	Note   string
}

// Decode reads a record of a log. See pbft.ReadLogged.
func Decode(rec storage.Record) (l Record, err error) {
	if rec.Slot == 0 {
		l, err = decodeEntry(rec.Index, rec.Data)
	} else {
		l, err = decodeSlot(rec.Slot, rec.Data)
	}
	if err != nil {
		err = fmt.Errorf("pbft: %s in the log: %w", l.Name, err)
	}
	return l, err
}

var entryNames = map[byte]string{
	entryBlock: "block", entryStable: "stable checkpoint", entryTable: "session table", entrySnapshot: "snapshot",
	entryMore: "continuation", entryResults: "results", entryOffers: "offers of versions",
}

func decodeEntry(index uint64, b []byte) (l Record, err error) {
	if len(b) == 0 {
		return Record{Name: "entry"}, errors.New("it is empty")
	}
	kind, b := b[0], b[1:]
	if l.Name = entryNames[kind]; l.Name == "" {
		l.Name = fmt.Sprintf("entry of kind %d", kind)
	}
	switch kind {
	case entryBlock:
		l.Record, err = decodeBlock(b)
		if err == nil && uint64(l.Record.Block.Header.Seq) != index {
			err = fmt.Errorf("it is block %d, but is stored as block %d", l.Record.Block.Header.Seq, index)
		}
	case entryStable:
		l.Record, err = decodeMessage(core.RecordStable, message.KindCheckpointCert, b)
	default:
		l.Note = fmt.Sprintf("%d bytes", len(b))
	}
	return l, err
}

func decodeBlock(b []byte) (core.Record, error) {
	parent, h, raw, err := wire.DecodeBlock(b)
	if err != nil {
		return core.Record{}, err
	}
	payload, err := parsePayload(&h, raw)
	return core.Record{Kind: core.RecordBlock, Parent: parent, Block: &message.Block{Header: h, Payload: payload}}, err
}

// parsePayload parses the payload of a block whose signatures were checked before it was logged. The log's checksums
// find accidents only, so the digest is checked again.
func parsePayload(h *message.Header, raw []byte) (*message.Payload, error) {
	if !h.Names(raw) {
		return nil, errors.New("the payload does not match the digest in its header")
	}
	return message.ParseBatch(raw)
}

var slotNames = map[uint8]string{
	slotOwner: "owner", slotState: "hard state", slotPrepare: "prepare certificate", slotCommit: "commit certificate",
	slotCheckpoint: "own checkpoint", slotCheckpoint + 1: "own checkpoint", slotChange: "own view change", slotNewView: "new view",
	slotStable: "stable checkpoint", slotTables: "places of session tables", slotLeave: "reason to leave a view",
	slotForgotten: "forgotten vote", slotMute: "newcomer", slotProgram: "program", slotAgain: "times that the application was mended",
	slotFirst: "first block", slotEpochs: "epoch certificates", slotRaised: "generation of cursors", slotForked: "fork",
	slotInitial: "digest of the initial state",
}

func decodeSlot(slot uint8, b []byte) (l Record, err error) {
	switch l.Name = slotNames[slot]; {
	case slot >= slotEvidence:
		l.Name = "evidence"
	case l.Name == "":
		l.Name = fmt.Sprintf("state in slot %d", slot)
	}
	switch slot {
	case slotOwner:
		l.Owner, err = readOwner(b)
	case slotTables:
		l.Note = "at block"
		for ; len(b) >= 8; b = b[8:] {
			l.Note += fmt.Sprintf(" %d", binary.BigEndian.Uint64(b))
		}
	case slotMute, slotAgain, slotRaised, slotFirst:
		if len(b) != 8 {
			break
		}
		n := binary.BigEndian.Uint64(b)
		l.Note = fmt.Sprint(n)
		switch slot {
		case slotMute:
			l.Note = "no PREPAREs in views up to " + l.Note
		case slotFirst:
			l.First = message.Seq(n)
		}
	case slotEpochs:
		var certs []message.EpochCert
		certs, err = message.ParseEpochCerts(b)
		l.Note = fmt.Sprintf("%d epochs have ended", len(certs))
	case slotProgram:
		l.Note = string(b)
	default:
		if l.Record, err = decodeProtocolSlot(slot, b); l.Record.Kind == 0 {
			l.Note = fmt.Sprintf("%d bytes", len(b))
		}
	}
	return l, err
}

// decodeProtocolSlot decodes a slot that the protocol wrote. For other slots the kind of the record is 0.
func decodeProtocolSlot(slot uint8, b []byte) (rec core.Record, err error) {
	switch {
	case slot == slotState:
		var s core.HardState
		s, err = readState(b)
		return core.Record{Kind: core.RecordState, State: &s}, err
	case slot == slotForgotten && len(b) > 0:
		rec.Kind = core.RecordForgotten
		rec.Forgotten, err = readForgotten(b)
	case slot == slotForked:
		rec.Kind = core.RecordForked
		rec.Forked, err = readForked(b)
	case slot >= slotEvidence:
		rec.Kind = core.RecordEvidence
		rec.Evidence, err = wire.DecodeEvidence(b)
	case int(slot) < len(messageSlots) && messageSlots[slot].record != 0:
		return decodeMessage(messageSlots[slot].record, messageSlots[slot].message, b)
	}
	return rec, err
}

func decodeMessage(kind core.RecordKind, want message.Kind, b []byte) (core.Record, error) {
	m, err := wire.Decode(b)
	if err == nil && m.Kind() != want {
		err = fmt.Errorf("it is a %v, not a %v", m.Kind(), want)
	}
	return core.Record{Kind: kind, Message: m}, err
}
