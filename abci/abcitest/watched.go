package abcitest

import (
	"bytes"
	"context"
	"slices"

	abci "github.com/cometbft/cometbft/abci/types"
)

// watched passes calls to the application, and notes what reports need.
//
// It also serves the snapshot that the application has restored. ABCI does not require an application to list that one,
// and a real replica just waits for its next snapshot, but the adversary asks for one at any time.
type watched struct {
	abci.Application

	last     string // the method that was called last
	height   int64  // of the last call that names one
	prepared abci.RequestPrepareProposal
	restored *abci.Snapshot
	chunks   [][]byte // of restored
}

func (w *watched) Info(ctx context.Context, req *abci.RequestInfo) (*abci.ResponseInfo, error) {
	w.last = "Info"
	res, err := w.Application.Info(ctx, req)
	w.height = max(w.height, res.GetLastBlockHeight())
	return res, err
}

func (w *watched) InitChain(ctx context.Context, req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	w.last = "InitChain"
	return w.Application.InitChain(ctx, req)
}

func (w *watched) CheckTx(ctx context.Context, req *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	w.last, w.height = "CheckTx", 0
	return w.Application.CheckTx(ctx, req)
}

func (w *watched) PrepareProposal(ctx context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	w.last, w.height, w.prepared = "PrepareProposal", req.Height, *req
	return w.Application.PrepareProposal(ctx, req)
}

func (w *watched) ProcessProposal(ctx context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	w.last, w.height = "ProcessProposal", req.Height
	return w.Application.ProcessProposal(ctx, req)
}

func (w *watched) FinalizeBlock(ctx context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	w.last, w.height = "FinalizeBlock", req.Height
	return w.Application.FinalizeBlock(ctx, req)
}

func (w *watched) Commit(ctx context.Context, req *abci.RequestCommit) (*abci.ResponseCommit, error) {
	w.last = "Commit"
	return w.Application.Commit(ctx, req)
}

func (w *watched) OfferSnapshot(ctx context.Context, req *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	w.last, w.height, w.restored = "OfferSnapshot", int64(req.Snapshot.Height), new(*req.Snapshot)
	return w.Application.OfferSnapshot(ctx, req)
}

func (w *watched) ApplySnapshotChunk(ctx context.Context, req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	w.last, w.chunks = "ApplySnapshotChunk", append(w.chunks, bytes.Clone(req.Chunk))
	return w.Application.ApplySnapshotChunk(ctx, req)
}

func (w *watched) ListSnapshots(ctx context.Context, req *abci.RequestListSnapshots) (*abci.ResponseListSnapshots, error) {
	w.last = "ListSnapshots"
	res, err := w.Application.ListSnapshots(ctx, req)
	if res == nil || w.restored == nil {
		return res, err
	}
	later := slices.DeleteFunc(slices.Clone(res.Snapshots), func(s *abci.Snapshot) bool { return s.GetHeight() <= w.restored.Height })
	return &abci.ResponseListSnapshots{Snapshots: append(later, w.restored)}, err
}

func (w *watched) LoadSnapshotChunk(ctx context.Context, req *abci.RequestLoadSnapshotChunk) (*abci.ResponseLoadSnapshotChunk, error) {
	if w.restored != nil && req.Height == w.restored.Height {
		return &abci.ResponseLoadSnapshotChunk{Chunk: w.chunks[req.Chunk]}, nil
	}
	w.last = "LoadSnapshotChunk"
	return w.Application.LoadSnapshotChunk(ctx, req)
}
