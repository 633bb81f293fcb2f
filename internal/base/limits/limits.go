// Package limits derives resource budgets from the limits on the process's open files and memory (ADR 096).
package limits

// reserve returns the part of a limit that load must not take. It is the usual need or a sixteenth of the limit,
// whichever is more, but at most half of the limit.
func reserve[T int | int64](limit, usual T) T { return min(limit/2, max(usual, limit/16)) }
