// Package remedy chooses what an operator should do about a replica that has stopped because of its state.
//
// The errors of the core, of a start and of the database state only facts. [Advise] appends one safe step, or the question
// that decides it. A stopped replica cannot know whether its state is the last copy, so no remedy deletes anything. The
// subcommand state reset finds that out before it acts.
package remedy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/version"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Advise returns err with its remedy, or err itself if it has none.
func Advise(err error, r Replica) error {
	s := diagnose(err)
	if s.Kind == 0 {
		return err
	}
	if s.Dir != "" {
		r.Dir, r.Durable = s.Dir, true
	}
	if s.Kind == Rewritten || errors.As(err, new(*core.DivergedError)) || errors.As(err, new(*core.NondeterministicError)) {
		err = fmt.Errorf("%w. This program was built with %s", err, version.Go()) // another compiler can give other results
	}
	if r.HidesStore && !r.Durable && slices.Contains([]Kind{diverged, allDiverged, Rewritten, Unconfirmed, OldSnapshot}, s.Kind) {
		err = fmt.Errorf("%w. The application hides its *state.Store, so a restart may have executed blocks twice on that database "+
			"(docs/own-storage.md#embed-the-store)", err)
		r.Durable = true
	}
	if r.Edition0 && slices.Contains([]Kind{diverged, Rewritten, Postponed, OtherBackup}, s.Kind) {
		err = fmt.Errorf("%w. The rules have run in edition 0. If an earlier release called AdoptEdition or RequireFreshNow, "+
			"that is the cause, so restore those calls (docs/editions.md#keep-deployed-calls)", err)
	}
	step, section := choose(s, r)
	return fmt.Errorf("%w. %s. See %s", err, step, section)
}

// diagnose returns the symptom that decides the remedy, or the zero Symptom.
func diagnose(err error) Symptom {
	if errors.Is(err, logstore.ErrDurability) { // the database fails as a consequence
		return Symptom{Kind: logFailed}
	}
	if e, ok := errors.AsType[symptomatic](err); ok && e.Symptom().Kind != 0 {
		return e.Symptom()
	}
	if e, ok := errors.AsType[*core.DivergedError](err); ok {
		if e.Stable.Again() > e.Own.Again() {
			return Symptom{Kind: missedFix, Again: e.Stable.Again()}
		}
		return Symptom{Kind: diverged}
	}
	if e, ok := errors.AsType[*core.NondeterministicError](err); ok {
		return Symptom{Kind: allDiverged, Again: e.Again}
	}
	switch {
	case errors.Is(err, core.ErrRestored):
		return Symptom{Kind: logContradicts}
	case errors.Is(err, session.ErrResults):
		return Symptom{Kind: BrokenContract}
	case errors.Is(err, exec.ErrAhead):
		return Symptom{Kind: ahead}
	case errors.Is(err, exec.ErrDiscardState) && strings.Contains(err.Error(), exec.ErrDiscardState.Error()):
		return Symptom{Kind: unusable} // an application that words the error itself also names the step
	}
	return Symptom{}
}

// SurvivedPanic is the remedy for a panic that has failed only its operation. It has no Symptom, because the replica runs.
const SurvivedPanic = fixInNewVersion + " (docs/recovery.md#an-operation-panics)"

// DeadlinePanic is the advice after a panic that has set a deadline aside.
const DeadlinePanic = fixInNewVersion + " (docs/recovery.md#a-deadline-is-set-aside)"

const fixInNewVersion = "The fix needs a new version of the rules, and the old versions must return state.ErrPanic at the place of the panic"

// HookPanic is the advice after a panic in a function that decides no result.
const HookPanic = "That function decides no result, so its fix needs no new version (docs/recovery.md#a-hook-panics)"

const startEmpty = "Have the program start the application with an empty state, or implement pbft.Durable, " +
	"for example by embedding a *state.Store that it wraps. " +
	"Only if a fix has changed the initial state or its digest, restart all members with again = %d instead"

