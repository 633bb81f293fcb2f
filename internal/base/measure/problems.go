package measure

import "context"

// ProblemKind is a lasting condition of a replica that needs its operator (spec S6). The numbers are part of the wire
// format, and the names are released.
type ProblemKind uint8

// The kinds of problems. Their comments are rows in docs/status.md.
const (
	// The member's clock is not synchronized, or its readings are refused. Deadlines stop if too many members have this
	// problem or are down. [Check the time service](time.md).
	ProblemClock ProblemKind = iota
	// The agreed time is ahead of the member's clock. If only this member says so, set its clock. Otherwise see
	// [the consequences](time.md).
	ProblemTimeAhead
	// The application cannot migrate to its newest version, or its past migrations contradict its state.
	// [Correct the migration or the state](application.md).
	ProblemMigration
	// Deadlines are set aside: [remove the cause](recovery.md#a-deadline-is-set-aside). Or `Expire` has given up a
	// deadline by returning an error within the last hour: finish that deadline's work with an operation.
	ProblemDeadline
	// The replica holds evidence against a current member.
	// [Check the evidence, and replace the member](members.md#find-a-faulty-member).
	ProblemConvicted
	// The disk of the log or of the application has less than 256 MiB left. [Free space](operations.md#size-the-disk).
	ProblemDisk
	// The replica's snapshot differs from those of f+1 members, or does not restore:
	// [fix `Snapshot` or `Restore`](recovery.md#have-snapshots-tested). Or the logs are compacted, and a lagging replica
	// finds no snapshot: [get a new snapshot](recovery.md).
	ProblemSnapshots
	// Another member has reported a time that is ahead of this member's clock. Check the time service here, and on the
	// members that the text names.
	ProblemPeerClock
	// Members offer a snapshot that no quorum confirms, and the replica does not install it.
	// [Find out whether they are faulty](recovery.md).
	ProblemUntrusted
	// The program hides its `*state.Store` from the replica, so deadlines may never expire.
	// [Use or embed the store](own-storage.md#embed-the-store).
	ProblemHiddenStore
	// A function of the rules has panicked within the last hour. Only that call has failed. Fix
	// [`Apply`](recovery.md#an-operation-panics), [`Expire`](recovery.md#a-deadline-is-set-aside) or
	// [the hook](recovery.md#a-hook-panics).
	ProblemPanic
	// A new index has skipped records, such as duplicates, or nothing builds it, so reads of it fail. Or a coming index
	// would skip records. [Correct the records or the program](indexes.md).
	ProblemIndex
	// A block or a query has been running for over 10 seconds. The text names the call.
	// [Find out whether it ends](recovery.md#a-call-does-not-return).
	ProblemLongCall
	// `upgrade_without_others` is set, although no upgrade waits. Remove the setting, and restart the replica.
	ProblemOverride
	// The log has outgrown [`keep`](operations.md#size-the-disk), and compaction has been overdue for at least two
	// minutes. Start members that are down, and look for warnings about snapshots. Or nothing
	// [tests the snapshots](own-storage.md#have-snapshots-tested).
	ProblemCompaction
	// A write to standard error has not returned for 3 s, or log lines were dropped.
	// [Check the program that collects the log](monitoring.md#nobody-reads-the-log).
	ProblemLogging
	// A file of the log or the state has been deleted or replaced. **Do not stop the replica,** which may have the last
	// copy. [Save what it has](recovery.md#files-are-deleted-under-a-running-replica).
	ProblemDeleted
	ProblemKinds
)

var problemKinds = [ProblemKinds]struct{ name, summary string }{
	ProblemClock:       {"clock", "its clock is not synchronized or its readings are refused, so deadlines may not expire"},
	ProblemTimeAhead:   {"time_ahead", "the agreed time is ahead of its clock, so deadlines may expire early or not at all"},
	ProblemMigration:   {"migration", "its application cannot migrate to the newest version"},
	ProblemDeadline:    {"deadline", "a deadline is set aside, or has failed within the last hour"},
	ProblemConvicted:   {"convicted", "evidence against a member, which 'twothirds evidence' can check"},
	ProblemDisk:        {"disk", "a disk is nearly full"},
	ProblemSnapshots:   {"snapshots", "snapshots differ, do not restore or are missing, which stops log compaction or state transfer"},
	ProblemPeerClock:   {"peer_clock", "that the clock of another member is ahead"},
	ProblemUntrusted:   {"untrusted_snapshot", "it is offered a snapshot that no quorum confirms, and does not install it"},
	ProblemHiddenStore: {"hidden_store", "its application hides the store of package state, so deadlines may not expire"},
	ProblemPanic:       {"panic", "its application has panicked within the last hour"},
	ProblemIndex:       {"index", "an index of its application does not become ready without a correction"},
	ProblemLongCall:    {"long_call", "a call of its application runs for so long that it executes nothing else"},
	ProblemOverride:    {"override", "it has upgrade_without_others set although no upgrade waits, so remove that setting and restart it"},
	ProblemCompaction:  {"compaction", "its log has outgrown keep and cannot be compacted, so its disk will fill up"},
	ProblemLogging:     {"logging", "its standard error is not read in time, so log lines are delayed or dropped"},
	ProblemDeleted:     {"deleted", "files of its log or state have been deleted or replaced, and it may have the last copy, so see docs/recovery.md before you stop it"},
}

// String returns the name of the kind.
func (k ProblemKind) String() string { return problemKinds[k].name }

// Summary describes the kind to a reader who gets no details.
func (k ProblemKind) Summary() string { return problemKinds[k].summary }

// BlamesPeer reports whether the kind is about another member than the one that reports it.
func (k ProblemKind) BlamesPeer() bool { return k == ProblemConvicted || k == ProblemPeerClock }

// Problems has the description of each problem of a replica, or "" for the kinds that it does not have.
type Problems [ProblemKinds]string

// Bits returns the kinds that are present, as message.Health has them.
func (p Problems) Bits() (bits uint32) {
	for kind, text := range p {
		if text != "" {
			bits |= 1 << kind
		}
	}
	return bits
}

type loggingKey struct{}

// WithLogging returns a context for pbft.Config with which the replica asks describe for its ProblemLogging.
func WithLogging(ctx context.Context, describe func() string) context.Context {
	return context.WithValue(ctx, loggingKey{}, describe)
}

// LoggingProblem calls the function that WithLogging has put into a context. Without one it returns "".
func LoggingProblem(ctx context.Context) string {
	if describe, ok := ctx.Value(loggingKey{}).(func() string); ok {
		return describe()
	}
	return ""
}

// CurrentProblems returns the problems that the replica has found last.
func (r *Replica) CurrentProblems() Problems {
	if p := r.Problems.Load(); p != nil {
		return *p
	}
	return Problems{}
}
