// Package virtual benchmarks a simulated cluster in virtual time, with a cost model of its processors, disks and links
// (--class C). One process simulates all machines, and a given seed always produces the same figures.
//
// These parts are real: a replica's turn and the execution of a block (internal/protocol), with the protocol core and
// the session tables, messages and their encoding, message validation and the filter and rations before it, group
// commit, and the order of work of package pbft (verify, step, sync, release, execute). Time is modelled. Each replica
// is a machine with some cores, on which jobs run in the order of arrival and take the time that Costs gives. Its disk
// syncs one batch at a time. Its link is limited in both directions: connections share it equally, and votes overtake
// block bodies. Each connection has a delay that varies a little with the seed.
//
// The model omits contention within a machine other than for cores (garbage collection is part of the cost of a
// request), queue overflow, votes that supersede each other in a queue, TCP's windows and losses, and caches. Clients
// and the load generator cost nothing. They run the real client logic (internal/protocol/caller), over links that go
// down and come up with the replicas' processes.
//
// The figures therefore measure the protocol and the order of work, not the quality of the code. If a single-process
// cluster is slower than the model's constants explain, the code is waiting or wasting time.
//
// # Useful measurements
//
// The first command measures a faulty primary, with PARAMETERS from internal/lab/faulty/known.go. More clients, larger
// payloads and full links lengthen the waits. The second shows what a short term costs on full links, compared with
// --term 1h. The third measures how a member catches up on a narrow link.
//
//	twothirds bench --class C --regions 50ms --outstanding 1 --for 160s --faulty PARAMETERS
//	twothirds bench --class C --regions 50ms --bandwidth 20 --clients 32 --outstanding 32 --payload 4096 --for 62s --term 5s
//	TWOTHIRDS_LONG=1 go test ./benchmarks/virtual -run CatchUpCosts -v
package virtual
