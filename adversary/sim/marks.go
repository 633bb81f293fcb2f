package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Names of rare states, modelled on the "sometimes" assertions of FoundationDB and Antithesis. If no run of a campaign
// reaches a state, the campaign covers less than it should. The names are keys in JSON output, so they must not change.
const (
	lostCut        = "cut"
	lostLoss       = "loss"
	lostRule       = "rule"
	lostAdversary  = "adversary"
	lostQueue      = "queue overflowed"
	lostConnection = "connection broken"
	lostCorrupt    = "frame corrupted"

	corruptDecoded      = "corrupted frame decoded"
	messageHeldBack     = "message clogged"
	messageQueued       = "message queued"
	replayed            = "replay arrived"
	replayedView        = "replay arrived in another view"
	replayedLife        = "replay arrived after a restart"
	linkPaused          = "link paused for waste"
	droppedUnverified   = "message dropped unverified"
	timerLate           = "timer fired late"
	tornLog             = "log torn"
	crashedProposing    = "crashed with a proposal that is not durable"
	powerLost           = "power lost everywhere"
	restarted           = "replica restarted"
	stoppedOrderly      = "stopped in good order"
	diskWiped           = "disk wiped"
	logRefused          = "damaged log refused"
	ownVoteShown        = "own vote shown"
	lossNoticed         = "own vote shown that is not in the log"
	faultyCannotRestart = "faulty replica cannot restart"
	stateDiffers        = "state differs"
	divergedStopped     = "diverged replica stopped"
	sessionExpired      = "session evicted under its client"
	sessionReopened     = "old operations sent again in the next session"
	bundleAcked         = "bundle acknowledged"
	bundleTrimmed       = "queued bundle divided to fit the window"
	resultsInParts      = "results of a bundle came in parts"
	versionRisen        = "next version of the application"
	programReplaced     = "program that does not play the next version replaced"
	mistakeStopped      = "stopped by a mistake in an application"
	applicationMended   = "application mended"
	resultsDiffer       = "client told that results differ"
	stateCertified      = "state certified"
	logCut              = "log cut"
	stateInstalled      = "state of others installed"
	wrongPartRefused    = "wrong part of a state refused"
	forkNoticed         = "fork noticed"
	forkRemembered      = "start refused after a fork"
	snapshotTrusted     = "unconfirmed snapshot accepted by the operator"
	startedAbove        = "started above its log"
	startedBelow        = "started below its stable checkpoint"
	startedUnconfirmed  = "started from an unconfirmed snapshot"
	snapshotSetAside    = "snapshot of an earlier generation set aside"
	outdatedRefused     = "snapshot of an earlier generation not fetched"
	localSnapshot       = "local snapshot saved"
	snapshotReplaced    = "lost snapshot replaced"
	fillerExecuted      = "filler block executed"
	foundingLevelFirst  = "begun at feature level 4"
	levelRisen          = "next feature level"
	tableFull           = "opening refused by a full session table"
	idleEvicted         = "idle session evicted"
	changeWithheld      = "view left without the blocks of the own certificate"
	stateResumed        = "durable application resumed"
	frozenWrittenLater  = "frozen snapshot written after further blocks"
	requestRejected     = "request rejected by the application"

	resultProven = "result certified"

	epochBegun           = "next epoch"
	stepApplied          = "step of a plan applied"
	changeIgnored        = "second change of an epoch ordered"
	memberRemoved        = "removed member stopped"
	removedStays         = "removed member keeps sending"
	switchTorn           = "restarted between the writes of a switch"
	switchedBehind       = "switched before executing the last block"
	switchedInViewChange = "switched during a view change"

	readAnswered  = "linearizable read answered without ordering"
	readOrdered   = "ordered query answered"
	readRepeated  = "ordered query lost its answer"
	readStale     = "stale read answered"
	readFrom      = "stale read answered by named replicas"
	readWaited    = "read waited for a block"
	readAbstained = "replica abstained from a read"
	readSwitched  = "read continued in the next epoch"
	readWithdrawn = "waiting read withdrawn"

	dispersalAsked      = "dispersal chosen by the core"
	bodyDispersed       = "body dispersed"
	bodyWhole           = "body not dispersed"
	pieceForwarded      = "piece forwarded"
	bodyDecoded         = "body decoded"
	decodedInLaterView  = "body decoded after a view change"
	decodedInLaterEpoch = "body decoded after a change of members"
	decodedAfterRestart = "body decoded after a restart"
	decodedByObserver   = "body decoded by an observer"
	decodedWithPowers   = "body decoded with unequal powers"
	piecesInvalid       = "pieces give no valid body"
	rootsDiffer         = "pieces have different roots"

	termEnded         = "primary handed over after its term"
	termEndedInFlight = "primary handed over with undecided blocks"
	termEndedInSwitch = "primary handed over while its epoch was ending"
	primaryNeglects   = "primary suspected for neglect"
	sourceHeld        = "source held for being over its share"
	termOverstayed    = "primary suspected after its term"

	clientComplained   = "correct client complained"
	complaintEarly     = "complaint ignored at the start of a term"
	shortTermEnded     = "primary handed over after a short term"
	shortTermSuspected = "primary suspected after a short term"
	relayBudgetUsed    = "requests forwarded beyond a member's budget"
	linkPausedForBytes = "link paused for the bytes of its requests"

	viewEntered   = "view changed"
	viewInherited = "view begins with blocks that are not decided"
	viewDecided   = "view begins below what is decided"
	viewLost      = "crashed between leaving a view and entering the next"
	missedWindow  = "restarted further behind than the window"
	evidenceKept  = "evidence kept"
)

