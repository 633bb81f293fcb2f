// Package abci runs applications that were written for CometBFT (ABCI 2.0, CometBFT 0.38 and later) on the twothirds
// engine, without changes. The application runs in this process, or in another one that speaks the socket protocol.
//
//	err := abci.Run(ctx, "net/replica0/node.toml", abci.Config{
//		Application: kvstore.NewInMemoryApplication(),
//		GenesisFile: "net/genesis.json",
//		RPC:         "127.0.0.1:26657",
//	}, nil)
//
// Vote extensions, IBC, light clients and slashing need CometBFT's signed votes and cannot work. The guide docs/abci.md
// has the main differences. The command twothirds-abci does the same as Run, and package abcitest puts an application
// under the adversary.
//
// This package is in a module of its own, so that other programs do not inherit its dependencies. It selects CometBFT
// v0.40.1, and cannot be built with v1. Your module needs two replacements:
//
//	go mod edit -require github.com/twothirds-bft/twothirds/abci@v0.0.0 \
//		-replace github.com/twothirds-bft/twothirds=/path/to/clone \
//		-replace github.com/twothirds-bft/twothirds/abci=/path/to/clone/abci
//	go mod tidy
//
// # Further differences from CometBFT
//
//   - A height holds less than 32 MiB and at most 16,384 transactions. Its hash is not that of a CometBFT header.
//   - The first height has the genesis_time. Later heights may be 1 ns apart. A validator proposes nothing while the agreed
//     time is more than five seconds behind its clock.
//   - InitChain is called once a quorum runs, and again whenever the application reports height 0, unless a snapshot is restored.
//   - PrepareProposal gets at most 8,192 transactions. If it omits one for five seconds while it takes later ones or none,
//     that transaction is stuck. Stuck transactions beyond half of the mempool are evicted (ADR 095). The outcome of an
//     evicted or rewritten transaction is unknown. A slow backlog is never evicted.
//   - Only validators accept transactions. Several heights may share one recheck.
//   - Under load, a validator without transactions gets no turn, and so no proposer's reward.
//   - Replicas compare app hashes, and each transaction's code, data and gas, but no events.
//   - Validator updates take effect after two heights, which an idle chain makes only with empty heights. If only powers
//     change, the voters follow once 1% of the total has moved, and at most once a minute.
//   - OfferSnapshot and ApplySnapshotChunk must answer ACCEPT, or the restore fails.
//   - A lagging replica whose application has data fetches the heights before a snapshot from a peer's journal. Meanwhile
//     it does not vote, and needs disk space for a second copy of their transactions.
//   - The evidence parameters have no effect, and InsertTx and ReapTxs are never called.
//   - A replica refuses an unsigned cluster, and stops before Commit if the application returns an invalid update or a
//     wrong number of results.
package abci
