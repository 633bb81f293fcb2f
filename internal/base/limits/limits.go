// Package limits derives resource budgets from the limits on the process's open files and memory (ADR 096).
//
// # Memory
//
// Go's soft limit leaves 128 MiB or a sixteenth of the enforced limit, whichever is more, for memory outside the heap.
// GOMEMLIMIT=off removes it. ulimit -d also counts mapped memory that is not resident, which can exceed that reserve, so
// prefer a cgroup. A container on cgroup v2 cannot see the limits outside it. Where the machine's memory is unknown, the
// default budget for the state is at most 410 MiB.
//
// The commands and twothirds.Main let up to 48 MiB of garbage gather between collections, or a sixteenth of the lowest
// limit if that is less. GOGC=100 restores Go's default.
//
// # Open files
//
// A process reserves 2,048 descriptors or a sixteenth of its limit, whichever is more, but at most half. Handshakes, the
// state's tables, the admin port, the log and the links to members share that reserve, so a limit of 128 is too low for a
// large cluster. Clients get the rest, and a server lowers its limits on connections to fit. An ABCI replica gives
// JSON-RPC at most half of the rest, at two descriptors for each connection.
//
// Of the reserve, 32 descriptors are fixed. The admin port gets an eighth of the remainder, each of the three stages of a
// handshake an eighth (at most 256), and the state's tables a quarter (at most 1,000). So limits of 1,024, 4,096 and
// 65,536 leave 512, 2,048 and 61,440 descriptors for clients.
package limits

// reserve returns the part of a limit that load must not take. It is the usual need or a sixteenth of the limit,
// whichever is more, but at most half of the limit.
func reserve[T int | int64](limit, usual T) T { return min(limit/2, max(usual, limit/16)) }
