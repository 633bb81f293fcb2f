package pbft

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/storage"
)

// bootstrap checks that the log belongs to this replica of this cluster, or may become its log, and notes whether it is
// new. It is new until its first hard state is durable, even if processes have run on it, because nothing is signed
// before that (spec R6).
func (r *Replica) bootstrap() (err error) {
	owner := r.cfg.Log.State(slotIdentity)
	r.fresh = r.cfg.Log.State(slotState) == nil
	if r.learner, err = r.learns(); err != nil {
		return err
	}
	switch {
	case r.cfg.Learn:
		return nil
	case owner == nil && !r.cfg.Bootstrap:
		return ErrNotBootstrapped
	case r.fresh && r.cfg.Bootstrap && !r.learner:
		return nil // an earlier start may have had a wrong genesis
	case !bytes.Equal(owner, r.identity()):
		return ErrWrongCluster
	case r.cfg.Bootstrap:
		return ErrBootstrapped
	}
	return nil
}

// writeIdentity makes durable whose log this is, before the first message is sent. A first start that fails earlier,
// for instance because of its configuration, leaves the log empty.
func (r *Replica) writeIdentity() error {
	if bytes.Equal(r.cfg.Log.State(slotIdentity), r.identity()) {
		return nil
	}
	rec := []storage.Record{{Slot: slotIdentity, Data: r.identity()}}
	if r.cfg.Log.State(slotForgotten) != nil {
		rec = append(rec, storage.Record{Slot: slotForgotten}) // the vote was forgotten in another cluster
	}
	return claim(r.cfg.Log, rec...)
}

// readLog reads the states in the log and the blocks above its stable checkpoint.
func (r *Replica) readLog() (core.Restored, error) {
	recs, err := r.readStates()
	if err != nil {
		return core.Restored{}, err
	}
	low := message.Seq(0)
	for i := range recs {
		if recs[i].Kind == core.RecordStable {
			low = recs[i].Message.(*message.CheckpointCert).Seq
		}
	}
	// A replica that entered a view while it was behind may have blocks above the view's base and lack those below,
	// which it pulls (spec N9).
	first := max(low+1, message.Seq(r.cfg.Log.First()))
	blocks, err := r.history.blocks(first, message.Seq(r.cfg.Log.Last()))
	if err != nil {
		return core.Restored{}, err
	}
	for i := range blocks {
		b := &blocks[i]
		if err := r.history.load(b.Parent, &b.Block); err != nil {
			return core.Restored{}, err
		}
		recs = append(recs, core.Record{Kind: core.RecordBlock, Parent: b.Parent, Block: &b.Block})
	}
	return core.Assemble(recs, r.root), nil
}

// readStates decodes the records that the log keeps by slot.
func (r *Replica) readStates() ([]core.Record, error) {
	var out []core.Record
	log := r.cfg.Log
	mine := bytes.Equal(log.State(slotIdentity), r.identity())
	for slot := slotState; slot < 256; slot++ {
		b := log.State(uint8(slot))
		if b == nil || slot == slotForgotten && !mine {
			continue
		}
		rec, err := readRecord(uint8(slot), b)
		if err != nil {
			return nil, fmt.Errorf("pbft: slot %d of the log: %w", slot, err)
		}
		if mute := log.State(slotMute); rec.Kind == core.RecordState && len(mute) == 8 {
			rec.State.Mute = message.View(binary.BigEndian.Uint64(mute))
		}
		if rec.Kind != 0 {
			out = append(out, rec)
		}
	}
	return out, nil
}

// mirror copies the session table without its replies, for the core.
func (x *executor) mirror() (*session.Table, error) {
	cfg := x.table.Config()
	cfg.Replies = false
	return session.Restore(cfg, x.table.AppendSnapshot(nil))
}
