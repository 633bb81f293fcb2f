// Package shrink reduces a failing scenario to a minimal one that breaks the same invariant. adversary.Check calls it
// for every failure.
//
// # Method
//
// The shrinker first simplifies the scenario until nothing changes. It removes elements from every list (crashes, cuts,
// Byzantine replicas, rules and so on), moves numbers and durations towards zero, replaces a combined behaviour with
// its parts, removes replicas and clients, and makes link delays constant. It uses reflection, so new kinds of faults
// need no change here. Lists are reduced by delta debugging (Zeller and Hildebrandt, Simplifying and Isolating
// Failure-Inducing Input, IEEE TSE 2002). Each participant has its own random stream, so after a removal the rest
// usually behaves as before; otherwise a few other seeds are tried. If the failing run is long, the shrinker first
// looks for the violation in small scenarios, which run faster.
//
// It then drops messages until each remaining delivery is needed: first those outside the causal past of the replicas
// involved in the violation, then whole kinds, then one kind on one link, then shorter and shorter periods. The drop
// rules also cover messages that would replace a dropped one, such as retransmissions.
//
// If the result is still long, part of the time goes into other scenarios: variations of the simplified one in which
// other messages are dropped, and small random ones. Those whose violation needs the fewest messages are reduced in the
// same way.
//
// Shrinking takes hundreds to thousands of runs, most of them short. That is seconds on one core, or longer for a
// liveness failure, where each run must continue until its time limit.
//
// # Events
//
// [Report.Events] counts what the environment did to the replicas before the violation: messages delivered, processes
// crashed or paused, machine faults begun, and progress timers expired (the first SUSPECT of a replica in a view). It
// does not count reactions of the replicas, such as votes, view entries and decisions. If [Report.Minimal] is set, no
// single message can be dropped: the violation would disappear, occur more than 100 ms later, or need as many events
// because the message is retransmitted. If the violation occurs only after Heal, this applies to the messages before
// Heal.
//
// # Regression tests
//
// Messages are dropped only before Heal, the time at which the network recovers, and Heal is moved after the violation
// to allow that. The result therefore stays within the fault model of the original scenario, and an engine without the
// bug recovers. Saved as a file, the result is a regression test.
//
// A failure to decide (I13) would be trivial to reproduce by dropping every message. For this invariant Heal never
// moves to a later time, the time limit stays the same, and no permanent rule becomes wider. Messages and timers count
// only before Heal, because later all messages must arrive. The result often consists of a few faults and no messages.
//
// # Limits
//
// The result is minimal in that no single step makes it smaller; a smaller scenario may still exist. Two violations
// count as the same if they break the same invariant, unless Options.Same is stricter. Equal inputs give equal results
// unless the time runs out.
package shrink
