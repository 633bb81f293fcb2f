package main

import (
	"context"
	"fmt"

	routes "github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/examples/kv/gateway"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/metrics"
)

func (f *gatewayFile) adminSettings() adminserver.Settings {
	return adminserver.Settings{Address: f.Admin, Cert: f.AdminCert, Key: f.AdminKey, ClientCA: f.AdminClientCA, Profiling: f.AdminProfiling}
}

// gatewayRoutes returns what a gateway serves at its admin address. It is not ready once running has ended.
func gatewayRoutes(running context.Context, c *client.Client, g *gateway.Gateway, hosts []string) (r setup.Routes) {
	r.Hosts = hosts
	stats := func() metrics.GatewayStats { return metrics.GatewayStats(g.Stats()) }
	r.Collectors = append(r.Collectors, metrics.NewClientCollector(c), metrics.NewGatewayCollector(stats))
	r.Ready = []routes.Check{
		// The gateway has begun to stop.
		{Name: "shutdown", Run: adminserver.Running(running)},
		// No quorum answers a read within 2 s.
		{Name: "linearizable_read", Run: adminserver.Shared(func(ctx context.Context) error { return checkRead(ctx, c) })},
	}
	return r
}

// checkRead checks that a quorum answers a linearizable read.
func checkRead(ctx context.Context, c *client.Client) error {
	query, err := kv.Append(nil, kv.Exists, []byte("twothirds/readyz"))
	if err != nil {
		return err
	}
	if _, err := c.Read(ctx, query); err != nil {
		return fmt.Errorf("no quorum has answered a read within %v: %w", adminserver.SharedTimeout, err)
	}
	return nil
}
