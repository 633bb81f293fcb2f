// Package disk is an in-memory file system that injects disk faults. A power failure tears unsynced writes. On demand,
// syncs do nothing or fail, writes are lost or go to the wrong sector, reads return old data, bits flip, the disk is
// full, and an old image is restored. It implements wal.FS, so that the real log runs on it in tests and in simulation
// runs. One function makes all random choices, so equal choices give equal disks.
//
// # The model
//
// A file consists of 512-byte sectors. Writes go to a cache, from which reads are served, and Sync writes the cache to
// durable storage, called the platter. Crash drops the cache. Each unsynced sector then holds any of its versions since
// the last sync, possibly torn, and each unsynced directory change may or may not have happened. Kill ends only the
// process, so the cache remains. Corruption of the platter becomes visible once the cache is gone.
//
// # Faults
//
// Odds sets how often operations fail. Faults returns what happened, so that a test can take it into account. A log on
// a single disk cannot detect two of these faults: a sync that does nothing, and an old image. The protocol counts a
// replica with such a disk as faulty (spec M4, R4), so the log must only return a state that it once had. It must
// detect the other faults wherever they leave a trace; see the test of storage/wal in this package.
package disk
