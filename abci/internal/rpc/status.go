package rpc

import (
	"bytes"
	"context"
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/p2p"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/version"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// NewStatus returns a status that describes a server, and nothing of its chain. CosmJS refuses a status in which any of
// these fields is empty.
func NewStatus(moniker, address string, key message.PublicKey) *Status {
	public := ed25519.PubKey(key[:])
	return &Status{
		NodeInfo: p2p.DefaultNodeInfo{
			ProtocolVersion: p2p.NewProtocolVersion(version.P2PProtocol, version.BlockProtocol, 0), Version: appconn.CometVersion,
			DefaultNodeID: p2p.ID(hex.EncodeToString(public.Address())), ListenAddr: "tcp://" + address, Moniker: moniker,
			Other: p2p.DefaultNodeInfoOther{TxIndex: "on", RPCAddress: "tcp://" + address},
		},
		ValidatorInfo: ctypes.ValidatorInfo{Address: public.Address(), PubKey: public},
	}
}

// Status implements Backend. As in CometBFT, the app hashes are those in the blocks' headers, so each describes the
// state before its block.
func (r *Replica) Status(context.Context) (*Status, error) {
	n, err := r.node()
	if err != nil {
		return nil, err
	}
	now := n.Status()
	earliest, latest := summarize(n, now.Earliest, &r.earliest), summarize(n, now.Height, &r.latest)
	s := NewStatus("twothirds", r.address, now.Self)
	s.NodeInfo.Network, s.NodeInfo.ProtocolVersion.App = now.ChainID, n.AppVersion(now.View)
	s.ValidatorInfo.VotingPower = now.Current.Power(now.Self)
	s.SyncInfo = ctypes.SyncInfo{
		LatestBlockHeight: now.Height, LatestBlockHash: now.Hash, LatestAppHash: latest.appHash, LatestBlockTime: now.Time,
		EarliestBlockHeight: earliest.height, EarliestBlockHash: earliest.hash, EarliestAppHash: earliest.appHash, EarliestBlockTime: earliest.time,
		CatchingUp: now.Behind != nil,
	}
	s.Adapter = AdapterStatus{ProposalsHeld: text(now.Held), VotersDiffer: text(now.Members), MempoolTxs: now.Mempool, TakesTurns: now.TakesTurns}
	s.Adapter.Cluster = hex.EncodeToString(now.Cluster[:])
	if n.Index() != nil {
		span := n.Index().Span()
		s.Adapter.IndexedFrom, s.Adapter.IndexedThrough = span.First, span.Last
	}
	return s, nil
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// summary is what a status says about a height.
type summary struct {
	height        int64
	hash, appHash []byte
	time          time.Time
}

// summarize returns the zero summary if the journal lacks the height. It keeps its last result in cache, because
// clients poll the status and a height may be large.
func summarize(n *node.Node, height int64, cache *atomic.Pointer[summary]) summary {
	if s := cache.Load(); s != nil && s.height == height {
		return *s
	}
	h, err := n.Height(height)
	if err != nil {
		return summary{}
	}
	s := summary{height, h.Request.Hash, bytes.Clone(h.LastAppHash), h.Request.Time}
	cache.Store(&s)
	return s
}
