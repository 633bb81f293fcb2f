package main

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/gateway"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/pbft"
)

func TestConnectionsFitTheDescriptors(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	shares := limits.Shares{Clients: 512, Upstream: 300}

	node := abci.Config{RPC: clientAddress, Engine: pbft.Config{Logger: log}}
	require.Equal(t, 256, fitNode(&node, shares))
	require.Equal(t, 128, node.RPCConnections)
	require.Zero(t, fitNode(&abci.Config{}, shares))

	g := gateway.Config{Logger: log}
	fitGateway(&g, shares)
	require.Equal(t, gateway.Config{Logger: log, Connections: 512, Calls: 300}, g)
}
