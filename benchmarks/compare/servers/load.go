package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

const defaultLoads = "64x128,1x1000,1000x1,16x1,16x1/reads,1x1,64x1/http"

// With this many operations in flight, queues take longer to fill and answers come in bursts, so the times are doubled.
const deepQueue = 1000

// load is one entry of --loads.
type load struct {
	benchmarks.Load
	name string
	http bool
	zipf bool // keys are chosen by Zipf's distribution, and not uniformly
}

var loadSyntax = regexp.MustCompile(`^(\d{1,7})x(\d{1,7})(/reads|/http)?(/zipf)?$`)

func (o *options) parseLoad(name string) (load, error) {
	parts := loadSyntax.FindStringSubmatch(name)
	if parts == nil {
		return load{}, errors.New("want CLIENTSxOUTSTANDING with an optional /reads or /http and an optional /zipf, such as 16x1/reads")
	}
	l := load{name: name, http: parts[3] == "/http", zipf: parts[4] != ""}
	l.Load = benchmarks.Load{Payload: valueBytes, Warm: o.warm, For: o.length}
	l.Clients, _ = strconv.Atoi(parts[1])
	l.Outstanding, _ = strconv.Atoi(parts[2])
	if parts[3] == "/reads" {
		l.Reads = 1
	}
	if err := l.Validate(); err != nil {
		return l, err
	}
	inFlight := l.Clients * l.Outstanding
	if o.keys < 2*inFlight {
		return l, fmt.Errorf("it needs two keys for each operation in flight; set --keys to at least %d", 2*inFlight)
	}
	if inFlight >= deepQueue {
		l.Warm *= 2
		l.For *= 2
	}
	return l, nil
}

// conn is one client of a store. It is safe for concurrent use.
type conn interface {
	put(ctx context.Context, e entry) error
	Close() error
}

// getter is a conn that also makes linearizable reads.
type getter interface {
	get(ctx context.Context, key []byte) ([]byte, error)
}

// route is one way in which clients reach a store.
type route struct {
	name string
	dial func(ctx context.Context, client int) (conn, error)
}

// system presents a store and one of its routes to the load generator.
type system struct {
	*side
	route
}

func (s system) Name() string                { return s.name }
func (s system) Class() string               { return "A" }
func (s system) About() []string             { return []string{s.store.about()} }
func (s system) ReplicaCPU() []time.Duration { return s.cpu() }
func (s system) Close() error                { return nil }

// Check reports only wrong reads. The stored values are checked once, after the last round.
func (s system) Check(context.Context, uint64, uint64) error { return s.model.wrongRead() }

func (s system) Dial(ctx context.Context, i int) (benchmarks.Caller, error) {
	c, err := s.dial(ctx, i)
	return caller{c, s.model}, err
}

func (s system) DialReader(ctx context.Context, i int, _ bool) (benchmarks.Caller, error) {
	return s.Dial(ctx, i)
}

// caller tells the model what a client sees. It takes no batches, so each operation has a goroutine on both sides.
type caller struct {
	conn
	model *model
}

func (c caller) Do(ctx context.Context, op []byte) error {
	err := c.put(ctx, op)
	if err == nil {
		c.model.acknowledge(op)
	}
	return err
}

func (c caller) Read(ctx context.Context, key []byte) ([]byte, error) {
	value, err := c.conn.(getter).get(ctx, key)
	if err == nil {
		c.model.observe(key, value)
	}
	return value, err
}
