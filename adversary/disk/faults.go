package disk

import (
	"bytes"
	"fmt"
	"syscall"
)

// Kind is a kind of disk fault.
type Kind string

// The faults.
const (
	LostSync    Kind = "lost-sync"   // a sync that did nothing and returned no error; its writes are still unsynced
	SyncError   Kind = "sync-error"  // a sync that failed; its writes are in the cache, count as clean, and may be lost
	LostWrite   Kind = "lost-write"  // a synced sector that was not written
	Misdirected Kind = "misdirected" // a synced sector that was written over another one
	StaleRead   Kind = "stale-read"  // a read that returned the previous content of a sector
	ReadError   Kind = "read-error"
	Full        Kind = "full"
	Rot         Kind = "rot" // a flipped bit on the platter
	OldImage    Kind = "old-image"
)

// Odds sets how often operations fail. A value of n means one in n, and 0 means never.
type Odds struct {
	LostSync    uint64 // of syncs of files and directories
	SyncError   uint64 // of syncs of files and directories
	LostWrite   uint64 // of sectors that a sync writes
	Misdirected uint64 // of sectors that a sync writes
	StaleRead   uint64 // of reads
	ReadError   uint64 // of reads
}

// Fault records an injected fault and the bytes that it corrupted on the platter or in a read.
type Fault struct {
	Kind           Kind
	Name           string // of the file or directory
	Offset, Length int64
}

// String describes the fault and its location.
func (f Fault) String() string {
	return fmt.Sprintf("%s in %s, %d bytes at %d", f.Kind, f.Name, f.Length, f.Offset)
}

// Faults returns all faults so far, oldest first.
func (d *FS) Faults() []Fault {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.faults[:len(d.faults):len(d.faults)]
}

// FailSync makes the next sync fail with err, as Odds.SyncError does at random.
func (d *FS) FailSync(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fail = err
}

func (d *FS) recordFault(k Kind, f *inode, off, length int64) {
	d.faults = append(d.faults, Fault{Kind: k, Name: f.name, Offset: off, Length: length})
}

// happens draws an event with a probability of one in odds.
func (d *FS) happens(label string, odds uint64) bool {
	return odds > 0 && d.draw(label, odds) == odds-1
}

// syncFails draws whether a sync does nothing or fails.
func (d *FS) syncFails(name string) (lost bool, err error) {
	if d.happens("lost sync", d.Odds.LostSync) {
		d.faults = append(d.faults, Fault{Kind: LostSync, Name: name})
		return true, nil
	}
	err = d.fail
	d.fail = nil
	if err == nil && d.happens("sync error", d.Odds.SyncError) {
		err = syscall.EIO
	}
	if err != nil {
		d.faults = append(d.faults, Fault{Kind: SyncError, Name: name})
	}
	return false, err
}

// store writes a sector to the platter. The write may be lost or misdirected.
func (d *FS) store(f *inode, i int64, s []byte) {
	switch {
	case d.happens("lost write", d.Odds.LostWrite):
		d.recordFault(LostWrite, f, i*SectorBytes, SectorBytes)
		return
	case d.happens("misdirected write", d.Odds.Misdirected):
		d.recordFault(Misdirected, f, i*SectorBytes, SectorBytes)
		if all := d.files(); len(all) > 0 {
			f = all[d.draw("file hit", uint64(len(all)))]
			i = int64(d.draw("sector hit", uint64((len(f.platter)+SectorBytes-1)/SectorBytes)))
			d.recordFault(Misdirected, f, i*SectorBytes, SectorBytes)
		}
	}
	f.put(i, s)
}

// Rot flips one bit on the platter, in a random sector that is not all zeros, and reports whether there is one. The
// change becomes visible after a Crash or Reboot.
func (d *FS) Rot() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	type spot struct {
		file   *inode
		sector int64
	}
	var spots []spot
	empty := make([]byte, SectorBytes)
	for _, f := range d.files() {
		for i := int64(0); i*SectorBytes < int64(len(f.platter)); i++ {
			if !bytes.Equal(sector(f.platter, i), empty) {
				spots = append(spots, spot{f, i})
			}
		}
	}
	if len(spots) == 0 {
		return false
	}
	s := spots[d.draw("rotten sector", uint64(len(spots)))]
	off := s.sector * SectorBytes
	off += int64(d.draw("rotten byte", uint64(min(SectorBytes, int64(len(s.file.platter))-off))))
	s.file.platter[off] ^= 1 << d.draw("rotten bit", 8)
	d.recordFault(Rot, s.file, off, 1)
	return true
}
