package core

import "github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"

// ErrRestored reports a durable state that no correct run can produce. The replica must not vote with it (spec R2).
var ErrRestored = kernel.ErrRestored

// ErrRemoved halts a replica that is no longer a member (spec G7).
var ErrRemoved = kernel.ErrRemoved

// ForkedError reports two conflicting certified decisions in an Epoch, which means that more than f of the voting power is faulty. The replica
// halts (spec V4). It had Decided one point, with the CC Commit. The Other has the CC Conflict, the checkpoint certificate Stable, or the
// PC Prepare of a NewView. The method Messages returns those that are present. See [kernel.ForkedError].
type ForkedError = kernel.ForkedError

// ForgottenError reports that a peer has a vote with this replica's key that the log does not explain (spec R6). Kind, View and Seq
// identify the vote. The log was lost, it is an old copy, or another process uses the key, so the replica must not vote. See [kernel.ForgottenError].
type ForgottenError = kernel.ForgottenError

// DivergedError reports that this replica's Own checkpoint at Seq differs from the Stable one of a quorum (spec C2). The replica signs
// nothing until the cause is fixed. The driver may set Results with [ShowResults]. See [kernel.DivergedError].
type DivergedError = kernel.DivergedError

// NondeterministicError reports that no checkpoint at Seq can reach a quorum any more (spec C2). Digests and Clients have each member's
// digests of the state and of the session table. Again is the recovery generation to configure with the fixed program. The driver may add
// this replica's Results. See [kernel.NondeterministicError].
type NondeterministicError = kernel.NondeterministicError

// Result is the result of an operation on one replica. Session, Number and Index identify the operation, and Seq its block. Start has the
// first of the result's Size bytes. See [kernel.Result].
type Result = kernel.Result

// ShowResults formats this replica's results, so that an operator can compare them with those in other replicas'
// errors.
func ShowResults(list []Result) string { return kernel.ShowResults(list) }
