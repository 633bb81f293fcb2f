package logstore

import (
	"encoding/binary"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// The slots of the log, each of which holds one value. Their numbers are part of the on-disk format.
const (
	slotOwner       = 1 // the cluster and the replica (spec R2)
	slotState       = 2 // the hard state
	slotPrepare     = 3
	slotCommit      = 4
	slotCheckpoint  = 5 // and 6: the newest two, alternately
	slotChange      = 7
	slotNewView     = 8
	slotStable      = 9
	slotTables      = 10 // the blocks after which a session table is saved as entries
	slotLeave       = 11
	slotForgotten   = 12
	slotMute        = 13 // the field Mute of the hard state, unless it is 0
	slotProgram     = 14 // the program whose results the log has
	slotAgain       = 15 // the recovery generation
	slotFirst       = 16 // the block from which on the log has all blocks, unless that is block 1
	slotOffer       = 17 // the highest version offer that this replica may have signed
	slotEpochs      = 18 // the certificates of all epochs that have ended (spec G6)
	slotRaised      = 19 // like slotAgain, but releases up to 0.4 do not write it (spec W6)
	slotForked      = 20 // the fork at which the replica has halted (spec V4)
	slotInitial     = 21 // a recovery generation, and the digest with which a volatile application starts in it (spec X7)
	slotEvidence    = 32 // and above: one for each culprit and kind
	evidenceKinds   = 7
	evidenceSlots   = 256 - slotEvidence
	checkpointSlots = 2
)

// The first byte of an entry says what it holds. Its index is the number of the block that it belongs to.
const (
	entryBlock    = 1
	entryStable   = 2 // a checkpoint certificate
	entryTable    = 3 // the beginning of the session table after the block
	entrySnapshot = 4 // the application's digest after the block, and the beginning of its snapshot
	entryMore     = 5 // the continuation of the previous entry
	entryResults  = 6 // the results of the block, as clients were told
	entryOffers   = 7 // the versions that the members offered after the block (spec X8)
)

// messageSlots says which slots hold a message, and of which kind.
var messageSlots = [slotLeave + 1]struct {
	record  core.RecordKind
	message message.Kind
}{
	slotPrepare:        {core.RecordPrepare, message.KindPrepareCert},
	slotCommit:         {core.RecordCommit, message.KindCommitCert},
	slotCheckpoint:     {core.RecordCheckpoint, message.KindCheckpoint},
	slotCheckpoint + 1: {core.RecordCheckpoint, message.KindCheckpoint},
	slotChange:         {core.RecordChange, message.KindViewChange},
	slotLeave:          {core.RecordLeave, message.KindLeave},
	slotNewView:        {core.RecordNewView, message.KindNewView},
	slotStable:         {core.RecordStable, message.KindCheckpointCert},
}

// encode appends the log records for a record of the core that is not a block.
func (s *Store) encode(recs []storage.Record, rec *core.Record, members *message.Members) ([]storage.Record, error) {
	switch rec.Kind {
	case core.RecordState:
		if s.fresh && rec.State.Stopped { // a graceful stop before the first hard state leaves the log new
			return recs, nil
		}
		s.fresh = false
		if rec.State.Mute > 0 {
			recs = append(recs, numberRecord(slotMute, uint64(rec.State.Mute)))
		}
		return append(recs, storage.Record{Slot: slotState, Data: appendState(nil, rec.State)}), nil
	case core.RecordEpochs:
		return appendEpochs(recs, rec.Epochs), nil
	case core.RecordForgotten:
		return append(recs, storage.Record{Slot: slotForgotten, Data: appendForgotten(nil, rec.Forgotten)}), nil
	case core.RecordForked:
		b, err := appendForked(nil, rec.Forked)
		return append(recs, storage.Record{Slot: slotForked, Data: b}), err
	case core.RecordEvidence:
		b, err := wire.AppendEvidence(nil, rec.Evidence)
		culprit := members.Index(rec.Evidence.Culprit)
		if members.Epoch() > 0 || rec.Evidence.Epoch() > 0 { // an index may pass to another member, and an id never does
			culprit = int(rec.Evidence.Culprit % evidenceSlots)
		}
		slot := culprit*evidenceKinds + int(rec.Evidence.Kind) - 1
		return append(recs, storage.Record{Slot: uint8(slotEvidence + slot%evidenceSlots), Data: b}), err
	}
	for slot := range uint8(len(messageSlots)) {
		if messageSlots[slot].record != rec.Kind {
			continue
		}
		if rec.Kind == core.RecordCheckpoint {
			slot += uint8(rec.Message.(*message.Checkpoint).Seq / s.interval % checkpointSlots)
		}
		b, err := wire.Append(nil, rec.Message)
		recs = append(recs, storage.Record{Slot: slot, Data: b})
		if rec.Kind == core.RecordStable { // as an entry it goes on proving old blocks to those who fetch them
			recs = append(recs, storage.Record{Index: uint64(rec.Message.(*message.CheckpointCert).Seq), Data: append([]byte{entryStable}, b...)})
		}
		return recs, err
	}
	return nil, fmt.Errorf("pbft: record kind %d", rec.Kind)
}

func numberRecord(slot uint8, n uint64) storage.Record {
	return storage.Record{Slot: slot, Data: binary.BigEndian.AppendUint64(nil, n)}
}

// Owner says which replica of which cluster a log belongs to (spec R2).
type Owner struct {
	Version uint8 // of the protocol
	Cluster message.Digest
	Replica message.ReplicaID
	Learner bool // it never votes (spec R4)
}

// The record of a learner has the byte roleLearner after the ownerSize bytes of a voter's.
const (
	ownerSize   = 1 + 32 + 4
	roleLearner = 1
)

func newOwner(cluster message.Digest, self message.ReplicaID) Owner {
	return Owner{Version: message.Version, Cluster: cluster, Replica: self}
}

func (o *Owner) encode() []byte {
	b := binary.BigEndian.AppendUint32(append([]byte{o.Version}, o.Cluster[:]...), uint32(o.Replica))
	if o.Learner {
		b = append(b, roleLearner)
	}
	return b
}

func readOwner(b []byte) (*Owner, error) {
	learner := len(b) == ownerSize+1 && b[ownerSize] == roleLearner
	if len(b) != ownerSize && !learner {
		return nil, fmt.Errorf("%d bytes, want %d", len(b), ownerSize)
	}
	return &Owner{Version: b[0], Cluster: message.Digest(b[1:33]), Replica: message.ReplicaID(binary.BigEndian.Uint32(b[33:])), Learner: learner}, nil
}

// A hard state has stateSize bytes in epoch 0. In later epochs it has one more (spec G8).
const stateSize = 2*8 + 4*40 + 1

// The flags of a hard state.
const (
	stateOver    = 1
	stateStopped = 2
)

func appendPoint(b []byte, p message.Point) []byte {
	return append(binary.BigEndian.AppendUint64(b, uint64(p.Seq)), p.Chain[:]...)
}

func appendState(b []byte, s *core.HardState) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(s.Epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(s.View))
	for _, p := range []message.Point{s.Base, s.Tip, s.Commit, s.Low} {
		b = appendPoint(b, p)
	}
	flags := byte(0)
	if s.Over {
		flags |= stateOver
	}
	if s.Stopped {
		flags |= stateStopped
	}
	b = append(b, flags)
	if s.Epoch > 0 {
		b = append(b, 0)
	}
	return b
}

