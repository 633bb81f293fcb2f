package main

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/gateway"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
)

// fitNode gives JSON-RPC at most half of the descriptors for clients, and returns how many it takes.
func fitNode(cfg *abci.Config, shares limits.Shares) int {
	const each = 2 // the socket, and the segment of the journal that a call reads
	if cfg.RPC == "" {
		return 0
	}
	cfg.RPCConnections = cmp.Or(cfg.RPCConnections, rpc.ConnectionsDefault)
	limits.Fit(cfg.Engine.Logger, "JSON-RPC", shares.Clients/2/each, &cfg.RPCConnections)
	return each * cfg.RPCConnections
}

// fitGateway lowers a gateway's connections to clients and to replicas.
func fitGateway(cfg *gateway.Config, shares limits.Shares) {
	cfg.Connections = cmp.Or(cfg.Connections, rpc.ConnectionsDefault)
	limits.Fit(cfg.Logger, "JSON-RPC", shares.Clients, &cfg.Connections)
	cfg.Calls = shares.Upstream
}
