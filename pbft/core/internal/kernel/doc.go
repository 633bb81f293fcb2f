// Package kernel has every rule on which the safety of a replica depends: what it accepts, signs, logs, decides and executes.
// It reads no clock. Timers, pools and pulls are policy, and live in the packages beside this one. The policy reads a [State],
// sends unsigned messages through a [Post], asks for [Actions], and learns what happens through [Policy]. No answer and no
// sequence of actions can make a replica contradict itself, or decide a block without a certificate.
//
// # Audit
//
// Begin with the terms, the messages and the rules N, V and R in docs/protocol/spec.md, which the code cites as in (spec N3).
// Then read the fields of [Kernel], and the functions below, each beside its lemma in docs/protocol/proof.md. A star marks a
// function that signs a message, or that writes the views, the base, the tip, the last votes, the highest certificates, the decided
// point, the stable checkpoint, the role or the phase. A test fails if any other function does. The others are their guards.
//
// Each input is followed by Advance, and a turn ends with EndTurn and Drain:
//
//	kernel.go      Step advance EndTurn Drain
//
// Only a voter's votes leave the replica, and its phase says which. Read all of this file:
//
//	mode.go        phase mayVote mayPrepare mayPropose mayAccept closePrepares* reopenPrepares* becomeNewcomer* Join*
//
// In one view, all PREPAREs of a replica have one base and lie on one chain (Lemma 2):
//
//	accept.go      acceptMore accept* vote votePrepare*
//	actions.go     Propose
//
// A COMMIT has a durable PC, and is signed before its view is left. A VIEW-CHANGE reports at least that PC (Lemma 4):
//
//	accept.go      vote
//	decide.go      certifiedHeld sealPrepareCert* voteCommit* sendCommit*
//	actions.go     Suspect* Leave
//	leave.go       leaveFor leave* signChange*
//
// A view is entered once, at the highest PC that a quorum reports, so decisions survive (Lemma 5):
//
//	viewchange.go  tryNewView* onNewView checkBase enter*
//
// Only a quorum's COMMITs or CHECKPOINTs decide, and only decided blocks are executed (Theorems 1 and 2):
//
//	decide.go      decideMore decide* adopt* dispatch
//	pulled.go      applyProof
//	checkpoint.go  signCheckpoint* onStable* liftToLow*
//
// All of this survives a crash and a change of members. [Output] says what waits for the log. A PREPARE does not, so restoreView
// lets a replica that has crashed send none in its last view (Lemmas 2 and 4, Theorem 4):
//
//	output.go      Rests
//	release.go     Take takeExecutable Write Written
//	kernel.go      New*
//	restore.go     restore* restoreDecided* restoreView* resume hardState
//	epoch.go       inherit*
//
// These functions rely on chain.go to track the local chain, and on extendTo, countOff and fillGap to close the PREPAREs when
// that chain leaves the tip. They also rely on votes.go to count the votes on it (Lemma 3), and on package message to have
// verified each signature and certificate.
//
// # What the compiler does not guarantee
//
// Messages, payloads, certificates, the slices in [Sent] and each [Block] apart from its Notes are shared with the policy, and are
// immutable only by convention. Post does not inspect a message. The policy must take each STATUS from [State.Status], because
// the peers rely on it (spec N6, R6). It must not make up a COMMIT either, because [Release] would count that as a durable
// vote. Leave logs and sends its reason without checking it.
//
// Package core holds the Kernel itself. It could alter an Output, report a false digest to Executed, claim to Join that a quorum
// has answered, or call Stop and continue. Propose trusts the pool that a block is valid. A mistake there convicts a correct
// primary, but forks nothing. Propose panics if the requests do not form a batch, or if the only member of a cluster disperses.
package kernel
