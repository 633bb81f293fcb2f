// Package patience decides when a backup suspects a primary that makes progress, but neglects the backup's clients. It
// implements rule T11 of docs/protocol/timers.md, which gives the purpose and the bound. A [Meter] decides when such a
// client complains itself (T13), and meter.go explains that.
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
// # The timed request (pbft/core/internal/pool/neglect.go)
//
// A backup times one request: its oldest obligation that came from its client, or that is a backup's own and overdue. Other
// forwarded requests do not count, because a faulty member could put any number of them ahead. After half a timeout, the
// backup reports the timed request as overdue (T9). No client broadcasts the backup's own requests, so the backup does that
// after half of the patience, within the pauses of T9.
//
// A correct primary may hold a client that is over its share (T12). The backup therefore excuses such a client, and times
// the others. It also excuses a client for five seconds after it has skipped one of its ordered queries (Q3), whose cost
// it then does not know. It still reports the request that it would have timed, and times it after the longest hold and
// one timeout. Otherwise a primary could censor one request of a busy client by serving its other requests.
//
// # The wait (wait.go)
//
// The wait lies between PBFT's timer and the plain age. It begins at 0 in each view, and whenever no request is timed. It
// grows while one request is timed. When the next takes its place, each request of the backup's clients that was decided
// meanwhile reduces the wait:
//
//	units = 1 + bytes / 1024 for each such request, rounded down
//	wait  = clamp(wait - units * timeout/16, 0, age of the next request)
//
// So the wait keeps growing only if the backup has a backlog, of which the primary serves less than 16 units in a timeout.
// If the primary may not have seen the next request, the wait begins at 0 instead. That applies to another member's request,
// and to one that still waits to be forwarded.
//
// # The backup's own lag (lag.go)
//
// A backup that is behind cannot tell whether its request is still owed, and a slow application holds up the primary too.
// But filler keeps every backup a little behind, so that alone must be no excuse. The backup therefore notes the highest
// block that it or a weak quorum has decided. Half a timeout later its clock stops, until it has executed that block and its
// window reaches beyond it. It then notes the next one. The clock also stops while no quorum answers the backup's pings, or
// each healed partition could cost a view. Waits and ages are measured on that clock.
//
// # The patience (judge.go)
//
// A member's record is the longest wait in its last turn as the primary, up to a term (T8). The usual wait is the highest
// record that enough other members have reached to form a weak quorum with the primary. If the primary is faulty, one of
// those is therefore correct. The record of its successor counts as 0, because a primary can leave a backlog behind. A
// backup suspects the primary while
//
//	wait > max(3 * timeout, 4 * usual wait)
//
// Nobody knows how long the wait under a deposed primary would have become, so its record is a whole term. A primary counts
// as deposed if all of these hold:
//
//   - A SUSPECT was among the reasons for leaving its view.
//   - Its term had more than two timeouts left. Faulty members can add SUSPECTs to any regular hand-over.
//   - Its view was entered, or the timer for its NEW-VIEW was extended (V6). Any other view says nothing about the load.
//
// # Invariants
//
//   - The wait exceeds neither the age of the timed request nor that of the view, so every view has three timeouts.
//   - With equal powers, the patience outlasts the term once f members other than the primary and its successor count as
//     deposed. So if the rule misjudges a load, it soon stops ending views.
//   - The rule does not bound the harm of a faulty primary, which can stay just below the patience, or reduce the wait
//     through clients of its own. Only the term does (T8), which a complaint shortens (T13).
package patience
