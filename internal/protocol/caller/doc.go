// Package caller is the pure state machine inside package client that handles sessions, retransmission and the counting
// of replies. It decides which requests are sent, when and to which replica, and which replies are accepted (spec X1,
// X2, X5). It has no goroutines, clock or I/O, so package client, the simulator and the benchmarks in virtual time all
// run the same code.
//
// The program that uses a [Caller] is its driver. The driver passes in operations, replies and link events, each with
// the current time. It then asks for an [Output], which says which requests to sign, which to send, and when to ask
// again. [Caller.Turn] does all of that for a driver in simulated time. A Caller is not safe for concurrent use.
//
// Members are identified by their index. "f+1 members" means a weak quorum, counted by voting power, which always
// includes a correct member. An opening is the request that opens a session.
package caller
