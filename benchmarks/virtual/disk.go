package virtual

import (
	"maps"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// disk simulates group commit: one sync makes all waiting outputs durable and then releases them.
type disk struct {
	r        *replica
	records  []core.Record
	release  core.Release
	busy     bool
	unsynced int // bytes written since the last sync
	life     int // incremented by each crash, which cancels the sync in progress

	blocks map[message.Seq]core.RestoredBlock // decided blocks
	first  message.Seq                        // blocks below this seq have been discarded
	stable []*message.CheckpointCert
}

func (d *disk) die() {
	d.busy = false
	d.life++
}

// recordBytes is the approximate size of a record without a payload.
const recordBytes = 256

func (d *disk) sync() {
	if d.busy || d.release.Len() == 0 || d.r.failing == benchmarks.StalledDisk {
		return
	}
	d.busy = true
	batch, sync := d.release.Write()
	bytes := 0
	for i := range batch {
		for k := range batch[i].Persist {
			bytes += recordBytes
			if b := batch[i].Persist[k].Block; b != nil {
				bytes += len(b.Payload.Raw)
			}
		}
	}
	took := time.Duration(0)
	d.unsynced += bytes
	if d.r.w.cfg.Log == "wal" {
		d.r.spent.LogBytes += uint64(bytes)
		if sync {
			took = d.r.w.cfg.syncTime(d.unsynced)
			d.r.spent.Syncs++
			d.unsynced = 0
		}
	}
	life := d.life
	d.r.w.after(took, func() {
		if d.life == life {
			d.written(batch, bytes, sync)
		}
	})
}

// written stores the records of a completed write and releases the outputs that waited for it.
func (d *disk) written(batch []core.Output, bytes int, sync bool) {
	r := d.r
	for i := range batch {
		for _, rec := range batch[i].Persist {
			d.records = append(d.records, rec)
			if rec.Kind == core.RecordStable {
				d.stable = append(d.stable, rec.Message.(*message.CheckpointCert))
				d.prune()
			}
		}
	}
	r.cpu.put(func() (time.Duration, func()) {
		cost := perByte(r.w.costs().Log, bytes)
		for i := range batch {
			cost += r.sending(batch[i].Send)
		}
		return cost, func() {
			free := d.release.Written(sync)
			for i := range free {
				r.carryOut(&free[i])
			}
			r.execute()
			d.busy = false
			d.sync()
		}
	})
}

// prune discards the records that core.Assemble does not need for a restart: blocks up to the stable checkpoint and,
// for most other kinds, all but the newest record.
func (d *disk) prune() {
	low := d.stable[len(d.stable)-1].Seq
	maps.DeleteFunc(d.r.app.snapshots, func(seq message.Seq, _ snapshot) bool { return seq < low })
	var seen [core.RecordLeave + 1]bool
	kept := len(d.records)
	for i := len(d.records) - 1; i >= 0; i-- {
		rec := &d.records[i]
		switch rec.Kind {
		case core.RecordBlock:
			if rec.Block.Header.Seq <= low {
				continue
			}
		case core.RecordCheckpoint:
			if rec.Message.(*message.Checkpoint).Seq <= low {
				continue
			}
		case core.RecordEvidence:
		default:
			if seen[rec.Kind] {
				continue
			}
			seen[rec.Kind] = true
		}
		kept--
		d.records[kept] = *rec
	}
	n := copy(d.records, d.records[kept:])
	clear(d.records[n:])
	d.records = d.records[:n]
	d.forget()
}

// forget discards the decided blocks and certificates that no replica can request any more. Each replica restarts from
// its own stable checkpoint, and its application from the last block that it executed.
func (d *disk) forget() {
	least := d.stable[len(d.stable)-1].Seq
	for _, r := range d.r.w.replicas {
		low := message.Seq(0)
		if k := len(r.disk.stable); k > 0 {
			low = r.disk.stable[k-1].Seq
		}
		least = min(least, low, r.app.Point().Seq)
	}
	for ; d.first <= least; d.first++ {
		delete(d.blocks, d.first)
	}
	for len(d.stable) > 1 && d.stable[0].Seq < least {
		d.stable = d.stable[1:]
	}
}

// recover returns the state that a restarted replica reads from its log.
func (d *disk) recover(root message.Point) core.Restored { return core.Assemble(d.records, root) }

// between returns the decided blocks after from, up to and including to.
func (d *disk) between(from message.Seq, to message.Point) (list []core.RestoredBlock) {
	for s := from + 1; s <= to.Seq; s++ {
		b, ok := d.blocks[s]
		if !ok {
			return list
		}
		list = append(list, b)
	}
	return list
}

// serve answers a pull from the log with blocks up to the checkpoint that proves them.
func (d *disk) serve(s core.Serve) {
	for _, m := range d.stable {
		if m.Seq < s.Last {
			continue
		}
		if list := d.between(s.From, m.Point()); len(list) == int(m.Seq-s.From) {
			d.r.send([]core.Outgoing{{To: s.To, Msg: core.Answer(s, list, m, 512<<10)}})
		}
		return
	}
}
