package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

const defaultLoads = "64x128,1x1000,1000x1,16x1,16x1/reads,16x1/pages,1x1,64x1/http"

// With this many operations in flight, queues take longer to fill, so the warm-up is doubled.
const deepQueue = 1000

// load is one entry of --loads.
type load struct {
	benchmarks.Load
	name    string
	http    bool
	pages   bool // each read asks for readKeys entries
	inserts bool // the turn writes each key once, into an empty store
	zipf    bool // keys are chosen by Zipf's distribution, and not uniformly
}

var loadSyntax = regexp.MustCompile(`^(\d{1,7})x(\d{1,7})(/reads|/pages|/pages/http|/inserts|/http)?(/zipf)?$`)

func (o *options) parseLoad(name string) (load, error) {
	parts := loadSyntax.FindStringSubmatch(name)
	if parts == nil {
		return load{}, errors.New("want CLIENTSxOUTSTANDING with an optional /reads, /pages, /pages/http, /inserts or /http and an optional /zipf, such as 16x1/reads")
	}
	l := load{name: name, inserts: parts[3] == "/inserts", zipf: parts[4] != ""}
	l.pages = strings.HasPrefix(parts[3], "/pages")
	l.http = strings.HasSuffix(parts[3], "/http")
	l.Load = benchmarks.Load{Payload: valueBytes, Warm: o.warm, For: o.length}
	l.Clients, _ = strconv.Atoi(parts[1])
	l.Outstanding, _ = strconv.Atoi(parts[2])
	if parts[3] == "/reads" || l.pages {
		l.Reads = 1
	}
	if err := o.validateLoad(l); err != nil {
		return l, err
	}
	if l.inFlight() >= deepQueue {
		l.Warm *= 2
	}
	return l, nil
}

func (l load) inFlight() int { return l.Clients * l.Outstanding }

// validateLoad checks a load that is to follow those in o.loads.
func (o *options) validateLoad(l load) error {
	if err := l.Validate(); err != nil {
		return err
	}
	switch {
	case o.keys < 2*l.inFlight():
		return fmt.Errorf("it needs two keys for each operation in flight; set --keys to at least %d", 2*l.inFlight())
	case l.pages && o.keys < readKeys:
		return fmt.Errorf("it needs a full page; set --keys to at least %d", readKeys)
	case l.inserts && len(o.loads) > 0:
		return errors.New("it needs empty stores, so it must be the first load")
	case l.inserts && o.spread:
		return errors.New("it can fill etcd only once in a round; omit --spread")
	case l.inserts && l.zipf:
		return errors.New("it writes each key once; omit /zipf")
	}
	return nil
}

// untilAllSent is a length that no turn of inserts reaches.
const untilAllSent = 365 * 24 * time.Hour

// suppliedBy returns the generator's load for one turn, with the operations and queries of a model.
func (l load) suppliedBy(m *model) benchmarks.Load {
	turn := l.Load
	if l.inserts {
		// The turn ends after a number of keys. If it ended after a time, the faster store would be measured with more keys.
		turn.Operation = m.inserts()
		turn.Warm = 0
		turn.For = untilAllSent
		return turn
	}
	choose := rand.IntN
	if l.zipf {
		choose = zipf
	}
	read := m.read
	if l.pages {
		read = m.readPage
	}
	turn.Operation = func(context.Context) ([]byte, error) { return m.write(choose) }
	turn.Query = func(context.Context) ([]byte, error) { return read(choose), nil }
	return turn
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

// scanner is a conn that also reads pages.
type scanner interface {
	// scan returns the entries with from <= key < to, concatenated in order.
	scan(ctx context.Context, from, to string) ([]byte, error)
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

// Check reports only wrong reads. The stored values are checked once, before the store is stopped.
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

// Read takes one key, or the two bounds of a page.
func (c caller) Read(ctx context.Context, query []byte) ([]byte, error) {
	if len(query) == keyBytes {
		return c.readKey(ctx, query)
	}
	return c.readPage(ctx, query[:keyBytes], query[keyBytes:])
}

func (c caller) readPage(ctx context.Context, from, to []byte) ([]byte, error) {
	page, err := c.conn.(scanner).scan(ctx, string(from), string(to))
	if err == nil {
		c.model.observePage(from, to, page)
	}
	return page, err
}

func (c caller) readKey(ctx context.Context, key []byte) ([]byte, error) {
	value, err := c.conn.(getter).get(ctx, key)
	if err == nil {
		c.model.observe(key, value)
	}
	return value, err
}
