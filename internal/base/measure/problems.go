package measure

import "context"

// ProblemKind is a lasting condition of a replica that needs its operator (spec S6). The numbers are part of the wire
// format, and the names are released.
type ProblemKind uint8

// The kinds of problems.
const (
	ProblemClock ProblemKind = iota
	ProblemTimeAhead
	ProblemMigration
	ProblemDeadline
	ProblemConvicted
	ProblemDisk
	ProblemSnapshots
	ProblemPeerClock
	ProblemUntrusted
	ProblemHiddenStore
	ProblemPanic
	ProblemIndex
	ProblemLongCall
	ProblemOverride
	ProblemCompaction
	ProblemLogging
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
