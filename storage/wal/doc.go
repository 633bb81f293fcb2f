// Package wal implements storage.Log as a write-ahead log in a directory (spec N7, R1, R2, R3). It also stores the
// snapshot files, and keeps disk space in reserve for the log. Package twothirds opens the log that the configuration
// file names. A program that calls pbft.Start itself opens one like this:
//
//	log, err := wal.Open(dir, wal.Options{})
//	if errors.Is(err, storage.ErrNotExist) && bootstrapping {
//		log, err = wal.Create(dir, wal.Options{})
//	}
//
// [Create] and [Open] are separate because an empty directory may belong to a new replica or to a replica that has lost
// its disk, and only the operator knows which. A first start that failed can be repeated with the code above.
//
// The directory may be the root of a disk, and may hold other files, which the log ignores. The directory and the log's
// files must belong to the user who runs the process. If the directory exists, this user needs no rights to its parent.
//
// [NewReader] reads the records of a log without opening it, so that a tool can show one that is in use or damaged.
//
// # Files
//
// The directory holds consecutively numbered segments and a lock file. Only the last segment is written to. The lock
// file is locked with flock while the log is open. A segment consists of a header, the head, and records in the order
// of writing. The head is a copy of every state as of the time when the segment was created. Because each segment has
// all states, the oldest segments can be deleted at any time.
//
// A new segment is written under a temporary name and synced; then it is renamed and the directory synced. This happens
// only after the previous segment is complete and synced, and the new header records where the previous segment ends.
// So every segment has a complete head, and every segment with a successor has a known end: missing or wrong bytes
// before it are damage, never the result of a crash.
//
// Every record has a header of 32 bytes with two CRC-32C checksums, of the header and of the data. Data is padded with
// zeros to a multiple of 8. Each Open creates a new segment, which records where the valid records of the previous one
// end. If the previous segment has only its head, it is replaced by one with the same head, number and predecessor.
//
// Data that is too large for a record is stored in the subdirectory "files", which is created with the first such file
// (see [storage.Files]).
//
// # Torn writes and damage
//
// A crash may leave unsynced records in any condition. The disk writes sectors in any order, so complete records may
// follow a missing one. Nothing depends on unsynced records, so Open discards this torn tail, starting at the first bad
// record. In contrast, Open must refuse a log in which a synced record is damaged, because other replicas may rely on
// that record. Both cases look alike: a bad record is followed by good ones. To distinguish them, each record's header
// has a field synced, the offset up to which the segment was durable when the record was encoded. It grows only after a
// successful sync. Let h be the offset of the first bad record:
//
//   - After a crash alone, everything below S, the end of the last successful sync, is complete, so h >= S. All records
//     written after h have synced <= S <= h. So if no record after h has synced > h, the tail from h on is discarded.
//   - If a record after h has synced > h, then the record at h was durable once: it is damaged, and Open names it and
//     fails. The header alone proves this, even if the data after it is torn.
//
// Recovery therefore searches all bytes after the first bad record for headers. It must not mistake other bytes for a
// header, whether a client chose them or the disk misplaced them from another file. So a header contains a 32-bit tag,
// and its checksum is seeded with 32 more secret bits. Both are random for each log. The tag differs in each segment,
// and the checksum also covers the record's offset.
//
// Damage to the records of the last sync goes unnoticed if no later write reached the disk. They look like unsynced
// records and are discarded. This affects only the last sync before a crash, because Close writes a final record (a
// mark) whose only content is the field synced, and Open creates a new segment.
//
// # Skipping damage
//
// By default Open refuses all damage. With [Options.SkipDamaged] it refuses only damage that may have touched the
// newest value of a state. The newest segment has every state, so damage to an older one can lose only entries. In the
// newest segment the same holds for a damaged record whose intact header says that it is an entry. Open continues with
// the next intact record, and [Log.Damage] lists what it skipped. It repairs and deletes nothing, so each Open reports
// the damage again until Truncate has removed the segment.
//
// The ID of the log is taken from the newest segment. If no other segment has that ID and several agree on another, the
// newest file belongs to a different log, and Open fails. If the successor of an older segment is lost, the end of that
// segment is unknown, and it is read by the rules for the newest segment.
//
// # Failed syncs
//
// After a failed sync, the page cache may hold data that the disk does not have, and no later sync reports this. A
// running log therefore stops permanently at the first failure. A process that starts afterwards reads from the same
// page cache, so Open rewrites and syncs all records that no later record proves durable.
//
// The same holds for the files of [storage.Files]. A file whose sync failed can only be read, removed or replaced.
// After a failed sync of their directory, every change to the files fails with [storage.ErrBroken] until the log is
// opened again. Records can still be written in both cases.
//
// # Assumptions
//
// A sector that is rewritten with its first bytes unchanged keeps those bytes through a power failure (one sync may end
// in the sector where the next begins). A sync that returns success has worked. Checksums detect accidents, not
// attackers with access to the disk. A record that was torn at a place chosen by its author may still match its
// checksum, so data from other parties must be checked by its digest when it is read back. The log does not notice if
// the directory is replaced by an older copy while it is closed, or if the newest segment is missing then: see spec R4.
//
// # Deleted files
//
// [Log.Missing] finds segments that are deleted or replaced while the log is open. If the active segment is among them,
// the open file is the last copy of the states, and the directory may belong to another log. The log then creates and
// removes no segment. It goes on in that file, and breaks when the file has 16 times SegmentBytes, or 2 GB.
//
// # A full disk
//
// Space is allocated 16 MB at a time. If there is less, the log continues without preallocation. Once nothing can be
// written, the log breaks, and the error says how much space is free. All synced records are safe. The next Open first
// frees the space that was allocated and not used.
//
// The files of [storage.Files] cannot fill the disk. A write to one fails with syscall.ENOSPC if it would use the
// headroom that the log needs to continue and to restart. The headroom is SegmentBytes, two copies of the states and
// one small file, about 65 MB by default. Small files are exempt from this check. They have up to 1/64 of SegmentBytes,
// or 2 KB if that is more.
//
// # Removing files
//
// RemoveFile does not affect hard links to the file, or processes that have it open. Freeing a large file in one step
// can delay syncs. On Linux the log therefore frees it 4 MB at a time, if the file has no other link and a lease proves
// that nobody else has it open. In all other cases the system frees the file when its last user closes it.
//
// # Costs
//
// Each Sync makes one write and one fdatasync, into space that is allocated and, for small writes, zeroed ahead, so
// that the file system need not journal metadata. Memory use is 16 bytes for each entry, one copy of each state, and
// the records not yet written, up to about 4 MB or one larger record. Open reads the whole log. Only Linux
// preallocates, and is told to drop a segment from its page cache once two newer ones exist. On systems without flock,
// other than Windows, the lock file must be removed by hand after a crash.
package wal
