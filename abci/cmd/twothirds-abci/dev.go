package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// appAddress is where ABCI applications listen by default.
const appAddress = "tcp://127.0.0.1:26658"

const developmentHelp = `This node is for development, and tolerates no fault.
  Application:  %s
  JSON-RPC:     http://%s
  Start over:   stop it, and delete %s and the application's data
`

// develop completes the flags for --dev, and creates the chain's files if there are none.
func (n *nodeFlags) develop(out io.Writer) (err error) {
	n.file, err = cli.DevelopmentCluster(n.dev, func(dir, listen, admin string) error {
		_, err := testnet.Write(dir, twothirds.Testnet{Addresses: []string{listen}, Admin: []string{admin}})
		if err != nil {
			return err
		}
		return durable.SyncTree(dir)
	})
	if err != nil {
		return err
	}
	n.cfg.GenesisFile, n.app, n.cfg.RPC = testnet.Net(n.dev).Genesis(), cmp.Or(n.app, appAddress), cmp.Or(n.cfg.RPC, clientAddress)
	fmt.Fprintf(out, developmentHelp, n.app, n.cfg.RPC, n.dev)
	return nil
}
