package gateway

import (
	"cmp"
	"context"
	"encoding/hex"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// leftOut stands in a text field for the parts of an answer that f+1 replicas have not confirmed.
func leftOut(parts string) string {
	return "gateway: left out " + parts + ", which f+1 replicas did not confirm"
}

// Query implements rpc.Backend. The height in the response does not raise the floor, because an application may return
// whatever height the client has named.
func (g *gateway) Query(ctx context.Context, req *abci.RequestQuery) (*ctypes.ResultABCIQuery, error) {
	return agree(ctx, g, question[ctypes.ResultABCIQuery]{
		method: "abci_query", params: args{"path": req.Path, "data": hex.EncodeToString(req.Data), "height": req.Height, "prove": req.Prove},
		forms: func(full ctypes.ResultABCIQuery) []ctypes.ResultABCIQuery {
			bare := full
			bare.Response.Log, bare.Response.Info = leftOut("the log and the info"), ""
			return []ctypes.ResultABCIQuery{full, bare}
		},
	})
}

// Info implements rpc.Backend.
func (g *gateway) Info(ctx context.Context) (*ctypes.ResultABCIInfo, error) {
	return agree(ctx, g, question[ctypes.ResultABCIInfo]{
		method: "abci_info", params: args{},
		forms: func(full ctypes.ResultABCIInfo) []ctypes.ResultABCIInfo {
			bare := full
			bare.Response.Data, bare.Response.Version = leftOut("the data and the version"), ""
			return []ctypes.ResultABCIInfo{full, bare}
		},
	})
}

// Tx implements rpc.Backend.
func (g *gateway) Tx(ctx context.Context, hash digest, prove bool) (*ctypes.ResultTx, error) {
	res, err := g.findTx(ctx, question[ctypes.ResultTx]{method: "tx", params: args{"hash": hash[:], "prove": prove}, forms: txForms})
	if err != nil {
		return nil, cmp.Or(g.queue.failure(hash), err)
	}
	return res, nil
}

// awaitTx waits until f+1 replicas have executed a transaction above a height.
func (g *gateway) awaitTx(ctx context.Context, hash []byte, above int64) (*ctypes.ResultTx, error) {
	return g.findTx(ctx, question[ctypes.ResultTx]{method: "tx", params: args{"hash": hash}, patient: true, forms: func(res ctypes.ResultTx) []ctypes.ResultTx {
		if res.Height <= above {
			return nil
		}
		return txForms(res)
	}})
}

func (g *gateway) findTx(ctx context.Context, q question[ctypes.ResultTx]) (*ctypes.ResultTx, error) {
	q.stable = true
	res, err := agree(ctx, g, q)
	if err == nil {
		g.raiseFloor(res.Height)
	}
	return res, err
}

// listed restores an empty list, which CometBFT's decoder turns into nil. CosmJS refuses some lists that are missing.
func listed[S ~[]E, E any](list S) S {
	if list == nil {
		return S{}
	}
	return list
}

func txForms(full ctypes.ResultTx) []ctypes.ResultTx {
	if proof := &full.Proof.Proof; proof.Total > 0 {
		proof.Aunts = listed(proof.Aunts)
	}
	quiet, bare, r := full, full, full.TxResult
	quiet.TxResult.Log, quiet.TxResult.Info = leftOut("the log and the info"), ""
	bare.TxResult = abci.ExecTxResult{
		Code: r.Code, Data: r.Data, GasWanted: r.GasWanted, GasUsed: r.GasUsed, Log: leftOut("the log, the info, the events and the codespace"),
	}
	return []ctypes.ResultTx{full, quiet, bare}
}

// Status implements rpc.Backend. The node is the gateway, whose key is zero and which has no power and no mempool.
func (g *gateway) Status(ctx context.Context) (*rpc.Status, error) {
	res, err := agree(ctx, g, question[rpc.Status]{method: "status", params: args{}, forms: g.statusForms})
	if err == nil {
		g.raiseFloor(res.SyncInfo.LatestBlockHeight)
	}
	return res, err
}

// AwaitHeight implements rpc.Backend. It fails if f+1 replicas confirm no status for as long as a call may take.
func (g *gateway) AwaitHeight(ctx context.Context, height int64) error {
	for pause := roundMin; g.Height() < height; pause = longer(pause) {
		sleep(ctx, pause)
		limited, cancel := context.WithTimeout(ctx, rpc.Timeout)
		_, err := g.Status(limited)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *gateway) statusForms(s rpc.Status) []rpc.Status {
	full := *rpc.NewStatus("twothirds gateway", g.address, message.PublicKey{})
	full.NodeInfo.Network, full.NodeInfo.ProtocolVersion.App = s.NodeInfo.Network, s.NodeInfo.ProtocolVersion.App
	full.SyncInfo, full.Adapter = s.SyncInfo, rpc.AdapterStatus{ProposalsHeld: s.Adapter.ProposalsHeld, VotersDiffer: s.Adapter.VotersDiffer}
	recent := full // replicas retain different heights
	recent.SyncInfo.EarliestBlockHeight, recent.SyncInfo.EarliestBlockTime = 0, time.Time{}
	recent.SyncInfo.EarliestBlockHash, recent.SyncInfo.EarliestAppHash = nil, nil
	bare := recent
	bare.Adapter = rpc.AdapterStatus{ProposalsHeld: leftOut("this field"), VotersDiffer: leftOut("this field")}
	return []rpc.Status{full, recent, bare}
}
