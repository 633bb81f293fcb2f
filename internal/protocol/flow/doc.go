// Package flow decides when a primary proposes, how large the block may be, and whether it is sent whole or in pieces.
// It implements the rules B4 to B7 and P2 of docs/protocol/policy.md, which give the purpose and the bound of each.
//
// The package is pure, and sees no request, block or vote. The core describes the replica by numbers ([Conditions]), and
// tells a [Controller] when blocks are delivered, decided and executed. In each [Turn], it asks for one [Plan] after
// another. A wrong answer can therefore cost throughput or a view, but never safety.
//
// # Where load waits
//
// Load that exceeds the cluster's capacity has to queue somewhere. The pool is the only queue that is fair among clients,
// and in which an overdue request can overtake the others. So each later stage is measured, and gets only as much as
// keeps it busy:
//
//	pool ---> proposed ---------> delivered ---------> decided ---------> executed
//	          |--- cost of a byte ---|
//	          |------ bytes in flight, and depth --------|
//	          |------------------------ backlog -----------------------------|
//
// The formulas use the policy's terms. The floor is the shortest timeout, t is the shortest recent round trip to a
// quorum, and Qmin is the lowest recent estimate of that round trip with a margin for its variance. Dispersal shortens the
// primary's sending by the factor k.
//
// # The cost of delivery (B7, delivery.go)
//
// A block is delivered when a quorum has prepared it. Until then, it is late from t after its proposal, or from 1.5t if it
// is dispersed. A round collects the deliveries in one form until it has lasted floor/4 + t, has 4 KB, and
// either includes a block that was proposed after it began or leaves none undelivered. It gives
//
//	sample = (time during which any of its blocks was late + t/16) / bytes
//
// Whole blocks that may have waited for earlier pieces do not count. The cost of a form is the lower of its last two
// samples. A light load says little about the capacity, so a sample above the cost counts only if blocks have queued. That
// means that the round's last delivery was late by more than t + floor/64. The first such round replaces the earlier
// samples. Until both forms are measured, whole blocks are taken to cost k times as much as pieces.
//
// Fewer bytes in flight would not make a slow signer faster, so such a fixed delay is measured separately. It is the lower
// of the last two samples, and lies between zero and floor/2. A block that had no other ahead of it gives
//
//	sample = lateness - hops * cost of the block
//
// A whole block takes one hop, and pieces take two.
//
// # Bytes in flight (B4, flight.go)
//
// The undecided bytes in each form are limited to what is delivered in the link time, which is the flight time F
// without the queues that Qmin may include. The limit grows step by step, as in TCP's slow start. Later views start from
// what the previous one decided, because the links may be full.
//
//	F              = floor/2 + 3 * Qmin + 4 * sync
//	link time      = max(floor/2 + 3 * min(Qmin, 3t) + 4 * sync, min(F, timeout/2))
//	distance       = 2 KB for each millisecond of min(Qmin, 1 s)
//	cold limit     = max(256 KB, distance)
//	start          = cold limit in view 0, and min(cold limit, 16 KB + distance) in later views
//	growth limit   = max(start, previous, 4 * peak) / weight
//	measured limit = max((link time + fixed delay) / cost, 16 KB / weight), or the growth limit while there is no sample
//	flight limit   = min(measured limit, growth limit)
//
// The weight is k for whole blocks while dispersal is in use, and otherwise 1. The peak is the most weighted bytes that
// have been undecided and then delivered. Previous is the bytes that the previous view decided in the time F. The links
// are full if undecided bytes / flight limit, added up over both forms, is at least 1.
//
// A block holds at most the growth limit, and a quarter of the measured limit. That quarter does not apply if the
// measured limit reaches the window in bytes. Nor does it apply among near members, while nothing is measured and the pool
// fits the limit. A dispersed block also holds at most max(bytes in the pool / 4, (floor/64) / cost), so that its two hops
// overlap with those of other blocks. Despite both quarters, it may have 5 KB per member, up to half of the measured limit.
// The block after it waits for three quarters of its cost, or until it is delivered.
//
// # The depth of small blocks (B4, pipeline.go)
//
// A small block waits while depth blocks are undecided, and meanwhile collects more requests. One block at a time is
// timed from its proposal to its decision. If u blocks were undecided, including that one, then
//
//	depth = 1 + u * 3/2                       if latency <= least latency * 9/8
//	depth = 1 + u * least latency / latency   otherwise
//
// Every 10 s the depth returns to 1, so that the least latency is measured again.
//
// # The executor's backlog (B5, backlog.go)
//
// The backlog is the number of operations that are proposed and not executed. A block's delay is the time from its
// decision to the end of its execution. Each executed block gives an estimate of the backlog that would take the time E:
//
//	E        = F + 4 * least delay of a block with operations
//	estimate = backlog when the block was proposed * min(E / delay, 4)
//
// The estimate replaces the limit if it is at least as high, or if the delay exceeds E. If that has not happened for 4E,
// the limit lapses, because the next operations may cost more. It then becomes max(estimate, min(limit, 2048)) with the next
// block, or 2,048 if there is no backlog. A block ends once it has max(limit/2, 256) operations.
//
// # Rests (B6, rest.go)
//
// While a voter lags, the primary owes it a tenth of its busy time, and pays with all other time. It is busy while a block
// that it proposed more than 2t ago is not executed or, if clients do not sign, not decided. It passes through four phases:
//
//	working     until it owes floor/32, and no trial is running
//	draining    until its blocks have finished
//	pausing     for min(owed - 2t, timeout/4), if that is positive
//	refilling   until a new block is decided; the flight limit and the size of blocks are halved
//
// The links are partly idle in the last phase, so t and half of its time count as paid.
//
// # The faster form (P2, disperse.go and trials.go)
//
// A block is dispersed if the load is heavy and pieces are faster. The undelivered bytes include the requests that are in
// no block yet, and best whole is the third lowest of the last eight samples of whole blocks:
//
//	heavy    undelivered bytes * cost of whole blocks > 2t + floor/64
//	faster   cost of pieces <= 5/6 * best whole
//
// A form that is never used would never be measured again, so a heavy load includes trials of the slower one. A trial
// sends about four blocks that cost floor/4 together. A fifth of its time is deducted for filling the pipeline, and its
// sample replaces that form's earlier ones.
//
// After a form's first trial, the next waits for 8 rounds of the other form, and later ones for 64. The pause halves with
// each round in which the form is the faster one. It ends early if best whole has halved since the last trial began. For
// pieces, it also ends if the undelivered bytes have grown fourfold.
//
// A trial of whole blocks first waits until all dispersed blocks are delivered. If whole blocks turn out to cost three times
// as much as pieces, the pause is 64 rounds at once. The trial is abandoned if a large request gives a block with
//
//	cost as a whole > 2 * cost in pieces + link time
package flow
