package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// disk holds the records that survive a crash, in order. Of the unsynced records, a crash adds only a prefix (see
// host.crash). The disk marks damaged records instead of computing checksums, which the tests of package wal cover.
type disk struct {
	records []core.Record
	damaged map[int]bool
	lost    map[int]bool // records of blocks that were in a damaged part of the log
	synced  int          // number of records at the last sync
	proven  int          // number of records that a later record shows to be synced
	index   index
	epochs  *message.Epochs // the last history that the running process has written, or nil
	first   message.Seq     // compaction removed the blocks below this one, but they may have been written again since
	before  int             // number of records at that compaction

	faults []Disk // not injected yet
	lying  bool   // records from index kept on were never saved, although their sync succeeded
	kept   int    // number of records that are really saved while lying is set
	image  int    // number of records in the backup that an old-image fault restores
}

func (d *disk) write(r core.Record) {
	d.records = append(d.records, r)
	d.proven = d.synced
	if r.Epochs != nil {
		d.epochs = r.Epochs
	}
}

// removeBelow removes the blocks below a seq.
func (d *disk) removeBelow(first message.Seq) {
	d.indexed().RemoveBelow(first)
	d.index.first = 0
	d.first, d.before = first, len(d.records)
}

// wipe replaces the disk by an empty one.
func (d *disk) wipe() { *d = disk{faults: d.faults} }

// fresh reports whether no hard state was ever written to this disk, which means that its replica has signed nothing
// (spec R6).
func (d *disk) fresh() bool {
	return !slices.ContainsFunc(d.records, func(r core.Record) bool { return r.Kind == core.RecordState })
}

// recover returns what a restart reads.
func (d *disk) recover(root message.Point) core.Restored {
	if d.first == 0 && len(d.lost) == 0 {
		return core.Assemble(d.records, root)
	}
	var here []core.Record
	for i, r := range d.records {
		if !d.isCut(i) {
			here = append(here, r)
		}
	}
	return core.Assemble(here, root)
}

// isCut reports whether a record is a block that was lost or removed by log compaction.
func (d *disk) isCut(i int) bool {
	return d.lost[i] || i < d.before && d.records[i].Kind == core.RecordBlock && d.records[i].Block.Header.Seq < d.first
}

// index finds blocks by their chain digests, and stable checkpoints. It is extended on demand.
type index struct {
	logstore.Memory

	done int // number of records indexed

	// firstBlock keeps its last result until the blocks change, because a run that waits for a log to shrink asks after each event.
	last  message.Point
	first message.Seq // 0 if there is no such result
}

func (d *disk) indexed() *logstore.Memory {
	x := &d.index
	for ; x.done < len(d.records); x.done++ {
		if r := &d.records[x.done]; r.Kind != core.RecordBlock || !d.damaged[x.done] && !d.isCut(x.done) {
			x.Add(r)
			x.first = 0
		}
	}
	return &x.Memory
}

// proven returns the highest block that the restored records prove to be decided and contain in full. An application
// with durable state may have executed up to that block (spec X7).
func proven(r *core.Restored) message.Seq {
	low, top := r.State.Low.Seq, logstore.Top(r)
	if logstore.IndexOf(r.Blocks).Descend(top, low).Seq > low {
		return low
	}
	return top.Seq
}

// firstBlock returns the first block of the contiguous range that ends at p.
func (d *disk) firstBlock(p message.Point) message.Seq {
	log, x := d.indexed(), &d.index
	if x.first == 0 || x.last != p {
		x.last, x.first = p, log.Blocks.Descend(p, 0).Seq+1
	}
	return x.first
}
