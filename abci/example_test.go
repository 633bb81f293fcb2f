package abci_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/cometbft/cometbft/abci/example/kvstore"

	"github.com/twothirds-bft/twothirds/abci"
)

// This program runs one replica of CometBFT's kvstore until it is interrupted, and commits a transaction. The command
// `twothirds-abci testnet --out net` creates its files.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	cfg := abci.Config{
		Application: kvstore.NewInMemoryApplication(),
		GenesisFile: "net/genesis.json",
		RPC:         "127.0.0.1:26657",
	}
	err := abci.Run(ctx, "net/replica0/node.toml", cfg, func(n *abci.Node) {
		go func() { // Run waits for this function, and Submit waits for a quorum
			result, err := n.Submit(ctx, []byte("name=ada"))
			switch {
			case err != nil:
				log.Print(err)
			case result.Tx == nil:
				fmt.Println("CheckTx refused it with code", result.Check.Code)
			default:
				fmt.Println("committed at height", result.Height, "with code", result.Tx.Code)
			}
		}()
	})
	if err != nil {
		log.Fatal(err)
	}
}
