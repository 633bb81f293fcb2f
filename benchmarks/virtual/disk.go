package virtual

import (
	"maps"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// disk simulates group commit: one sync makes all waiting outputs durable and then releases them.
type disk struct {
	r        *replica
	records  []core.Record
	chain    logstore.Memory // outlasts the records that prune discards
	release  core.Release
	busy     bool
	unsynced int // bytes written since the last sync
	life     int // incremented by each crash, which cancels the sync in progress
}

func (d *disk) die() {
	d.busy = false
	d.life++
}

// recordBytes is the approximate size of a record without a payload.
const recordBytes = 256

func (d *disk) sync() {
	if d.busy || d.release.Len() == 0 || d.r.fails(benchmarks.StalledDisk) {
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
			d.chain.Add(&rec)
			if rec.Kind == core.RecordStable {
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

// low returns the newest stable checkpoint in the log.
func (d *disk) low() message.Seq {
	if n := len(d.chain.Stable); n > 0 {
		return d.chain.Stable[n-1].Seq
	}
	return 0
}

// prune discards the records that core.Assemble does not need for a restart: blocks up to the stable checkpoint and,
// for most other kinds, all but the newest record.
func (d *disk) prune() {
	low := d.low()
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
	least := d.low()
	for _, r := range d.r.w.replicas {
		least = min(least, r.disk.low(), r.app.Point().Seq)
	}
	d.chain.RemoveBelow(least + 1)
	d.chain.Stable = slices.DeleteFunc(d.chain.Stable, func(m *message.CheckpointCert) bool { return m.Seq < least })
}

// recover returns the state that a restarted replica reads from its log.
func (d *disk) recover(root message.Point) core.Restored { return core.Assemble(d.records, root) }
