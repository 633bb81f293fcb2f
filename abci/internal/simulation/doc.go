// Package simulation tests whole replicas with the ABCI adapter under seeded faults, in virtual time. It consists of
// tests only:
//
//	go test -C abci ./internal/simulation                                  # a few seeds
//	go test -C abci ./internal/simulation -run Seeds -seeds 500 -v         # -v prints what the runs reached
//	go test -C abci ./internal/simulation -run Seeds -first 7 -seeds 1 -logs
//
// Real replicas run in virtual time (testing/synctest), on the memory transport and memory logs. A seed chooses how the
// application behaves, whether and when the chain takes turns, which validators pace heights, how one attacks, and a
// series of faults. A model of the operator restarts replicas and does what their errors say. A run fails in these
// cases:
//
//   - An acknowledged transaction is missing or at another height, a transaction is executed twice, or one is executed
//     although its client was told that it never would be.
//   - Two replicas, or two starts of one, differ in a request of FinalizeBlock, a result, a digest or a snapshot.
//   - The calls of an application break the grammar of ABCI.
//   - A replica stops, and the injected faults do not justify that.
//   - After the faults, a validator commits nothing, a log is never compacted, or the voters are not the validators.
//   - After the faults, beside an attacker, a correct validator's transaction is not executed in bounded time.
//   - A proposal that was prepared in a turn is executed at another height or time.
//   - A goroutine outlives its replica.
//
// The seed does not fix the order of goroutines, so a failure prints a trace. Use -count to repeat it.
package simulation
