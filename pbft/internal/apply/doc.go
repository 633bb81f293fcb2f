// Package apply is the goroutine and queue that run package exec, and thus the application, in a real replica. It
// queues the decided blocks and the clients' questions, turns a panic of the application into a stop, and stores
// results, session tables and snapshots (spec N6, X7, X9). It knows nothing of the protocol, so an Executor outlives
// the engine that feeds it.
//
// An Executor owns one goroutine, from Start on. That is the only one that calls the application, except that package
// boot drives the Executor from its own before. With an external signer, a second one signs certified reads. An
// application with views gets the further goroutines that are described below.
//
// # The time of each request (meter.go)
//
// The core divides the executor's time among the clients (spec T12), and so must know what each request has cost. Dividing a
// block's time evenly would let the sender of expensive operations pay only the mean price. A request is therefore timed
// while the application works on it in Block.Each, or evaluates its ordered queries. Only the rest is divided:
//
//	time = measured time + rest of the block's time * its operations / all operations
//
// There are these exceptions:
//
//   - A duplicate, or a request of an expired session, is free, because a faulty primary can repeat anybody's requests.
//   - About 32 statements and clock readings of each member are free in a second. Otherwise no client would ever be the only
//     source, and each busy one would be held.
//   - If this replica has skipped a request's queries, their time is unknown, and is reported as negative.
//   - If Config.Price is set, it replaces the time of every request, except for those free statements and readings.
//
// # Reads between blocks (reads.go)
//
// Answering all waiting reads first would let readers stall the blocks, and executing all blocks first would starve the
// readers. So each block earns the reads a credit of as much time as it has taken (spec Q4). Unused credit lapses with the
// next block. A query cannot be interrupted, so one that overruns the credit leaves a debt, which the next blocks pay off.
// While nothing else waits, reads need no credit. Package reads decides whose turn it is.
//
// # Reads beside blocks (views.go, jobs.go)
//
// If the application is a pbft.Viewer, the executor only opens views, and closes those that are idle before a block (spec Q8).
// Each view that may be open has a reader goroutine, which runs the jobs that reads.Views gives it. While any job runs, a
// reviewer goroutine cancels the contexts of those that must end. WATCHes and certified reads of events stay with the executor.
//
// # Signing certified reads (attester.go)
//
// A key in memory signs on the executor's goroutine, so that the time counts towards the client's share of reads. An external
// signer would delay blocks there, so it has a throttled goroutine of its own (spec D4). In a single queue, one client's READs
// could occupy that signer for minutes. The clients therefore take turns signature by signature:
//
//   - A message is sent 250 ms after its first turn, with the answers that are signed by then. The client asks for the rest again.
//   - A client does not say when it gives up. So its newest message overtakes one that has waited for a second, but not twice
//     in a row. All its messages are dropped once it has not asked for ten seconds.
//
// # Invariants
//
//   - Measured times may differ between replicas, and decide the result of no operation.
//   - A query runs on a view, or else between two blocks. A view has one user at a time, and is closed before WaitForViews returns nil.
//   - No block waits for the signature of a certified read by an external signer.
//   - The answers that wait for that signer are bounded for each client and in total. A client repeats a READ whose answer
//     was dropped.
package apply