func readPoint(b []byte) message.Point {
	return message.Point{Seq: message.Seq(binary.BigEndian.Uint64(b)), Chain: message.Digest(b[8:40])}
}

func readState(b []byte) (core.HardState, error) {
	size := stateSize
	if len(b) >= 8 && binary.BigEndian.Uint64(b) > 0 {
		size++
	}
	if len(b) != size {
		return core.HardState{}, fmt.Errorf("pbft: hard state of %d bytes, want %d", len(b), size)
	}
	return core.HardState{
		Epoch: message.Epoch(binary.BigEndian.Uint64(b)), View: message.View(binary.BigEndian.Uint64(b[8:])),
		Base: readPoint(b[16:]), Tip: readPoint(b[56:]), Commit: readPoint(b[96:]), Low: readPoint(b[136:]),
		Over: b[176]&stateOver != 0, Stopped: b[176]&stateStopped != 0,
	}, nil
}

func appendForgotten(b []byte, e *core.ForgottenError) []byte {
	b = binary.BigEndian.AppendUint64(append(b, byte(e.Kind)), uint64(e.View))
	return binary.BigEndian.AppendUint64(b, uint64(e.Seq))
}

func readForgotten(b []byte) (*core.ForgottenError, error) {
	if len(b) != 1+2*8 {
		return nil, fmt.Errorf("pbft: forgotten vote of %d bytes, want 17", len(b))
	}
	return &core.ForgottenError{
		Kind: message.Kind(b[0]), View: message.View(binary.BigEndian.Uint64(b[1:])), Seq: message.Seq(binary.BigEndian.Uint64(b[9:])),
	}, nil
}
