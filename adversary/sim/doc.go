// Package sim is the deterministic cluster simulator, with fault injection and invariant checks. Applications use it
// through package adversary. The simulator runs real protocol cores on one thread in virtual time, so a seed determines
// the whole trace.
//
// A [World] is one simulation run, with the replicas, clients and faults that its [Scenario] describes. The network can
// lose, delay, replay and corrupt messages, and can be partitioned. Disks can tear writes, skip syncs, corrupt data and
// fill up. Clocks drift, processes crash or pause, and the power fails. Replicas can be Byzantine, or run as twins with
// the same key. Members join and leave. The built-in invariant checks, which [Oracles] lists, verify safety throughout
// the run and liveness at its end.
//
// [RunSeed] runs the scenario that a seed generates, and [Play] runs a given Scenario. [Campaign] runs many seeds in
// parallel. [Sweep] repeats a scenario with a crash after each write, sync and send. Equal seeds give equal trace
// hashes. Result.Marks counts the rare states that a run has reached.
//
// Labels such as I5 name invariants, and labels such as N3 name the rules in docs/protocol.
// Simulated voters have equal voting power unless the Scenario sets their powers.
package sim
