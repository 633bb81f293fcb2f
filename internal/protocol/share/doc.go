// Package share keeps one source of requests from taking the executor for itself. The pool (rule T12 of
// docs/protocol/policy.md), the turns of reads (Q4) and the HTTP gateway use it.
//
// The package is pure, and its callers supply the time. It only schedules, so replicas may measure different times, and a wrong
// one changes no result.
//
// # Why round-robin fails
//
// Round-robin counts messages, but the sender chooses what a message costs. It also remembers nothing. While ordinary clients wait
// for their replies, a greedy one is the only source with anything pending, and fills the executor's queue. The others then
// wait behind that queue, which is first-in, first-out.
//
// # Accounts (accounts.go, prices.go)
//
// Each source has an account of about the last second's work. An estimate is charged when work begins, and the measured time
// replaces it. A source is over its share if
//
//	own work > max(50 ms, 2 * mean of the others)
//
// In that mean, each source is weighted by its work, up to 50 ms. Nearly idle keys therefore do not lower the mean, and two
// greedy keys do not hide each other.
//
// The factor of two keeps sources with similar loads from ever being held. Among n busy sources, a greedy one therefore gets
// 2/(n+1) of the executor.
//
// # Spare capacity (gate.go)
//
// A source within its share always passes. Any other passes only while the queue is so short that the executor would
// otherwise run empty. A [Gate] learns that length from the time that each [Pass] takes:
//
//	limit = queue when it entered * min(target / its time, 4)
//
// A higher value replaces the limit at once, and a lower one gradually, if the target was missed. The caller's target has to
// include the delays that a shorter queue would not save, such as the agreement on a block and its own execution.
//
// # The primary's pool (pbft/core/internal/pool/shares.go)
//
// Every replica keeps accounts by client, from the times that package pbft/internal/apply measures. The primary also keeps
// them by source (T10), so that the keys which a member invents share one account. It charges both an estimate from the
// proposal until the execution. A Pass is a block, and its target is
//
//	own    = min(work of the block, 16 * max(time of agreement - floor/16, 0))
//	target = floor/16 + time of agreement + own + 16 * fixed cost
//
// The floor is the shortest timeout. The fixed cost is a low estimate of a block's time outside Block.Each and queries. Two
// cases get a longer target, because short blocks would cost a busy gateway much of its rate:
//
//   - If one source has about three quarters of all work, the time of agreement counts as 1.5 times its recent peak.
//   - If the sources other than the heaviest have had less than about 50 ms in all, floor/2 replaces floor/16.
//
// The ABCI adapter uses fixed shares instead, which pbft/core/internal/pool/shares_fixed.go explains.
//
// # Invariants
//
//   - The source with the least work is never over its share, and neither is a lone one.
//   - A stage that has been empty for twice [Linger] has spare capacity, so the rule cannot stall anything.
//   - An account that is not charged is within its share after six seconds.
//   - The memory is bounded, however many keys there are. But each key has a share, so many keys defeat the rule.
//
// # Limits
//
// Clients that together take under a twentieth of the executor may wait about 0.4 s behind a heavy client. Unless
// agreement is far quicker than a bundle's execution, they may wait for two bundles. A correct heavy client can lose a
// tenth of the spare capacity. Without Block.Each, all operations of a block have the same price.
package share
