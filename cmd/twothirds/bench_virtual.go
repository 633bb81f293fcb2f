package main

import (
	"context"
	"fmt"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
)

// model runs a simulated measurement.
func (b *bench) model(ctx context.Context) (*benchmarks.Result, error) {
	cfg, err := b.modelConfig()
	if err != nil {
		return nil, err
	}
	return virtual.Run(ctx, cfg, b.load)
}

func (b *bench) modelConfig() (virtual.Config, error) {
	c := b.cluster
	if c.Quota != 0 || c.Procs != 0 || c.Dir != "" || c.Keep != 0 || c.State != 0 {
		return virtual.Config{}, fmt.Errorf("%w: --class C does not support --dir, --quota, --procs, --keep or --state", virtual.ErrConfig)
	}
	if c.Delay != 0 && c.Regions.Map != "" {
		return virtual.Config{}, fmt.Errorf("%w: --delay and --regions cannot be combined; set only one", virtual.ErrConfig)
	}
	return virtual.Config{
		Replicas: c.Replicas, Link: c.Link, Log: c.Log, Signed: c.Signed, Interval: c.Interval, Block: c.Block, Seed: b.load.Seed, Delay: c.Delay, Regions: c.Regions, Slow: b.slow,
		Bandwidth: b.megabits * (1_000_000 / 8), Home: c.Home, NoDispersal: c.NoDispersal, Term: c.Term, Faulty: c.Faulty,
	}, nil
}
