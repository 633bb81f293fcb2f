// Package session implements the replicated table of client sessions, which deduplicates ordered requests so that each
// is executed at most once (spec X1). Applications use only its [Config], which appears in pbft.Config. The table is a
// pure function of the ordered log: it uses no clock, randomness or goroutines, and never ranges over a map. Replicas
// that apply the same log get the same verdicts and the same [Table.Digest].
//
// A session begins with a request called its opening, and is identified by the position of that request in the log.
//
// # Use
//
// The executor has a table with replies. It calls [Table.Apply] for each request of each block in log order, runs the
// application on [Execute], passes the result to [Table.Store], and calls [Table.Digest] at each checkpoint (spec C1).
// The core has a mirror, a table without replies, and calls only Apply, and [Table.Admissible] to decide whether a
// pending request obliges the primary to order it (spec T1). Both tables return the same verdicts. An application that
// stores the table itself uses [Table.AppendSnapshot] and [Restore] (spec X7).
//
// # Guarantees
//
//   - A number of a session is executed at most once, in any order within the window. Evicting a reply or a session
//     never makes an executed request executable again, because a session id is a position in the log and no position
//     is used twice.
//   - Only [Execute], [Opened] and [Noted] change the table. Other requests, such as repeated ones, have no effect, not
//     even on which session is evicted next.
//   - [Expired] and [Refused] of an operation are final: no later state executes the same bytes. After Expired, an
//     earlier copy may still have been executed while the session was live (spec X5).
//   - A number below Awaited counts as done. A client that raises Awaited above a number that was not executed has
//     withdrawn it, and does not learn whether it was executed before.
//   - A session loses no replies to other sessions while it has less than an equal share: 7/8 of ReplyBytes divided by
//     the number of sessions.
//
// # Limits
//
// [Config] bounds sessions, numbers and bytes. It decides verdicts, so all replicas must agree on it, and it is part of
// the digest. A session takes about 350 + Window/8 bytes of memory, and 64 more once Digest was called. Each postponed
// request in its window takes 4 bytes, and ReplyBytes bounds the replies. If the table is full, opening a session
// evicts the one that has been idle longest.
//
// At feature level 0 a client that can order Sessions openings with different keys can thus evict all sessions. From
// level 1 on the sessions of members are never evicted, and others only if they were not used in the current period or
// the one before. Members end a period by ticks that they order at a slow pace. An opening that finds no such session
// is [Full] (spec X10, X11). From level 2 on, each member can then reserve a session for it in a share of its own (spec
// X13).
//
// A client must use ascending nonces as long as old openings of its key may still be ordered: the table forgets a nonce
// with its session, and an older opening with a higher nonce would replace the session.
//
// A Table is not safe for concurrent use, but methods that do not change it (Judge, Admissible, Executed, Len,
// AppendSnapshot) may run concurrently with each other.
package session
