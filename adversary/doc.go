// Package adversary tests an application, or a change to the protocol, in simulated clusters under attack. Fewer than a
// third of the replicas are Byzantine, links lose and duplicate messages, disks tear writes, clocks drift and processes
// crash. Invariants are checked after every event.
//
// Three lines test an application against all of these faults:
//
//	func TestBank(t *testing.T) {
//		adversary.Check(t, adversary.ForApp(newBank), adversary.Workload(transfer))
//	}
//
// A failure is reduced to a few steps and reported. If it needs a cluster, its scenario is saved under
// testdata/adversary, and later runs of the test replay it first.
//
// These invariants are always checked: replicas agree on blocks, results and states, also across restarts and
// snapshots; an acknowledged operation is never lost; every request is decided after the network heals; no correct
// replica is convicted of misbehaviour; and every replica follows the specification. docs/internals/simulator.md has
// the full list. The simulator also finds applications that keep an operation's bytes without copying them, or change a
// result after returning it. Add your own checks as an [Invariant]. Byzantine replicas behave as package liar defines,
// or as your own [Behaviour] does.
//
// [Check] searches many scenarios, [Run] runs one, [Replay] runs a scenario file, and [Fuzz] lets Go's fuzzer choose
// scenarios. [Upgrade] tests a rolling upgrade of an application. Package explore visits every state of a small
// cluster, and package emu drives one replica message by message.
package adversary

import (
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// Aliases for types of packages sim and liar, so that a test needs only one import.
type (
	// Scenario describes a simulation run as plain data: the cluster, the load and the faults.
	Scenario = sim.Scenario
	// Event is one event in a simulation run.
	Event = sim.Event
	// Invariant is a property to check in addition to the built-in ones.
	Invariant = sim.Invariant
	// Result is the outcome of a run.
	Result = sim.Result
	// Source makes every random choice: src.Draw("amount", 50) is a number from 0 to 49.
	Source = sim.Source
	// Behaviour is one way in which a Byzantine replica misbehaves.
	Behaviour = liar.Behaviour
	// Env is what a Byzantine replica can use: its keys, links and clock.
	Env = liar.Env
	// Sender receives the messages that the replica's honest core would send.
	Sender = liar.Sender
)

// World is one simulation run, as an [Invariant] sees it. A process is the number in Event.Replica. These methods are
// the most useful, and go doc github.com/twothirds-bft/twothirds/adversary/sim.World lists all:
//
//	App(process int) (pbft.Application, message.Seq)  its application, and the last block that it has executed
//	Executed(process int) ([]pbft.Op, [][]byte)       the operations and results of that block
//	Correct(process int) bool                         false for a faulty process, which invariants should skip
//	Up(process int) bool                              whether it is running
//	Processes() int                                   the number of processes
//	History() []*sim.Op                               the workload's operations, as their clients saw them
//	Members() *message.Members                        the members of the newest epoch
//	Now() clock.Duration                              the virtual time since the start of the run
type World = sim.World

// The most useful kinds of Event. Package sim defines the others.
const (
	Executed = sim.EventExecute // a replica has executed a block
	Decided  = sim.EventDecide  // a replica has decided a block
	Entered  = sim.EventEnter   // a replica has entered a view
	Crashed  = sim.EventCrash   // a replica's process has crashed
	Booted   = sim.EventBoot    // a replica has started
)
