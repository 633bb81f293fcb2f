// Package benchmarks measures the throughput, latency and cost of replicated systems, with and without faults. It uses
// the same load generator for all systems.
//
// A measurement applies a [Load] to a [System] for a while:
//
//	s, err := cluster.Start(ctx, cluster.Config{Signed: true})
//	result, err := benchmarks.Run(ctx, s, benchmarks.Load{Clients: 64, Outstanding: 16, Payload: 256, For: 10 * time.Second})
//
// A closed loop (Rate 0) keeps Clients x Outstanding operations outstanding, and measures the throughput. If clients
// support it ([Batching]), it submits operations in batches; otherwise each one has a goroutine, which costs the
// generator and the client several microseconds per operation. Result.Batch says which.
//
// An open loop sends at the times of a Poisson process, drawn from a seed in advance, whether or not the system keeps
// up. It measures each latency from the time at which the operation should have been sent. A system that stalls for a
// second is thus charged for every operation of that second; the opposite is called coordinated omission (G. Tene, "How
// NOT to Measure Latency", 2013). Operations completed during Warm do not count.
//
// With Load.Reads, operations read and write keys, and the result has separate figures for both. Load.Operation
// supplies the operations of your own application, whose replicas cluster.Measure runs.
//
// Every run also checks the system for correctness: see System.Check, and Ordered for linearizability. A Fault makes
// replicas or their links fail for a third of the run.
//
// Results of different classes are not comparable. Class A is multi-process: each replica has its own process. Class B
// is single-process: replicas share the generator's process. Class C is simulated (package virtual). A Result states
// its class, and what the system encrypts, syncs and signs. WriteFiles saves a Result in a directory, package report
// turns results into an HTML page, and Ceiling gives a theoretical limit for their throughput.
//
// The package measures real time, so its tests assert counts and invariants, never times.
//
// These commands measure memory under overload, and a failover between regions:
//
//	twothirds bench --class A --clients 64 --outstanding 64 --payload 60000 --for 15s
//	twothirds bench --namespaces --regions 50ms --congestion bbr --rate 2000 --clients 16 --outstanding 1000 --for 9s --fault killed-primary
package benchmarks
