package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	cmtjson "github.com/cometbft/cometbft/libs/json"

	"github.com/twothirds-bft/twothirds/abci/internal/node"
)

// Read is a call that a replica answers from its node, and that a gateway passes on without knowing the route.
type Read struct {
	Method string
	Params map[string]any // valid, and in a form that encoding/json writes as the route expects
	Scope  Scope
	// Height is the parameter height of a call about the chain, or 0 for the latest. It is not in Params.
	Height int64

	answer answer
	typed  bool    // the caller is in this process, so the result need not be encoded
	search *search // is set if the call is a search by events
}

// UsesIndex reports whether the call is a search by events. Correct replicas may refuse one that others can answer.
func (c Read) UsesIndex() bool { return c.search != nil }

// Scope says on what the answer to a Read depends.
type Scope int

// The scopes.
const (
	Genesis   Scope = iota // nothing that changes
	Committed              // the chain up to and including a height
	Upcoming               // the chain before a height, which may therefore be the next one
	Check                  // the state against which the application checks transactions, which the call may change
	Mempool                // the transactions that wait at this moment
)

// Lead reports whether the scope has a height, and by how much that may exceed the last committed one.
func (s Scope) Lead() (lead int64, ok bool) {
	if s == Upcoming {
		return 1, true
	}
	return 0, s == Committed
}

// answer computes the result of a Read on a replica.
type answer func(context.Context, source) (any, error)

// source is the node of a replica as one call sees it.
type source struct {
	*node.Node

	status node.Status
	height int64 // of the call, if its scope has one
}

// reading returns a route whose calls are Reads.
func reading(scope Scope, bind func(*params) answer, names ...string) route {
	return route{names, func(p *params) action { return parseRead(p, scope, bind).run }}
}

func parseRead(p *params, scope Scope, bind func(*params) answer) Read {
	c := Read{Method: p.method, Scope: scope, Params: make(map[string]any)}
	if _, ok := scope.Lead(); ok {
		c.Height = p.positive("height")
	}
	p.parsed = c.Params
	c.answer, p.parsed = bind(p), nil
	return c
}

func (c Read) run(ctx context.Context, b Backend) (any, error) { return b.Read(ctx, c) }

// always binds a route that has no parameter but the height.
func always(a answer) func(*params) answer { return func(*params) answer { return a } }

// Read implements Backend.
func (r *Replica) Read(ctx context.Context, c Read) (any, error) {
	if c.Scope == Check || c.Scope == Mempool {
		return askApplication(ctx, r, func(n *node.Node) (any, error) { return c.answer(ctx, source{Node: n}) })
	}
	if c.UsesIndex() {
		return r.readIndex(ctx, c)
	}
	return r.readChain(ctx, c)
}

func (r *Replica) readChain(ctx context.Context, c Read) (any, error) {
	return readJournal(ctx, r, func(n *node.Node) (any, error) {
		s, err := c.source(n)
		if err != nil {
			return nil, err
		}
		res, err := c.answer(ctx, s)
		if err != nil || c.typed {
			return res, err
		}
		text, err := cmtjson.Marshal(res) // here, so that readsMax bounds this memory too
		return json.RawMessage(text), err
	})
}

func (c Read) source(n *node.Node) (source, error) {
	s := source{n, n.Status(), c.Height}
	lead, ok := c.Scope.Lead()
	switch latest := s.status.Height + lead; {
	case !ok:
	case s.status.Height == 0:
		return s, errors.New("the chain has no block yet")
	case s.height > latest:
		return s, fmt.Errorf("height %d must be less than or equal to the current blockchain height %d", s.height, latest)
	case s.height == 0:
		s.height = latest
	}
	return s, nil
}
