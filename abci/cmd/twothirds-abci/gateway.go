package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/gateway"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// clientAddress is where CometBFT's clients look by default.
const clientAddress = "127.0.0.1:26657"

const gatewayHelp = `Serve CometBFT's JSON-RPC routes, and accept an answer only when f+1 replicas agree on it.

A client that asks a single replica has to trust it. The gateway sends a transaction to all validators, and confirms
results and queries with several replicas. Clients trust the gateway, and the gateway trusts that each address leads
to its replica. So run it beside the client. Beyond loopback, each address must be a URL: https:// for a proxy on the
replica's machine, or http:// on a network that you trust. On Linux, SSL_CERT_FILE names a private certificate authority.

The gateway follows changes of members, and --replicas may name future ones. If the replicas restrict their clients,
put an allowed key into gateway.pem beside genesis.toml.`

func gatewayCommand() *cobra.Command {
	var cfg gateway.Config
	var replicas []string
	var logging cli.LogFlags
	cmd := &cobra.Command{
		Use:     "gateway",
		Short:   "Serve JSON-RPC with answers on which f+1 replicas agree",
		Long:    gatewayHelp,
		Example: "  twothirds-abci gateway --genesis net/genesis.toml --replicas 0=127.0.0.1:7800,1=127.0.0.1:7801,2=127.0.0.1:7802,3=127.0.0.1:7803",
		Args:    cobra.NoArgs,
		PreRun:  cli.Serve,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := notNegative(cmd, "connections"); err != nil {
				return usage(err)
			}
			if cfg.Replicas, err = parseReplicas(replicas); err != nil {
				return usage(err)
			}
			if strings.HasSuffix(cfg.Genesis, ".json") {
				return usage(fmt.Errorf("--genesis %s: the gateway needs the cluster's genesis.toml, and not CometBFT's genesis.json", cfg.Genesis))
			}
			if _, _, err := twothirds.ReadGenesis(cfg.Genesis); err != nil {
				return usage(err)
			}
			cfg.Logger = logging.Queued(cmd)
			fitGateway(&cfg, limits.Descriptors())
			return failed(gateway.Run(cmd.Context(), cfg))
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Genesis, "genesis", "", "path of the cluster's genesis.toml (required)")
	cli.Words(cmd, &replicas, "replicas", "ID=URL, or ID=HOST:PORT on loopback, for each replica, with the address of its --rpc (required)")
	f.StringVar(&cfg.Listen, "listen", clientAddress, "HOST:PORT to listen on")
	f.IntVar(&cfg.Connections, "connections", 0, "maximum number of client connections (default 900)")
	(*cli.Hosts)(&cfg.Hosts).Add(cmd)
	logging.Add(cmd)
	markRequired(cmd, "genesis", "replicas")
	return cmd
}

func parseReplicas(list []string) (map[message.ReplicaID]string, error) {
	replicas := make(map[message.ReplicaID]string)
	for _, each := range list {
		name, address, _ := strings.Cut(each, "=")
		id, err := strconv.ParseUint(name, 10, 32)
		if err != nil || address == "" {
			return nil, fmt.Errorf("--replicas %q: expected ID=HOST:PORT, such as 0=127.0.0.1:7800", each)
		}
		if replicas[message.ReplicaID(id)] != "" {
			return nil, fmt.Errorf("--replicas names replica %d twice", id)
		}
		replicas[message.ReplicaID(id)] = address
	}
	return replicas, nil
}
