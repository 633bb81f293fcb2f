package rpc

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/p2p"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
)

// Backend answers the routes. Its methods are called concurrently, and must return soon after their context ends.
type Backend interface {
	BroadcastAsync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error)
	BroadcastSync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error)
	BroadcastCommit(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTxCommit, error)
	Query(ctx context.Context, req *abci.RequestQuery) (*ctypes.ResultABCIQuery, error)
	Info(ctx context.Context) (*ctypes.ResultABCIInfo, error)
	Status(ctx context.Context) (*Status, error)
	Health(ctx context.Context) error
	Tx(ctx context.Context, hash [sha256.Size]byte, prove bool) (*ctypes.ResultTx, error)
	// Read returns CometBFT's result of a route, or its encoding as a json.RawMessage.
	Read(ctx context.Context, c Read) (any, error)
	// Height returns a height that the answers of all later calls reflect.
	Height() int64
	// AwaitHeight waits until Height has reached a height.
	AwaitHeight(ctx context.Context, height int64) error
}

// MinHeight is a named parameter of every route, which CometBFT does not have. A server that has not reached this
// height answers with CodeUnavailable. It lets a gateway exclude stale answers, whatever height the application
// reports.
const MinHeight = "min_height"

// Status is CometBFT's result of the route status, with one more object.
type Status struct {
	NodeInfo      p2p.DefaultNodeInfo  `json:"node_info"`
	SyncInfo      ctypes.SyncInfo      `json:"sync_info"`
	ValidatorInfo ctypes.ValidatorInfo `json:"validator_info"`
	Adapter       AdapterStatus        `json:"twothirds"`
}

// AdapterStatus is the part of a status that CometBFT does not have. The texts are empty if all is well.
type AdapterStatus struct {
	ProposalsHeld string `json:"proposals_held"` // why the replica proposes nothing
	VotersDiffer  string `json:"voters_differ"`  // how the engine's voters differ from the validators
	MempoolTxs    int    `json:"mempool_txs"`
	TakesTurns    bool   `json:"takes_turns,omitempty"`
	Cluster       string `json:"cluster,omitempty"` // its id in hex, which a restore changes

	// These are the heights that the index has after its last gap. They are 0 without an index.
	IndexedFrom    int64 `json:"indexed_from,omitempty"`
	IndexedThrough int64 `json:"indexed_through,omitempty"`
}

// route is a method of JSON-RPC. bind reads the parameters, and its result is called only if all are valid.
type route struct {
	params []string // in the order of an array
	bind   func(p *params) action
}

type action func(context.Context, Backend) (any, error)

var routes = map[string]route{
	"broadcast_tx_async":  broadcast(Backend.BroadcastAsync),
	"broadcast_tx_sync":   broadcast(Backend.BroadcastSync),
	"broadcast_tx_commit": broadcast(Backend.BroadcastCommit),
	RelayMethod:           {[]string{"height", "items"}, bindRelay},
	"abci_query": {[]string{"path", "data", "height", "prove"}, func(p *params) action {
		req := &abci.RequestQuery{Path: p.text("path"), Data: p.bytes("data", asHex), Height: p.number("height"), Prove: p.flag("prove")}
		return func(ctx context.Context, b Backend) (any, error) { return b.Query(ctx, req) }
	}},
	"abci_info": plain(Backend.Info),
	"status":    plain(Backend.Status),
	"health":    plain(func(b Backend, ctx context.Context) (struct{}, error) { return struct{}{}, b.Health(ctx) }),
	"tx": {[]string{"hash", "prove"}, func(p *params) action {
		hash, prove := p.bytes("hash", asBase64), p.flag("prove")
		p.check("hash", len(hash) == sha256.Size, "32 bytes: in a URI as 0x and hex digits, and in JSON as base64")
		return func(ctx context.Context, b Backend) (any, error) { return b.Tx(ctx, [sha256.Size]byte(hash), prove) }
	}},
	"tx_search": {[]string{"query", "prove", "page", "per_page", "order_by"}, bindSearch},

	"block":               reading(Committed, always(answerBlock), "height"),
	"block_results":       reading(Committed, always(answerResults), "height"),
	"header":              reading(Committed, always(answerHeader), "height"),
	"blockchain":          reading(Committed, bindBlockchain, "minHeight", "maxHeight"),
	"validators":          reading(Upcoming, bindValidators, "height", "page", "per_page"),
	"consensus_params":    reading(Upcoming, always(answerParams), "height"),
	"genesis":             reading(Genesis, always(answerGenesis)),
	"genesis_chunked":     reading(Genesis, bindChunk, "chunk"),
	"check_tx":            reading(Check, bindCheck, "tx"),
	"unconfirmed_txs":     reading(Mempool, bindUnconfirmed, "limit"),
	"num_unconfirmed_txs": reading(Mempool, always(unconfirmed(0))),
}

func broadcast[T any](method func(Backend, context.Context, types.Tx) (T, error)) route {
	return route{[]string{"tx"}, func(p *params) action {
		tx := p.tx()
		return func(ctx context.Context, b Backend) (any, error) { return method(b, ctx, tx) }
	}}
}

func plain[T any](method func(Backend, context.Context) (T, error)) route {
	return route{bind: func(*params) action {
		return func(ctx context.Context, b Backend) (any, error) { return method(b, ctx) }
	}}
}

func supported() string { return strings.Join(slices.Sorted(maps.Keys(routes)), ", ") }