// Expected returns the names of the rare states that a campaign of a thousand seeds must reach with the default
// Options. See Result.Marks and [Tally.Unreached].
func Expected() []string {
	return []string{
		lostCut, lostLoss, lostRule, lostQueue, lostConnection, lostCorrupt, corruptDecoded, messageHeldBack, messageQueued,
		replayed, replayedView, replayedLife, droppedUnverified, timerLate, tornLog, crashedProposing, powerLost, stoppedOrderly, diskWiped, logRefused, ownVoteShown, lossNoticed,
		stateDiffers, divergedStopped, sessionExpired, sessionReopened, bundleAcked, bundleTrimmed, resultsInParts,
		viewEntered, viewInherited, viewDecided, viewLost, missedWindow, evidenceKept, termEnded, termEndedInFlight, termOverstayed, primaryNeglects, sourceHeld,
		string(LostSync), string(StaleRead), string(OldImage), string(Rot), string(Misdirected), string(SyncError), string(Full), string(Slow),
		string(LostBlocks), changeWithheld, stateResumed, frozenWrittenLater, requestRejected,
		foundingLevelFirst, levelRisen, tableFull, idleEvicted, versionRisen, programReplaced, mistakeStopped, applicationMended,
		stateCertified, logCut, stateInstalled, startedAbove, snapshotReplaced, fillerExecuted, requestPostponed, bundleDivided, resultProven,
		partLost, partRepeated, partOnNarrowLink, viewDuringDownload, epochDuringDownload, downloaderRestarted, sourceRestarted, sourceCompacted,
		epochBegun, stepApplied, changeIgnored, memberRemoved, removedStays, switchedBehind, switchedInViewChange,
		readAnswered, readOrdered, readStale, readFrom, readWaited, readAbstained, readSwitched, readWithdrawn, watchParked, watchExpired, watchSurveyed,
		readHashed, readSpared, answerProven, positionProven, rangeProven, certifiedOrdered, cheaterProven, voterMisled,
		memberRead, memberReadOrdered, observerRead, viewOutlived, queryDisplaced, queryTimedOut, querySkipped,
		dispersalAsked, bodyDecoded, decodedInLaterView, decodedInLaterEpoch, decodedAfterRestart, decodedByObserver, replyLeftOut, linkPaused,
		clientComplained, complaintEarly, shortTermEnded, shortTermSuspected, relayBudgetUsed, linkPausedForBytes,
		canceledUnsent, canceledUnknown, errorChallenged, clientClosed, requestUnsent, nonceRefused, clientsWereQuiet,
		windowSkipped, windowWrapped, realLogReopened, installedInViewChange,
	}
}

// timerLateAfter is the delay above which a timer counts as late.
const timerLateAfter = 50 * clock.Millisecond

// Sometimes records that the run has reached a rare state, if cond is true. Result.Marks holds the counts.
func (w *World) Sometimes(mark string, cond bool) {
	if cond {
		w.marks[mark]++
	}
}

// markViewEntry counts the ways in which a replica enters a view.
func (h *host) markViewEntry(s *core.HardState) {
	w := h.w
	w.Sometimes(viewEntered, true)
	w.Sometimes(viewDuringDownload, slices.ContainsFunc(w.hosts, (*host).downloads))
	decided := message.Seq(0)
	if h.core != nil {
		decided = h.core.Status().Decided.Seq
	}
	w.Sometimes(viewInherited, s.Base.Seq > decided)
	w.Sometimes(viewDecided, s.Base.Seq < decided)
}

// markHandover counts the states in which a primary's term ends.
func (h *host) markHandover() {
	s := h.core.Progress()
	h.w.Sometimes(termEnded, true)
	h.w.Sometimes(termEndedInFlight, s.Tip.Seq > s.Decided.Seq)
	h.w.Sometimes(termEndedInSwitch, h.core.End() != 0)
}

// Unreached returns the expected rare states that no run of the campaign has reached.
func (t *Tally) Unreached() (out []string) {
	for _, m := range Expected() {
		if t.Marks[m] == 0 {
			out = append(out, m)
		}
	}
	return out
}

// milestones are the states that Reached reports.
var milestones = []struct{ mark, text string }{
	{foundingLevelFirst, "a start at feature level 4"},
	{levelRisen, "a rise of the feature level"},
	{viewEntered, "a view change"},
	{restarted, "a restart"},
	{stateInstalled, "a snapshot installed from a peer"},
	{requestPostponed, "a postponed operation"},
	{epochBegun, "a change of members"},
	{versionRisen, "a new version of the application"},
}

// Reached describes, in a few lines for people, how many runs had a view change, a state transfer and so on, and which
// of these no run had.
func (t *Tally) Reached() string {
	var lines, never []string
	for _, m := range milestones {
		if n := t.Marks[m.mark]; n > 0 {
			lines = append(lines, fmt.Sprintf("%6d with %s", n, m.text))
		} else {
			never = append(never, m.text)
		}
	}
	if never != nil {
		lines = append(lines, "  none with "+strings.Join(never, ", or "))
	}
	return strings.Join(lines, "\n")
}

// addMarks counts the runs that reached each rare state. It builds a new map, because Progress may still be reading the
// map of an older tally.
func (t *Tally) addMarks(marks map[string]uint64, worlds func(n uint64) uint64) {
	if len(marks) == 0 {
		return
	}
	sum := maps.Clone(t.Marks)
	if sum == nil {
		sum = map[string]uint64{}
	}
	for m, n := range marks { // order: a sum
		sum[m] += worlds(n)
	}
	t.Marks = sum
}
