// Package wal keeps a storage.Log in a folder of files (spec N7, R1, R2, R3).
//
//	log, err := wal.Open(dir, wal.Options{})
//	if errors.Is(err, storage.ErrNotExist) && bootstrapping {
//		log, err = wal.Create(dir, wal.Options{})
//	}
//
// [Create] and [Open] are separate because an empty folder may belong to a new replica or to one that lost its disk,
// and only its operator knows which. A first start that failed can be repeated with the code above.
//
// The folder may be the root of a disk, and may hold other files, which the log ignores. It and the log's files must
// belong to the user who runs the process. If the folder exists, this user needs no rights to its parent.
//
// [NewReader] reads the records of a log without opening it, so that a tool can show one that is in use or damaged.
//
// # Files
//
// The folder holds segments, numbered without gaps, of which only the last is written to, and a lock file, locked by
// flock while the log is open. A segment has a header, then the head, which is a copy of every state at the time when
// the segment began, and then records in the order of writing. Since each segment has all states, the oldest ones can
// be deleted at any time.
//
// A new segment is written under a temporary name and synced; then it is renamed and the folder synced. All of that
// happens only after the segment before it is complete and synced, and the new header notes where that one ended. So
// every segment has a complete head, and every segment with a successor has a known end: missing or wrong bytes before
// it are damage, never the result of a crash.
//
// Every record has a header of 32 bytes with two CRC-32C checksums, of the header and of the data. Data is padded with
// zeros to a multiple of 8. Each Open begins a new segment, which records where the last one was cut. If the last one
// has nothing but its head, it is replaced by one with the same head, number and predecessor.
//
// What is too long for a record is in the folder files, which is there from the first such file on ([storage.Files]).
//
// # A torn tail or damage?
//
// A crash may leave unsynced records in any state: the disk writes sectors in any order, so there may be complete
// records after a missing one. Nothing depends on them yet, and the log is cut at the first bad one. Damage to a record
// that was synced must be refused instead, for others may rely on it. Both look alike, a bad record with good ones
// after it. So each record's header has a field synced: how far the segment was durable when the record was encoded. It
// grows only after a successful sync. Let h be the offset of the first bad record:
//
//   - After a crash alone, everything below S, the end of the last successful sync, is complete, so h >= S. All records
//     written after h have synced <= S <= h. So if no record after h has synced > h, the log is cut at h.
//   - If a record after h has synced > h, then the record at h was durable once: it is damaged, and Open names it and
//     fails. The header alone proves this, even if the data after it is torn.
//
// So recovery searches everything after the first bad record for headers. Other bytes must not be taken for one,
// whether a client chose them or the disk misplaced them from another file. So headers contain a 32-bit tag and a
// checksum seeded with 32 more secret bits, both random for each log. The tag differs in each segment, and the offset
// is part of the checksum.
//
// Damage to the records of the last sync goes unnoticed if nothing written later reached the disk: they look like
// records that were never synced, and are cut off. Close writes a final record (a mark) whose only content is the field
// synced, and Open begins a new segment, so this concerns only the last sync before a crash.
//
// # Skipping damage
//
// By default Open refuses all damage. With [Options.SkipDamaged] it refuses only damage that may have touched the
// newest value of a state. The newest segment has every state, so any damage to an older one costs only entries. In the
// newest segment the same holds for a damaged record whose intact header says that it is an entry. Open continues with
// the next whole record, and [Log.Damage] lists what it skipped. It repairs and deletes nothing, so each Open reports
// the damage again until Truncate has removed the segment.
//
// The id of the log comes from the newest segment, unless that is the only one with its id and several others agree on
// another: then the newest file is foreign, and Open refuses. If the successor of an older segment is lost, its end is
// unknown, and it is read as far as a newest segment would be.
//
// # Failed syncs
//
// After a failed sync the page cache may hold data that the disk does not have, and no later sync reports that. So a
// running log stops for good at the first failure. A process that starts afterwards reads from the same page cache. So
// Open writes all records that no later record proves durable again, in place, and syncs them.
//
// The same holds for the files beside the log. A file whose sync failed cannot be written, synced, committed or renamed
// any more, only read, removed or replaced. After a failed sync of their directory, every change to the files fails
// with [storage.ErrBroken] until the log is opened again. Records can still be written in both cases.
//
// # Assumptions
//
// A sector that is rewritten with its first bytes unchanged keeps those bytes through a power failure (one sync may end
// in the sector where the next begins). A sync that returns success has worked. Checksums detect accidents, not
// attackers with access to the disk. A record that was torn at a place chosen by its author may still match its
// checksum, so content from others must be checked by its digest when it is read back. The log does not notice if the
// folder is replaced by an older copy, or if the newest segment is missing: see spec R4.
//
// # A full disk
//
// Space is allocated 16 MB at a time. If there is less, the log goes on without allocating ahead. Once nothing can be
// written, the log breaks, and the error says how much space is free. All synced records are safe. The next Open first
// frees the space that was allocated and not used.
//
// The files beside the log cannot fill the disk. A write to one fails with syscall.ENOSPC if it would leave less than
// the log needs to go on and to restart: SegmentBytes, two copies of the states, and room for one tiny file, which is
// about 65 MB by default. Tiny files are exempt. They have up to 1/64 of SegmentBytes, or 2 KB if that is more.
//
// # Removing files
//
// RemoveFile does not change what a hard link to the file shows, or what a process that has it open reads. Freeing a
// long file in one step can delay syncs. So on Linux the log frees it 4 MB at a time, if the file has no other link and
// a lease proves that nobody else has it open. In all other cases the system frees the file after its last user.
//
// # Costs
//
// Each Sync makes one write and one fdatasync, into space that is allocated and, for small writes, zeroed ahead, so
// that the file system need not journal metadata. Memory use is 16 bytes for each entry, one copy of each state, and
// the records not yet written, up to about 4 MB or one larger record. Open reads the whole log. On systems other than
// Linux nothing is allocated ahead. On systems without flock, other than Windows, the lock file must be removed by hand
// after a crash.
package wal
