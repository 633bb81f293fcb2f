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
package transfer
