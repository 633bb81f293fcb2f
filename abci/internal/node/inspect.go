package node

import (
	"cmp"
	"context"
	"sync"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
)

// origin is what a node knows from its start.
type origin struct {
	appVersion  uint64
	genesisJSON func() ([]byte, error)
}

func newOrigin(g *chain.Genesis, info *abci.ResponseInfo) origin {
	return origin{info.AppVersion, sync.OnceValues(func() ([]byte, error) { return cmtjson.Marshal(g.Doc) })}
}

// AppVersion returns the app version in the consensus parameters of a view, or else the one that Info gave at the
// start.
func (n *Node) AppVersion(v *chain.View) uint64 {
	return cmp.Or(v.Params.Version.App, n.origin.appVersion)
}

// Genesis returns the chain's genesis, which must not be modified.
func (n *Node) Genesis() *types.GenesisDoc { return n.cfg.Genesis.Doc }

// GenesisJSON returns the genesis as CometBFT encodes it. The text must not be modified.
func (n *Node) GenesisJSON() ([]byte, error) { return n.origin.genesisJSON() }

// Founders returns the first validators.
func (n *Node) Founders() (all []chain.Validator) {
	for _, m := range n.cfg.Cluster.Founders() {
		all = append(all, chain.Validator{Key: m.Key, Power: int64(m.Power)})
	}
	return all
}

// CheckTx calls the application's CheckTx without adding the transaction to the mempool, once the node is ready.
func (n *Node) CheckTx(ctx context.Context, tx []byte) (*abci.ResponseCheckTx, error) {
	return ask(ctx, n, func() (*abci.ResponseCheckTx, error) { return n.pool.Check(tx) })
}

// Unconfirmed describes the mempool and lists at most limit of its transactions, once the node is ready.
func (n *Node) Unconfirmed(ctx context.Context, limit int) (*mempool.Contents, error) {
	return ask(ctx, n, func() (*mempool.Contents, error) { return new(n.pool.Contents(limit)), nil })
}

// MempoolUsage never waits for the application.
func (n *Node) MempoolUsage() mempool.Usage { return n.pool.Usage() }
