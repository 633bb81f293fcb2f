package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/pprof"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/cometbft"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/etcd"
)

// killDelay is the time allowed for an interrupted measurement to exit.
const killDelay = 10 * time.Second

// starter runs a system with its files below o.dir.
type starter func(ctx context.Context, o *options) (benchmarks.System, error)

// ours lists the twothirds configurations. The table compares every system with the first and the last.
var ours = []struct {
	name   string
	config cluster.Config
}{
	{"twothirds", cluster.Config{}},
	{"twothirds-tcp", cluster.Config{Link: "tcp"}},
	{"twothirds-signed-nodispersal", cluster.Config{Signed: true, NoDispersal: true}},
	{"twothirds-signed", cluster.Config{Signed: true}},
}

// homeSuffix marks the variant of a twothirds configuration whose clients trust their nearest replica.
const homeSuffix = "-home"

// own returns the configuration of a system, if that is one of ours.
func (o *options) own(name string) (cluster.Config, bool) {
	name, home := strings.CutSuffix(name, homeSuffix)
	for _, own := range ours {
		c := own.config
		if own.name == name {
			c.Home, c.Replicas, c.Dir, c.Clients, c.Regions = home, o.replicas, o.dir, o.load.Clients, o.regions
			return c, true
		}
	}
	return cluster.Config{}, false
}

// systems returns the available systems by name, and their names in order.
func systems() (map[string]starter, []string) {
	all := make(map[string]starter)
	var names []string
	add := func(name string, s starter) {
		all[name] = s
		names = append(names, name)
	}
	for _, own := range ours {
		for _, suffix := range []string{"", homeSuffix} {
			add(own.name+suffix, func(ctx context.Context, o *options) (benchmarks.System, error) {
				c, _ := o.own(own.name + suffix)
				return cluster.Start(ctx, c)
			})
		}
	}
	for _, s := range cometbft.Variants() {
		add(s.Name, func(ctx context.Context, o *options) (benchmarks.System, error) {
			var err error
			if s.Places, err = o.places(); err != nil {
				return nil, err
			}
			return cometbft.Start(ctx, s, o.replicas, o.dir)
		})
	}
	add("etcd", func(ctx context.Context, o *options) (benchmarks.System, error) {
		places, err := o.places()
		if err != nil {
			return nil, err
		}
		return etcd.StartIn(ctx, places, o.replicas, o.dir)
	})
	for name := range strings.SplitSeq(kvAll, ",") {
		add(name, kvStarter(name))
	}
	return all, names
}

// measured is a result with the name under which its system was requested.
type measured struct {
	Name string `json:"name"`
	*benchmarks.Result
}

// process measures a system in a child process.
func process(ctx context.Context, o *options, name string) (*measured, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.dir, "compare-*")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	var out bytes.Buffer
	c := exec.CommandContext(ctx, program, o.args(name, dir)...)
	c.Stdout, c.Stderr = &out, os.Stderr
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	c.WaitDelay = killDelay
	if err := c.Run(); err != nil {
		return nil, err
	}
	m := &measured{Name: name, Result: new(benchmarks.Result)}
	return m, json.Unmarshal(out.Bytes(), m.Result)
}

// args returns the flags for a child process that measures one system.
func (o *options) args(name, dir string) []string {
	l := &o.load
	return []string{
		"--alone", name, "--dir", dir, "--fault", o.fault, "--replicas", fmt.Sprint(o.replicas), "--clients", fmt.Sprint(l.Clients),
		"--outstanding", fmt.Sprint(l.Outstanding), "--payload", fmt.Sprint(l.Payload), "--rate", fmt.Sprint(l.Rate),
		"--batch", fmt.Sprint(l.Batch), "--warm", l.Warm.String(), "--for", l.For.String(),
		"--reads", fmt.Sprint(l.Reads), "--keys", fmt.Sprint(l.Keys), fmt.Sprintf("--ordered-reads=%t", l.OrderedReads),
		"--regions", o.regions.Map, "--clients-at", o.regions.Clients, "--loss", fmt.Sprint(o.regions.Loss),
		"--bandwidth", fmt.Sprint(o.regions.Bandwidth), fmt.Sprintf("--namespaces=%t", o.namespaces), fmt.Sprintf("--index=%t", o.index),
	}
}

// alone measures one system in this process and writes the result.
func alone(ctx context.Context, o *options, w io.Writer) error {
	dir, err := os.MkdirTemp(o.dir, "alone-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	o.dir = dir
	if c, ok := o.own(o.alone); ok && o.namespaces {
		return inNamespaces(ctx, c, o.load, w)
	}
	all, _ := systems()
	s, err := all[o.alone](ctx, o)
	if err != nil {
		return err
	}
	r, err := measure(ctx, s, o)
	if err == nil && ctx.Err() == nil {
		err = json.NewEncoder(w).Encode(r)
	}
	return errors.Join(err, s.Close(), ctx.Err())
}

// measure stops a silent replica, if requested, and runs the load.
func measure(ctx context.Context, s benchmarks.System, o *options) (*benchmarks.Result, error) {
	if o.silent() {
		f, ok := s.(benchmarks.Faulty)
		if !ok {
			return nil, fmt.Errorf("%s does not support fault injection", s.Name())
		}
		victim := f.Primary()
		if o.fault == "silent" {
			victim = (victim + f.Replicas() - 1) % f.Replicas() // the replica that would become primary last
		}
		if err := f.Kill(victim); err != nil {
			return nil, err
		}
	}
	if o.profile != "" {
		return profile(ctx, s, o)
	}
	return benchmarks.Run(ctx, s, o.load)
}

// profile runs the load, and writes a CPU profile of the time after its warm-up.
func profile(ctx context.Context, s benchmarks.System, o *options) (*benchmarks.Result, error) {
	var out bytes.Buffer
	load, start := o.load, sync.OnceValue(func() error { return pprof.StartCPUProfile(&out) })
	load.Progress = func(i benchmarks.Interval) {
		if i.To >= load.Warm+load.For {
			pprof.StopCPUProfile()
		} else if i.To >= load.Warm {
			_ = start() // it fails only if a profile is already running
		}
	}
	r, err := benchmarks.Run(ctx, s, load)
	pprof.StopCPUProfile()
	return r, errors.Join(err, os.WriteFile(o.profile, out.Bytes(), 0o600))
}
