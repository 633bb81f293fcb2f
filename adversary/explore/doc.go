// Package explore is a model checker that visits every reachable state of a small cluster. A [World] sets the bounds of
// the model: four replicas, one of them Byzantine, and a few views and sequence numbers. The checker steps the real
// pbft/core, not an abstraction of it. A search is "closed" when it finds no further states, which proves that the
// invariants hold within these bounds.
//
// # The model
//
// Three replicas are correct. The fourth is Byzantine: it has one key, sees every message and controls delivery. A
// message that was sent stays in the network and can be delivered to its receivers any number of times, in any order or
// never, which covers loss, duplication and reordering. The model has no time, and the checker chooses when a timeout
// fires. Effects are carried out at once. With World.Crashes, a replica may also crash after any of its outputs, or
// between sending its proposals and the end of the sync, and it then loses its unsynced writes.
//
// A replica can receive the following inputs. PC stands for a prepare certificate, and CC for a commit certificate.
//
//   - As primary it gets a client's request and proposes it, up to the slots of its view.
//   - Blocks of its primary arrive with a PREPARE that covers them. If the Byzantine replica is primary, it has several
//     blocks (World.Choices) for each sequence number. It also offers a block in the views of other primaries.
//   - PREPAREs or COMMITs arrive. Each other correct replica contributes any vote that it sent, or none. The Byzantine
//     replica votes for any block that some replica votes for. Its PREPAREs name the base of the receiver, that of
//     another replica or the root, and may lie below their base. Votes of views that the replica has left also arrive.
//   - A CC arrives, cut at any block that two correct replicas and the Byzantine replica have voted for.
//   - The replica is made to leave a view by a SUSPECT or VIEW-CHANGE of one correct replica and one of the Byzantine
//     replica, or because the Byzantine primary resigns or contradicts itself.
//   - As the next view's primary it gets VIEW-CHANGEs. The Byzantine replica's VIEW-CHANGE reports any PC that exists,
//     and comes with that PC, another one or none. Other replicas get VIEW-CHANGEs that start the timer of spec V6.
//   - A NEW-VIEW arrives. A Byzantine primary builds it from any matching summaries and PC, and may send each replica a
//     different one.
//   - Malformed versions of these arrive, which message.Door must refuse: votes below their base, PCs cut below it,
//     certificates with too few votes, with a signer twice or an invented signature, NEW-VIEWs with too few or mixed
//     summaries or without the highest PC.
//   - The replica crashes and restarts.
//
// The model omits pulls (FETCH, BLOCKS), statuses and retransmission (S1, S2, S3, N9), so a replica that missed a block
// in its view never gets it. It also omits checkpoints, execution beyond the order of blocks, the expiry of SUSPECTs,
// rules T2 to T5, blocks without a PREPARE, invalid payloads, multiple epochs, and voting powers other than 1. A
// replica that leaves the last view takes no further part. Packages sim and attack cover these omissions.
//
// # The invariants
//
//   - I1: replicas agree, and execute only decided blocks.
//   - I4: every certificate that a correct replica holds passes adversary/checker, and every message that it sends
//     passes the validator.
//   - I5: no correct replica contradicts itself, even after a restart, reports less than it committed, or commits a
//     block that it does not hold.
//   - I6: COMMITs of one view lie on one chain, and later views begin at or above what two correct replicas and the
//     Byzantine replica have decided.
//   - I17: only the Byzantine replica is convicted.
//   - I18: no replica panics.
//   - I20: only a view's primary proposes in it.
//   - N6: after a crash, a COMMIT that the replica sent or a certificate in its log covers all blocks that it executed.
//
// # Why it is fast
//
// A core is deterministic: the same input in the same state leads to the same state and the same messages. A global
// state therefore consists of three local states, one for each correct replica, including the messages that it has
// sent. These determine the content of the network, because no message ever leaves it. There are far fewer local states
// than global ones: about a thousand in a model with a hundred thousand global states. Each local state holds a real
// core, which is stepped once for each possible input. (Guerraoui and Yabandeh separate the network from the nodes in
// this way in "Model Checking a Networked System Without the Network", NSDI 2011.)
//
// A replica's possible inputs depend on its own state and on the outboxes of the others, that is, the messages that
// they have sent. A move that sends nothing is therefore independent of the moves of other replicas: it neither enables
// nor prevents them. The checker uses this to store global states in sets, called boxes. All states of a box have the
// same three outboxes. A box consists of a group of local states for each replica, closed under moves that send
// nothing, and represents every combination of them. A move that sends a message leads from one whole box to another.
// By induction on the moves that lead to a state, the boxes contain exactly the reachable states. (Partial-order
// reduction relies on the same independence; see Godefroid, LNCS 1032, 1996. Here it avoids interleavings but omits no
// states.) The invariants are checked once for each combination of the values that they depend on.
//
// # The reductions, and why they are sound
//
//   - After each input, the replica's outputs are carried out until it is idle. A slower replica is equivalent to later
//     delivery of its messages.
//   - Votes arrive in the combinations that have an effect, several in one turn. The core forgets votes that had no
//     effect (core.Forget). This is sound because they can be delivered again (spec N9), and because votes are
//     cumulative.
//   - A suspicion prevents nothing else (spec V1), so a replica suspects its primary as soon as a timer runs. A replica
//     that leads no view always has a request pending.
//   - Only what a certificate proves matters, not whose votes it holds, so one certificate is built for each statement.
//     Signatures are determined by the signed content.
//   - The Byzantine replica's blocks for one sequence number are interchangeable, so the second is proposed only after
//     some replica has voted for the first.
//   - Replicas that lead no view are interchangeable.
//
// Tests compare the reduced search with cores that forget nothing and get one message at a time (World.Apart). Where
// the unreduced search also completes, both find the same states: with one view, one slot and replica 3 Byzantine, its
// 1,098,752 states collapse to Run's 40 when received messages are ignored. Where it does not complete, its random
// walks never leave the states that Run finds. Other tests compare the boxes with a state-by-state search. Each
// violation is replayed on cores that forget nothing (Violation.Confirmed). The reductions assume that votes are
// idempotent and cumulative, so a bug that breaks this assumption can remain hidden.
//
// # What the search finds
//
// The number of states grows steeply with slots and crashes; "twothirds exhaust" prints it.
//
// The search finds each of these seeded bugs (internal/bug) within seconds, with a short sequence of actions: M01, M02,
// M05, M06, M07, M09, M11 to M23, M32, M36, M37, M38, M55, M57, M60 and M63 to M66. With replica 3 Byzantine, M63 needs
// the slots 2,0, and M64 the slots 2,0,0.
//
// # Limits
//
// A model has four replicas of equal power and at most ViewsMax views of SlotsMax slots. A local state takes about 70
// KiB of memory. The search is single-threaded, so explore several models at once to use several cores. Use [Walk] to
// sample a model that is too large to search completely.
package explore
