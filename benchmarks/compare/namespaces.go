package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft"
)

// nodeCommand is the first argument with which this program runs a twothirds replica.
const nodeCommand = "node"

// inNamespaces measures twothirds as 'twothirds bench --namespaces' does, and writes the result.
func inNamespaces(ctx context.Context, c cluster.Config, load benchmarks.Load, w io.Writer) error {
	r, err := cluster.Measure(ctx, c, cluster.Deployment{Namespaces: true, Args: []string{nodeCommand, "--config", "{config}"}}, load)
	if r != nil && r.Unsafe+r.Behind != "" {
		err = nil // the parent process reports the verdict
	}
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(r)
}

// node runs one replica of the built-in application.
func node(ctx context.Context, args []string) error {
	program := cli.Program{Builtin: true, Hooks: []cli.Hook{inject.Hook}, Open: func(string) (pbft.Config, error) {
		return pbft.Config{Application: cluster.Application(0)}, nil
	}}
	cmd := program.NodeCommand()
	cmd.SetArgs(args)
	return cmd.ExecuteContext(ctx)
}

// places returns the network of another system, or nil for plain loopback.
func (o *options) places() (*regions.Places, error) {
	p, err := o.regions.Places(o.replicas)
	if p != nil {
		p.Namespaces = o.namespaces
	}
	return p, err
}
