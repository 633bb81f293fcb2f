package sim

import "slices"

// Oracle describes an invariant that the simulator checks in every run.
type Oracle struct {
	ID   string // the value of Failure.Oracle
	What string // the property that must hold
	How  string // when it is checked
}

// Oracles lists the built-in invariants. docs/internals/simulator.md uses the same IDs. Add application-specific
// invariants, such as I14, with [WithInvariant].
func Oracles() []Oracle { return slices.Clone(oracles) }

var oracles = []Oracle{
	{"I1", "correct replicas decide the same block at each sequence number", "when a decision is released for execution"},
	{"I2", "blocks are executed in order without gaps, and correct replicas have equal results and states after each block", "after each execution, including after restarts"},
	{"I3", "only requests that clients sent are executed, each operation at most once however often it is submitted again, and those of a bundle in order", "after each execution"},
	{"I4", "every certificate that a correct replica stores passes an independent checker, and every decision has a quorum of COMMITs", "when a certificate is written or a decision is released"},
	{"I5", "a correct replica never signs two conflicting messages, even across restarts", "when a message is sent"},
	{"I6", "the base and the certificates of every later view extend each decided block", "when a NEW-VIEW or a certificate is written"},
	{"I7", "a replica's current view and target view never decrease, even across restarts", "at each start"},
	{"I8", "at least f+1 correct replicas computed the state of each stable checkpoint", "when the checkpoint is written"},
	{"I9", "equal states have equal snapshots", "at each checkpoint"},
	{"I10", "every result that a client accepts is decided, and is eventually executed by all correct replicas; only executed operations are reported as forgotten, and only others as postponed or withdrawn", "at each reply and at the end"},
	{"I11", "the memory and the stored evidence that peers can make a replica hold stay within their limits", "every 16th turn and at each start"},
	{"I12", "a replica checks no more signatures than a message contains, and none of an obsolete message", "when a message arrives"},
	{"I13", "on working links, a quorum of correct replicas decides, and a lagging one catches up, within a few timeouts plus the time for the missing data; after the network heals, every request is decided within the time limit, and correct primaries lose, before the end of their terms, at most f+1 views more than the timeout can double (none in a lightly loaded run without faults)", "every 50 ms, when a replica leaves a view, and at the end"},
	{"I17", "evidence never convicts a correct replica, and if more than f replicas violate agreement, the logs of the others convict f+1 of them", "for each piece of evidence and at the end"},
	{"I18", "no replica panics", "always"},
	{"I20", "a model of the protocol allows every write and message, and replicas count votes, follow view changes, retransmit and time out when the rules say so", "at each write and message, and after each turn"},
	{"I21", "the same seed produces the same trace", "by running some seeds twice"},
	{"C3", "a replica votes only for a snapshot that it has and that is at least two intervals below its stable checkpoint, and stores only valid certificates", "at each snapshot vote and certificate, in runs with log compaction"},
	{"C5", "after log compaction, a replica has two certified snapshots, a checkpoint certificate for one of them and all blocks above the older one, and under a correct primary its log shrinks to its bound; unconfirmed or merely requested snapshots do not displace those two", "at each compaction and at the end"},
	{"C6", "no snapshot from an earlier recovery generation is offered or downloaded", "at each offer and download"},
	{"C7", "a replica ignores block 1 only if its program lacks version 0, downloads only a snapshot that a checkpoint certificate or its operator confirms, first asks about all offers and prefers one that f+1 members make, stores only parts that match it, asks its operator only in a new recovery generation, and accuses a peer only of a wrong chunk", "for each download and chunk"},
	{"C8", "a replica offers only snapshots that it has, and under a correct primary it replaces a lost snapshot, even in an idle cluster", "at each offer and at the end"},
	{"F1", "the feature level rises at the first request to raise it, and never to level 4", "at each statement, when a block is written, and after each execution"},
	{"F2", "a replica confirms a feature level only while it hears enough support, and a level begins only after a quorum has confirmed it", "at each confirmation and when the level rises"},
	{"F3", "no replica proposes or accepts an expired level request, and a level that a correct quorum supports begins within a bounded number of timeouts", "when a block is written, and regularly in runs with a stalling primary"},
	{"F5", "no replica proposes or accepts a request whose feature level has not begun", "when a block is written and after each execution"},
	{"G2", "observers and removed members sign no vote, and no replica accepts one of theirs", "when a message is sent or received"},
	{"G3", "a block contains only changes of members that a quorum of its epoch has signed, and that add and remove only observers", "after each execution"},
	{"G4", "the application gets the members of each block's epoch, and the digest of the session table covers them", "after each execution"},
	{"G5", "no block is voted for or decided outside its epoch", "at each PREPARE and decision"},
	{"G6", "all correct replicas have the history of members that the executed changes determine, and only the last checkpoint of an epoch names the next members", "when a replica learns of an epoch or sends a CHECKPOINT"},
	{"G7", "only a removed replica stops as removed", "when it stops"},
	{"G9", "a replica signs no checkpoint of an earlier epoch, downloads only a snapshot that a correct replica has signed and its newest epoch vouches for, and votes for a downloaded one only if it has started from it or voted for it before", "when a message is sent, and after each download"},
	{"G11", "a client that passes to another epoch counts no earlier reply or view, and lets all members reply again", "at each such switch and at each result"},
	{"G14", "a step that is not forced has valid confirmations, gives power only to replicas that have run with the epoch's state, and leaves a quorum of those", "when it is executed"},
	{"G15", "no step of a cancelled plan takes effect, and no replica calls another step void", "after each block and at each answer"},
	{"G16", "a replica signs an answer only for an epoch that its state has reached, even if retired keys have misled it", "at each signature"},
	{"N6", "a replica executes a block only if its own COMMIT or a certificate is durable, or others decided the block long ago", "when a decision is released"},
	{"P3", "a correct primary is never blamed for invalid pieces, and only voters forward pieces, at most one for each block", "after each turn and each decoding, in runs with dispersal"},
	{"P4", "a replica keeps only pieces of blocks in or near its window, and a bounded number of bytes from each peer", "after each turn, in runs with dispersal"},
	{"Q1", "a linearizable read returns a decided state that includes every write and linearizable read that completed before it began, has the answers of a quorum of its client's epoch, and waits only for the read point", "at each answer and after each turn, in runs with reads"},
	{"Q2", "a replica takes no linearizable read of an epoch in which it has no vote, or whose end it has signed", "after each turn"},
	{"Q3", "a client orders a query only if the read is linearizable and the feature level allows it, and then gets an answer", "at each ordered query"},
	{"Q5", "a read returns no state before the block that it names or that its client has seen, and a client sees only decided blocks", "at each answer and result, in runs with reads"},
	{"Q6", "a client returns the body of an answer, and never its hash", "at each answer"},
	{"Q7", "the proof of a read verifies, and any answer that a faulty client could prove with all faulty replicas is linearizable", "at each signature and proof of an answer"},
	{"R1", "a replica can restart from the contents of its disk", "at each start"},
	{"R2", "a replica that has lost blocks sends no VIEW-CHANGE or COMMIT that depends on them", "when a message is sent"},
	{"R7", "a replica starts with the state that execution produces and with the hard state that it last wrote", "at each start"},
	{"T1", "an operation that its own replica has rejected as busy is never executed, and requests and changes of members finish within a term for each faulty primary and a bounded number of timeouts", "after each execution, and regularly in runs with a stalling primary"},
	{"T8", "no replica suspects a primary that makes progress within its term, which only a timely complaint shortens, and neglects none of its requests, and after the network heals no loaded view outlasts its term and grace", "after each turn"},
	{"T10", "a pool admits the requests that a member forwards only within that member's budget, which only the primary refills, or exceeds by one request at a time", "at each forwarded request"},
	{"T13", "a client complains after a floor of lateness and no sooner, with doubling pauses; after a complaint that counts, a primary hands over and a backup suspects it by the end of the short term", "after each turn"},
	{"V4", "a replica that has logged a fork of its epoch does not start again", "at each start, with more than f faulty replicas"},
	{"W1", "a replica answers a client's newest WATCH as soon as it can, and reads only retained events", "after each WATCH and execution"},
	{"W2", "a watcher gets exactly the cluster's events, in order", "at each batch of events"},
	{"W3", "a watcher skips an event only if f+1 correct voters cannot send it, and finds a last event that exists and covers its own writes", "at each expiry and each search for the last event"},
	{"W9", "the same as Q7 for the position of the events, and a provable range has exactly the events that it names", "at each signature and proof about events"},
	{"X2", "a replica admits no request that the application rejects, and withholds replies only for blocks that a quorum has executed; a client follows the primary that f+1 replicas report, and accepts a result that f+1 have sent", "at each request, reply and decision"},
	{"X3", "a client gets a proof of each result that the correct replicas have computed and still have, and of no other, and acknowledges no result whose proof it still collects", "at each signature and request, in runs with proofs"},
	{"X7", "if an application has durable state, the log shows every block that it may have stored as decided", "at each start"},
	{"X8", "each block is executed under the application version that the preceding blocks determine, by a release that supports it", "after each execution, in runs with several releases"},
	{"X11", "from feature level 1 on, recently used sessions and members' sessions are never evicted, a new session is refused only if none can be evicted, and no replica ends a period early", "when a session is opened and at each tick"},
	{"X12", "the signature cache accepts no request that verification would refuse", "when a faulty replica's request arrives, in runs with feature levels"},
	{"X14", "a block's charges stay within its budget, a postponed operation has no effect, and one within its allowance waits only for its own client", "after each execution, in runs with costly operations"},
	{"D1", "no replica's validator accepts a forged message that the independent checker refuses", "when a message arrives that a Byzantine replica has made or changed"},
	{"D6", "no correct replica pauses the link of a correct member or client, and it pauses that of a backup whose requests exceed the allowance", "when a message arrives"},
	{"app", "the application restores the state that it saved, returns one result per operation, and does not modify results afterwards", "at each start and after each execution"},
	{"halt", "no correct replica halts permanently", "always"},
	{"workload", "the workload's operations fit the cluster's limit, and the application does not reject them all", "at each operation and rejection"},
	{"wire", "every message that a correct replica sends can be encoded and decoded", "in one run in twenty"},
}
