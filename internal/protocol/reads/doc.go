// Package reads has the pure state machines, in replica and client, of reads that bypass consensus (spec Q1 to Q7). A
// [Queue] holds the reads that wait at a replica, and a [Reader] decides which answers a client accepts. They have no
// goroutines, clock or I/O, so the replica, package client and the simulator all run the same code. Neither is safe for
// concurrent use.
package reads
