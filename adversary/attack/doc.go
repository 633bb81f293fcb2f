// Package attack is a catalogue of known attacks on BFT protocols, and of bugs that such protocols have had. Each is
// translated into scenarios for this engine. docs/internals/attacks.md lists their IDs.
//
// A scenario is a file in catalogue/ (a sim.Scenario as TOML) that can be read, changed and replayed. Parts that TOML
// cannot express, such as an application, are written in Go. In addition to the invariants of adversary/sim, each run
// must satisfy a [Want]: the attack took place, few views were lost, and throughput stayed above a stated fraction.
//
//	a := attack.Find("A13")
//	if r := a.Run(); r.Failure != nil { ... }
//
// Tests on weakened engines (build tag twothirds_bug) show that the attacks are effective: each breaks an invariant
// with each seeded bug in its Weak list.
package attack