// choose returns the remedy for a symptom, and the section of the manual that explains it.
func choose(s Symptom, r Replica) (step, section string) {
	switch s.Kind {
	case diverged:
		return "Remove the cause, then " + r.restart(everything), "docs/recovery.md#one-replica-has-diverged"
	case missedFix:
		return fmt.Sprintf("Restart this replica with their program and with again = %d", s.Again), "docs/recovery.md#fix-a-wrong-application"
	case allDiverged:
		return fmt.Sprintf("Keep all data, fix the application, and restart all members with again = %d (the recovery generation)", s.Again),
			"docs/recovery.md#fix-a-wrong-application"
	case OldSnapshot, OtherSnapshots:
		return followFix(s, r), "docs/recovery.md#replicas-cannot-follow-a-fix"
	case Rewritten:
		return fmt.Sprintf("Which result is right? If the old one, go back to the earlier program and settings. "+
			"If the new one, and the other replicas are running, set accept_results = %d on this replica. Then %s. "+
			"If all replicas were wrong, instead restart them with again = %d", s.Seq, r.restart(database), s.Again), "docs/recovery.md#a-restart-changes-a-result"
	case NotEmpty:
		return fmt.Sprintf(startEmpty, s.Again), "docs/own-storage.md#run-and-test-it"
	case Postponed:
		r.Durable = r.Durable && !r.Rebuilding
		return fmt.Sprintf("Can the fix charge the block's budget as the earlier program did? If so, correct it. If not, set accept_results = %d on this replica, "+
			"and reconcile the operations that it lists as corrections. Then %s", s.Seq, r.restart(database)), "docs/recovery.md#a-fix-postpones-other-operations"
	case NoSource:
		return fmt.Sprintf("Do the other replicas already run with again = %d? If so, %s. If not, copy the files of a peer's certified snapshot to this replica",
			s.Again, r.restart(database)), "docs/recovery.md#after-again-has-risen"
	case Unrestorable:
		return fmt.Sprintf("Do other replicas have a snapshot that restores? If so, %s. If not, fix Restore or Digest. "+
			"The last resort is accept_snapshot = %d and again = %d on every replica, which loses what the snapshot does not restore. "+
			"Accept only a snapshot that a correct replica has made itself, because f+1 faulty members can forge a download",
			r.restart(snapshotsAtFault), s.Seq, s.Again), "docs/recovery.md#no-snapshot-restores"
	case NotAccepted:
		return fmt.Sprintf("Have the other replicas gone on since? If so, remove the setting, then %s. If not, copy files/*-%016x from another replica's log",
			r.restart(snapshotsAtFault), uint64(s.Seq)), "docs/recovery.md#no-snapshot-restores"
	case Unconfirmed:
		return "Remove any such cause, then " + r.restart(snapshotsAtFault), "docs/recovery.md#one-replica-has-diverged"
	case OtherBackup:
		return "Are the program, sessions, session_window and reply_bytes those of the old cluster? If not, correct them or, to change past results, " +
			"set again = 1 on every replica. If so, use another backup, because the signers of its snapshot may have forged it. Then " +
			r.restart(database), "docs/backup.md#the-first-start"
	case ahead:
		return "Was the log replaced by an older copy? If so, put the current one back or replace the member, which must not vote with this log " +
			"('twothirds member successor'). " +
			"If the state belongs to another cluster or to a lost log, " + r.restart(database), "docs/recovery.md#the-state-does-not-match-the-log"
	case unusable:
		return "To rebuild it, " + r.restart(database), "docs/recovery.md#the-state-does-not-match-the-log"
	case Damaged:
		return "Check the disk, then " + r.restart(database), "docs/recovery.md#rebuild-the-database"
	case DatabaseFailed:
		return "Can you remove the cause, such as a full disk? If so, do that and start the replica. If not, " + r.restart(database), "docs/recovery.md#a-write-fails"
	case HalfReset:
		return "Repeat the command that was interrupted, or " + r.restart(everything), "docs/recovery.md#reset-a-replicas-state"
	case BrokenContract:
		return "Fix the application and restart the replica with its data and settings unchanged. " +
			"Increase again only if the fix changes earlier results or states", "docs/recovery.md#every-replica-panics"
	case logFailed:
		return "Keep all files of the log, free space or repair the disk, and start the replica", "docs/recovery.md#a-write-fails"
	default: // logContradicts
		return "Keep all data, and run `twothirds log verify` on the log", "docs/recovery.md#check-a-replicas-directory"
	}
}

// followFix returns the remedy for a replica that has begun a generation from a snapshot of the previous one. Only the history can
// undo the bug's effects in that snapshot, so it comes first (spec C6).
func followFix(s Symptom, r Replica) string {
	question := "Does another replica have all blocks, from block 1 to the cluster's last one, and does the program support version 0? "
	if s.Kind == OldSnapshot {
		return question + "If so, " + r.restart(unchecked) + ". If not, " + r.restart(snapshotsAtFault) + ", so that it downloads the others' state. " +
			"That state keeps the bug's effects, and so does accept_snapshot"
	}
	return question + fmt.Sprintf("If so, set again = %[1]d on all members, then %[2]s. If not, do the others' errors name other snapshots? "+
		"Then copy the files of the highest one to all, and set accept_snapshot to its block, which keeps the bug's effects up to that block. "+
		"If they name the same, fix the application. Both need again = %[1]d too", s.Again, r.restart(unchecked))
}
