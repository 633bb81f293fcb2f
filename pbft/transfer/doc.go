// Package transfer has the pure state machines that decide on state transfer and log compaction. They determine how a
// replica catches up when its peers have compacted the blocks that it lacks, and how much of its log a replica retains.
// The package has no goroutines, clock or I/O. The caller, pbft/internal/statesync or a simulated replica, reports
// events and carries out each Output in the order of its fields.
//
//   - A [Keeper] schedules the local snapshots, counts the votes for them, and decides which snapshots are removed and
//     how far the log is compacted.
//   - A [Fetcher] decides whether a lagging replica downloads a snapshot, which one, and from which peers.
//   - A [Server] schedules and rate-limits the answers to the peers' requests.
//   - A [Machine] combines the three and says which messages to send. It also gets a lost snapshot replaced.
//
// None of them is safe for concurrent use. The caller must verify all signatures, and nothing else in a message is
// trusted. The memory that faulty members can make them use is bounded by the number of members. "f+1 members" means a
// weak quorum, counted by voting power.
//
// The rules are in the specification: C3 for snapshots, C5 for compaction, C7 for state transfer and C8 for repair. The
// constants of this package set the numbers that those rules leave open.
//
// # Choosing a snapshot (C7, choice.go)
//
// The simple way is to download the newest certified snapshot that a peer offers. But a faulty member can have any number of
// valid certificates. It could withhold the parts of a snapshot, and offer another whenever the replica is about to give up.
//
// A Fetcher therefore chooses among sources, and not among snapshots. The sources take turns to name the snapshot, and each
// is charged the time of its turns. The next turn goes to the source that has been charged least. A source that has failed
// gets longer turns, so a correct one eventually has enough time on a slow link. All members that have the named snapshot
// supply its parts.
//
// A replica restarts to install a snapshot, which erases the charges. A faulty source could exploit that to have one old
// snapshot after another installed, none of which lets the replica catch up. Two rules prevent this without storing anything:
//
//   - An obsolete snapshot comes last. A snapshot is obsolete if f+1 members have compacted the blocks after it, and offer a
//     later one. It is not ruled out, because its source may be the only one that keeps a snapshot for as long as a slow link
//     needs. For the same reason, becoming obsolete ends a turn only within its source's first minute.
//   - After an installation, the replica chooses no obsolete snapshot. It also hears a quorum before it follows a single
//     source, because the faulty source's link may come up first each time. It recognizes an installation by a log that
//     begins above its newest snapshot.
//
// These invariants hold:
//
//   - Faulty sources alone cannot end another source's turn by what they offer. A snapshot becomes obsolete only if a correct
//     member offers a later one.
//   - A source is charged for its turn even if it withdraws its offer or reconnects.
//
// # Snapshots of application versions (C5, C7, versions.go)
//
// A young cluster has no snapshot, so the simple way to repair a replica, or to add one, is to replay the log from block 1.
// That executes the rules of versions that have ended. A replica that resumes from its database never executes them, so
// nobody notices if a release drops them, until the repair fails. Two rules let a release drop old rules:
//
//   - A replica requests a snapshot (C8) until it has a certified one of its current version. The others may make no
//     snapshots, and each request adds filler blocks, so it gives up after seven requests. It tries again after its next
//     start, version or certificate. It never gives up while its disk could not rebuild its state.
//   - A replica without a state downloads a snapshot if its program lacks version 0, even if a lost database has left block 1 in
//     its own log. It ignores all offers of blocks, and its driver withholds all BLOCKS from the core. To the core, that looks
//     like compacted logs.
//
// A replica whose program can execute block 1 takes no such shortcut. After a fix, each replica begins again at the oldest state
// that it has (C6). One that had begun with a snapshot would keep the effects of the bug, which the others would undo.
package transfer
