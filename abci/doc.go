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
// lists all differences. The command twothirds-abci does the same as Run, and package abcitest puts an application
// under the adversary.
//
// This package is in a module of its own, so that other programs do not inherit its dependencies.
package abci
