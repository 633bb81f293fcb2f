// Package replicasim tests whole replicas, with their real goroutines and logs, under seeded faults in virtual time. It
// consists of tests only:
//
//	go test ./internal/dev/replicasim -run .                                  # a few seeds and the saved schedules
//	TWOTHIRDS_LONG=1 go test ./internal/dev/replicasim                        # 400 seeds, and each schedule three times
//	go test ./internal/dev/replicasim -run Seeds -seeds 5000 -timeout 1h -v   # -v prints what the schedules reached
//	go test ./internal/dev/replicasim -run Seeds -members -seeds 500 -v       # schedules that change the members
//	go test ./internal/dev/replicasim -run Seeds -goals -seeds 500 -v         # a Byzantine member pursues a goal
//	go test ./internal/dev/replicasim -run Seeds -disperse -seeds 500 -v      # primaries send their blocks in pieces
//	go test ./internal/dev/replicasim -run Seeds -state -seeds 500 -v         # every application is on package state
//	go test ./internal/dev/replicasim -run Seeds -watch -seeds 500 -v         # clients always watch events
//	go test ./internal/dev/replicasim -run Seeds -history -seeds 500 -v       # new members, dropped versions and a fix
//	go test ./internal/dev/replicasim -run Restores -seeds 500 -v             # schedules that restore backups
//	go test ./internal/dev/replicasim -run Bursts -seeds 500 -v               # the budgets of blocks postpone operations
//	go test ./internal/dev/replicasim -run Seeds -first 77 -seeds 1 -logs -v  # one seed, with the logs of the replicas
//	go test ./internal/dev/replicasim -run Schedules -schedules case.jsonl -count 10
//
// Real replicas and clients run in virtual time (testing/synctest), with the real write-ahead log on the faulty file
// system of adversary/disk. A schedule, generated from a seed, is a configuration and a list of actions such as load,
// reads, crashes, outages of signers, changes of addresses and damage to files. A model of the operator restarts
// replicas and follows the advice in their errors. A run fails in these cases:
//
//   - A correct replica stops, refuses to start or becomes a learner, and the injected faults do not justify that.
//   - An acknowledged operation is lost, is executed twice, or ends up with another result. The only exceptions are the
//     documented ones: a fix cannot undo what lies below the oldest snapshot, and AcceptSnapshot loses what the snapshot
//     does not restore.
//   - While no log is compacted, a replica that can execute the history downloads a snapshot, or a fix leaves an effect of the
//     bug on any member. Every thirteenth seed draws such a schedule, with new members and often with a dropped version.
//   - A replica starts with other results than it had at a graceful stop, and neither a certificate nor the operator
//     has allowed that.
//   - An operation is executed although its error rules that out, a proof does not verify, or the HTTP gateway gives
//     two responses for one idempotency key.
//   - A read fails, a linearizable read is not linearizable, or a stale or local read lacks what its caller has written
//     or seen. An ordered query reaches Execute, or a log with one does not verify.
//   - A correct member of a cluster that has recovered cannot read for itself. Too many views are open, one stays open after a
//     stop, or a caller gets what an interrupted query has returned, while faulty clients hold views.
//   - A certified read of an answer or of events does not end, is outdated or false, or has an invalid proof.
//   - At interval 1, a correct replica has no head for its last block, or a false one.
//   - A watch gets a false event, skips a retained one, does not catch up, or is misled about what a restore has kept.
//   - An application on package state, whose Pebble files crash with the log, loses a block that it has reported as
//     durable, or differs from a model in memory.
//   - A signed envelope that a client repeats has a second effect, or its reply does not tell the first outcome. A new
//     index is never completed, or differs from its table.
//   - A deadline runs early, twice, after it was canceled, or never, although a Byzantine member reports false times. A
//     failed migration leaves a write behind. Without a faulty member, an operation that has waited through an outage
//     overtakes a deadline. In edition 3, a client sees a time from before the first operation that has asked for it.
//   - A replica does not notice that its newest segment was deleted, or reports a deleted file although none was.
//   - A replica that has just started claims blocks that its log lacks.
//   - After the faults have ended, the cluster does not answer, the replicas do not reach the same state, or a replica
//     with a compacted log does not get a whole snapshot again.
//   - While a replica returns beside a source of old snapshots or a crash, the cluster stalls for longer than the schedule
//     explains, or more than two snapshots are installed. Every eleventh seed draws such a schedule, as does -goal stall.
//   - At the end, a correct replica is not ready, or is still ready three seconds after it is cut off. Or it
//     reports a problem with the time that no Byzantine member explains.
//   - A replica's metrics miscount the operations that it has executed, or lack a view change that its status shows.
//   - A correct replica pauses the link of a correct member, client or gateway for waste.
//   - A correct primary is blamed for invalid pieces, or a replica of a settled cluster does not decode its blocks.
//   - A backup that is saved beside a Byzantine member fails, takes too long, or restores to a false or older state.
//   - A planned change of members does not complete, replicas disagree on the epochs, or a removed replica that knows a
//     correct member does not stop.
//
// An action is skipped if it could make recovery impossible. Byzantine, wiped and rolled-back replicas together stay
// within f. In addition, either f+1 correct replicas keep all their files, or a quorum of correct replicas keeps its
// state. So all running replicas may lose their snapshots, but no more than f of them then crash before they have
// stopped gracefully or have run for 15 minutes. When members change, this budget counts voting power, and holds for
// every epoch since the cluster last recovered and for every planned one.
//
// The seed fixes the schedule but not the order of goroutines. A failure therefore prints its schedule and a trace, and
// shrinking tries each smaller schedule three times. To keep a failure as a regression test, save the printed lines in
// testdata. A run of 400 seeds or more also fails if an action never takes effect, or if no schedule reaches
// compaction, state transfer or one of the other milestones.
//
// To add an action, add an entry to the table in actions_test.go and write its function. The function must decline, by
// returning false, if the action would exceed the fault budget (budget_test.go). Because the budget is enforced while a
// schedule runs, every part of a schedule is a valid schedule, which shrinking relies on.
package replicasim
