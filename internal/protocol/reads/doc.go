// Package reads answers queries without ordering them, and has both sides of the rules Q1 to Q9. The safety rules are in
// docs/protocol/spec.md, and docs/protocol/policy.md gives the purpose and the bound of the others.
//
// At a replica, a [Queue] holds the reads that wait, and [Turns] divides the executor's time among them. [Views]
// takes the place of both if queries run beside execution. At a client, a [Reader] decides which answers are accepted. A
// [Barrier] lets a member read for itself. They have no goroutines, clock or I/O, so the replica, package client and the
// simulator all run the same code. None is safe for concurrent use.
//
// # Why the simple ways fail
//
// Ordering every query costs the signatures and syncs of a block. Asking one replica trusts that replica. Equal answers from
// f+1 replicas include a correct one, but it may lag, so they are enough only for a stale read (Q5). A linearizable read
// needs equal answers from a quorum, each given after the replica has executed up to its read point (Q1).
//
// # Rounds (reader.go, batch.go, policy.go)
//
// Reads of one kind share a READ message. One attempt to get equal answers to it is a round. While the data changes, the
// replicas answer from different blocks, and a round may fail. After two rounds the client orders the query instead (Q3).
// If a read waits for its next round behind 64 others, it keeps only the hashes of long answers, to save memory.
//
// An attempt without ordering costs about half as much as ordering, so it pays only if half of them succeed. Once more than
// half of the recent attempts have failed, the client orders reads at once. It also attempts one read in 16 without ordering,
// until less than a quarter of these probes fail. One timeout is enough to begin this, because a faulty member may have
// caused it and could repeat it.
//
// If less than a weak quorum responds to a first round in time, the query or the cluster is slow. Faulty members cannot feign
// that by withholding answers, and ordering would only run the query again. So the client retransmits the READ, and replicas
// ignore the copies of one that they are answering. When a round ends without their answers, the client withdraws its READ
// from the remaining members, so that they stop working on it (Q8).
//
// # Long answers (Q6, hashes.go)
//
// If every member sent a long answer, it would be computed n times and cross the client's link n times. So the client keeps
// the members in a ranking, and asks the first for the answer itself, called the body, and the others for its hash. If they
// agree on a hash whose body is missing at the end of the round, the first moves to the end of the ranking. The next round
// then asks all members for bodies.
//
// While answers average at least 4 KiB, the first round of a linearizable read goes only to the first members that form a
// quorum. The others are spares. They are asked at once if one of the first members abstains, or if all have responded and
// differ. Otherwise they are asked some time after a weak quorum has responded. That time varies under load, and needless
// spares would add to the load, so it follows the slowest recent round:
//
//	wait = max(time that the weak quorum has taken, 15/16 * previous wait), and at least 2 ms
//
// The first spare sends bodies too. A member whose place a spare has taken moves to the end of the ranking. One such round in
// 128 goes to the spares at once, so that a slow member loses its place to a faster one.
//
// Unless a read is certified, a client asks for hashes only after its first long answer. Until then all members get the same
// READ, which is encoded once.
//
// # Certified reads (Q7, certified.go)
//
// A certified read takes the same rounds, but an answer counts only with its member's signature. The signatures of the
// accepted answer are its proof.
//
// Ordering the query itself would give no signatures, and rounds alone may never match if the data changes with every block.
// So in every second round, the client orders the whole READ as one query, with a reserved prefix. Each replica answers it
// after that block, with the usual ANSWERS and with bodies. The block holds the callers' challenges, so it is newer than
// their calls, and a replica keeps nothing for such a read. The rounds in between are not ordered, so that a read also ends
// while nothing can be ordered.
//
// # Time for queries (Q4, turns.go)
//
// One turn for each READ would not be fair, because the client chooses how many queries a READ has, and what they cost. Turns
// therefore keeps accounts of each client's recent time, for reads and for requests (package share). Clients that are over
// their share of the reads go last. While blocks wait, a client is served only if
//
//	its reads <= its requests + the rest of the blocks' time / 4
//
// A READ is cut short after 16 ms if other clients read, and once its answers have 64 KB. The client asks for the rest again.
//
// An ordered query cannot wait, because it must be answered from the state after its block. If its client has no time left,
// it gets an empty answer, and the client asks again. That time is measured for each round of blocks, which consists of the
// blocks that the executor finds waiting:
//
//	left             = 200 ms + time of the round's operations - time of its queries, except this client's ordered ones
//	time of a client = left / 2
//
// A client crowds out the others if it is over its share of the reads or of the requests, and the others have had at least a
// fifth of that time. It then gets at most 16 ms of a round. If it crowds out readers, each of those milliseconds earns the
// READs four. A proof needs a whole quorum, so a client without time still has one certified query answered in each round,
// unless the others have used up that round.
//
// # Invariants
//
//   - An accepted answer comes from a correct member, and is no older than the block that the read names. A read that names
//     its own members trusts those instead. TestReaderAgainstFaultyMember checks this, and that each read ends exactly once.
//   - The client hashes every long body itself, and counts only hashes. The ranking and the spares therefore affect only the
//     cost of a read.
//   - A signed answer never counts for a plain read, nor an unsigned one for a certified read.
//   - Measured time decides only whether and when a replica answers a query, and never what it answers.
//   - A Queue is bounded for each client and in total. It drops further reads, which their clients repeat.
package reads
