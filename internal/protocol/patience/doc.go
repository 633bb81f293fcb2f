// Package patience decides when a backup suspects a primary that makes progress, but neglects the backup's clients. It
// implements rule T11 of docs/protocol/timers.md.
//
// The package is pure, and sees no request or message. The core tells a [Judge] which request it times, which ones are
// decided, and how far its own execution has come. A wrong verdict can cost a view, but never safety.
//
// # Why the simple rules fail
//
// Any decision satisfies the progress timer (T1), so a faulty primary can order filler for its whole term. Textbook PBFT
// times the oldest request instead, and starts again with the next one. A primary then serves one request in each timeout.
//
// The plain age of a request would catch that. But each backup forwards only so much to the primary (T9), so clients
// that send more than that to the backups alone could depose it. And in an overloaded cluster, requests are old under
// every primary.
//
// # The wait (wait.go)
//
// The wait lies between those two measures. It grows while one request is timed. When the next takes its place, the
// requests that were decided meanwhile buy some of it back:
//
//	credit = timeout/16 for each started KB of those requests
//	wait   = clamp(wait - credit, 0, age of the next request)
//
// So the wait keeps growing only if the backup has a backlog, of which the primary serves less than 16 units in a timeout.
//
// # The backup's own lag (lag.go)
//
// A backup that is behind cannot tell whether its request is still owed, and a slow application holds up the primary too.
// But filler keeps every backup a little behind, so that alone must be no excuse. The backup therefore notes the highest
// block that it knows to be decided. If it has not finished that block half a timeout later, its clock stops until it has.
// It then notes the next one. The clock also stops while no quorum answers the backup, or each healed partition could cost a
// view. Waits and ages are measured on that clock.
//
// # The patience (judge.go)
//
// A member's record is the longest wait in its last turn as the primary. A backup suspects the primary while
//
//	wait > max(3 * timeout, 4 * usual)
//
// The usual wait is the highest record that enough other members have reached to form a weak quorum with the primary. If the
// primary is faulty, one of those is therefore correct. Its successor does not count, because a primary can leave a backlog behind.
//
// # Invariants
//
//   - The wait exceeds neither the age of the timed request nor that of the view, so every view has three timeouts.
//   - A deposed member has a whole term as its record. Once f members have that, the patience outlasts the term. So if
//     the rule is mistaken about a load, it soon rests.
//   - The rule is no bound. A primary can stay just below the patience, or earn credit through clients of its own. Only
//     the term limits that (T8).
package patience
