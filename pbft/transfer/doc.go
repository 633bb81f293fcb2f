// Package transfer decides how the state of a cluster gets to a replica that lacks blocks which the others have
// removed, and how much of their logs replicas keep. It has no goroutine, clock or I/O: the caller, a replica or a
// simulated one, tells it what happened and does what its Output says, in the order of its fields.
//
//   - A [Keeper] is for a replica that makes snapshots. It decides when one is made, counts the votes for it, and says
//     which snapshots can go and where the log may be cut.
//   - A [Fetcher] is for a replica that may be behind. It decides whether a state is fetched, which one, and which
//     chunks from whom.
//   - A [Server] decides in which order and how fast the requests of others are answered.
//   - A [Machine] has all three, and says what is sent to whom. It also gets a lost snapshot replaced.
//
// None of them is safe for concurrent use. The caller has verified all signatures; nothing else in a message is
// trusted. What faulty members can make them hold is bounded by the number of members.
//
// The rules are in the specification: C3 for snapshots, C5 for the log, C7 for fetching, C8 for repair. Where a rule
// leaves a number open, a constant here has it.
package transfer
