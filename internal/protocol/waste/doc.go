// Package waste makes a link pay for work that leads nowhere. It implements the rule D6 of docs/protocol/policy.md,
// which gives the purpose and the bound.
//
// The package is pure: callers supply the time and any locks, and stop reading a link for as long as a [Ledger] says. Nothing is
// dropped and nobody is banned, so a wrong answer can cost throughput, but never safety.
//
// # Why the simple ways fail
//
// Each link has one message in verification at a time. That keeps a flood from starving the other links, but still gives
// it a processor of every correct replica. Three cures suggest themselves:
//
//   - Punishing forgeries misses most floods. A valid block that nobody has proposed costs as much, and so do valid
//     requests without a session.
//   - Timing a link's reader blames its peer for a pause of this process. Work is therefore counted (prices.go).
//   - Charging for all that turns out to be useless lets an attacker frame a correct member. A client can give it requests
//     that the primary will refuse. A faulty primary can have it vote for blocks that are never decided, relay their
//     pieces, or vote at full speed while this replica gets no block at all.
//
// # Prices (prices.go)
//
//	a frame       5 µs
//	its bytes     1 µs for each KB, or 4 µs in a member's frame that is parsed for requests
//	signatures    30 µs for each that is verified, and once more for their batch
//
// # Debt and credit (debt.go, members.go)
//
// Each link has a debt, which it pays off with a sixteenth of a processor. Its reader waits while more than two seconds
// of that are owed. A member also has credit, which pays first. The sender's side of the protocol limits each kind of useless
// message that a correct member can be made to send, and the credit mirrors those limits:
//
//	what a correct member sends              its limit                what earns the credit
//	votes and pieces                         a few for each block     each decided block
//	the same, for abandoned blocks           the window (N1, P4)      each view, by its length, and each epoch
//	retransmissions, pings and answers       one set an interval (S3) time
//	requests that the pool does not admit    its charge (T9)          time, decided requests and their bytes
//	the same again, once they are uncached   1,024 at a time (T9)     a sixteenth of the clients' waste
//
// The last row pays for requests whose signatures clients have displaced from the cache. The credit holds half a second of
// work, or the signatures of two full blocks if that is more. All members earn the same credit, so the protocol loop only
// adds to one counter, and each reader catches up with it.
//
// Credit does not pay for what no correct member sends. That is a frame whose signatures were verified and that was then
// refused, an invalid body, or a body of another member's view.
//
// Only the protocol loop learns whether valid requests are admitted. Until it has charged for them, their reader goes on
// with the next frames. Those are charged too, so the pause begins later and lasts longer, up to its limit of ten seconds.
//
// # The volume of requests (volume.go)
//
// The requests of invented clients are valid, and cost no debt as long as the pool admits them. So a link is also paused
// while their bytes exceed what T9 lets a correct member forward.
//
// # Free frames of members (members.go, ledger.go)
//
// A member pays for every frame except these, which are useful, or which this replica cannot judge:
//
//   - The requests that the pool admits.
//   - One answer for each pull (N9, C7). Up to 32 pulls stay open.
//   - 12,500 questions about read points in a second, and as many answers (Q9).
//   - One LEAVE with evidence in each view.
//   - Valid frames of a later epoch.
//   - All frames of the primary, from its NEW-VIEW on.
//   - All frames while the replica suspects the primary, changes views or does not take part yet (R6). Here and below, a
//     suspicion that follows only from a complaint does not count, because anybody can cause one (T13).
//
// Late frames look useless too. So the frames that credit would pay for are free while the replica lags, which means that a
// weak quorum has decided more than an interval of blocks that it has not passed to its executor. Except for requests, they
// are also free for four floors after their sender was the primary. The floor is the shortest timeout.
//
// # Clients (clients.go)
//
// A client pays for a complaint, and for a frame that fails validation. If its kind can carry signatures, that frame is priced
// as if it were full of them.
// A client also pays for the requests that the pool does not admit, except while the replica lags, suspects the primary,
// changes views or does not take part yet. Requests that the application rejects (X2), reads and other valid questions are
// free, because a gateway's users decide how many of those it sends.
//
// A client has no credit, because keys are free. Instead, each of its decided requests takes back the charge for one copy.
// Debts are kept by key, so a new connection does not end a pause. At most 65,536 clients have one, and further clients
// are not charged meanwhile.
//
// # Invariants
//
//  1. No client or faulty member can have a correct member's link paused, and no user that of a correct gateway.
//  2. The primary is never paused, and no member is while the replica suspects the primary or changes views.
//  3. A link that sends nothing more is read again within ten seconds.
//  4. Without waste, a frame allocates nothing here, and takes no lock that another link uses.
//
// # Limits
//
// With four members, the credit is about 3% of a processor, 2.5% for each decided MB/s, and two signatures for each
// decided request. It assumes that all members have about the same timeout_min. An outage can pause a correct member
// briefly. Requests that a client has withdrawn are charged to nobody.
package waste
