// Package core implements the PBFT protocol of one replica as a deterministic state machine, without goroutines,
// clocks, randomness or I/O. Package pbft, the simulators and the model checker drive it, and applications use package
// pbft. The rules that the core follows are numbered in spec.md, timers.md and policy.md under docs/protocol, and the
// code cites them as in (spec N3). Package internal/protocol/flow decides when a primary proposes, and how much.
//
// The rules on which safety depends are in package [kernel], whose comment leads an auditor through them. This package
// connects the kernel with the policy: the packages peers, pulls, pool and pacemaker beside it.
//
// # Starting a core
//
// A first start and a restart are the same, except that the log is empty the first time:
//
//	r := core.Assemble(records, cfg.Root)
//	// Bring the application to r.State.Low, from a snapshot or by executing the log.
//	r.Now, r.Executed, r.Sessions = now(), core.Executed{Seq: r.State.Low.Seq}, sessions
//	r.Bootstrap, r.Newcomer = len(records) == 0, len(records) == 0
//	release := core.NewRelease(cfg.Self, false, &r)
//	c, err := core.New(cfg, r)
//
// Config.Members and Config.Root come from [message.Genesis.Cluster] and [message.Root]. A [message.Door] verifies the messages
// for Step, and its method Sign signs those of this replica.
//
// # The driver's duties
//
// The code that owns a [Core] is called its driver. It must do the following:
//
//  1. Pass verified messages to [Core.Step] and executed blocks to [Core.Executed], and call [Core.Tick] at or after the
//     last Output.Deadline.
//  2. After any number of these inputs, call [Core.Output]. The inputs and that call are one turn.
//  3. Sign the messages in Output.Sign in place, before doing anything else with the output, and pass each of them to
//     Step. A replica counts its own votes like any others.
//  4. Pass the output to [Release.Take], and carry out only what the [Release] returns. It holds back each message and
//     block until the records that it depends on are durable (spec N7).
//  5. Append the records from [Release.Write] to the log, sync the log if Write says so, and call [Release.Written].
//  6. Stop if an output has a Fault. To shut down gracefully, write and sync the record from [Core.Stop] after all
//     others, and send nothing afterwards.
//
// A minimal driver looks like this:
//
//	for {
//		out := c.Output()
//		for _, m := range out.Sign {
//			c.Step(now(), sign(m))
//		}
//		carryOut(release.Take(out))
//
//		batch, sync := release.Write()
//		for _, o := range batch {
//			appendToLog(o.Persist)
//		}
//		if sync {
//			syncLog()
//		}
//		for _, o := range release.Written(sync) {
//			carryOut(o)
//		}
//		if out.Fault != nil {
//			return out.Fault
//		}
//		if len(out.Sign) > 0 {
//			continue // this replica's own votes may have completed a quorum
//		}
//
//		select {
//		case m := <-verified:
//			c.Step(now(), m)
//		case e := <-executed:
//			c.Executed(now(), e)
//		case <-timerAt(out.Deadline):
//			c.Tick(now())
//		}
//	}
//
// Here carryOut sends Early and Send, queues Execute for the application, answers Serve from the log with [Answer],
// replies to the clients of Output.Answer and Busy, and reports Evidence. A real driver writes the log on another
// goroutine, so that the core keeps running during a sync.
//
// # Changes of members
//
// A core runs one epoch (spec G7). A driver that lets the members change has these further duties:
//
//  1. Set Config.Epochs to the longer of the history in the log and the one that the replica is configured with. Do not
//     start a replica that is missing from the newest members.
//  2. Before each Output, call [Core.Fill] with [Core.End] if that is not 0, and extend the history by the certificate
//     from [Core.Ended] if there is one.
//  3. Handle EPOCH and FETCH-EPOCH from any peer, with [message.Epochs.Follow]. Show others only the certificates that
//     are durable, and send the newest one first on each new link (spec G11).
//  4. Whenever the history has grown, verify messages for its newest epoch ([message.Door.For]) and replace the core by
//     the result of [Core.Next]. Take an output of the new core before calling its Stop. The Release, the log and
//     the application stay, and blocks that are being executed are reported to the new core.
//  5. Send a member HELLO again before its first ping of an epoch is answered (spec G10).
//
// Messages that were verified for an earlier epoch may still be passed to Step, which drops their votes (spec G8).
//
// # Guarantees
//
// If the driver does its duties and at most f of the voting power is faulty in each epoch, no two correct replicas
// decide different blocks. A replica never signs two conflicting messages, even across restarts. Step never fails or
// panics on a verified message, and the messages that a peer can make the core keep are limited (spec D1). Liveness
// requires partial synchrony and a quorum of correct, running replicas (spec M3).
//
// # Terms
//
// Members are counted by voting power. A quorum has more than two thirds of it, and a weak quorum has more than f, so
// it includes a correct replica. PC and CC stand for prepare certificate and commit certificate. The local chain is the
// chain of blocks that this replica follows, and the window is the range of two checkpoint intervals above low, its
// stable checkpoint. A pull is a FETCH message that asks a peer for missing data. An obligation is a request or block
// for which a replica expects another decision.
//
// # Limits
//
// Primaries rotate round-robin among the voters. Log compaction and state transfer are left to the driver. A Core is
// not safe for concurrent use. The messages, blocks and records in an Output are shared with the core, and must not be
// changed except to sign them.
package core
