package appconn

import (
	"context"

	abci "github.com/cometbft/cometbft/abci/types"
)

// These methods make a socket an abci.Application. Each uses the connection that ABCI assigns to it.

func (s *socket) Info(_ context.Context, req *abci.RequestInfo) (*abci.ResponseInfo, error) {
	return ask(s.query, abci.ToRequestInfo(req), (*abci.Response).GetInfo)
}

func (s *socket) Query(_ context.Context, req *abci.RequestQuery) (*abci.ResponseQuery, error) {
	return ask(s.query, abci.ToRequestQuery(req), (*abci.Response).GetQuery)
}

func (s *socket) InitChain(_ context.Context, req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	return ask(s.consensus, abci.ToRequestInitChain(req), (*abci.Response).GetInitChain)
}

func (s *socket) PrepareProposal(_ context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	return ask(s.consensus, abci.ToRequestPrepareProposal(req), (*abci.Response).GetPrepareProposal)
}

func (s *socket) ProcessProposal(_ context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	return ask(s.consensus, abci.ToRequestProcessProposal(req), (*abci.Response).GetProcessProposal)
}

func (s *socket) FinalizeBlock(_ context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	return ask(s.consensus, abci.ToRequestFinalizeBlock(req), (*abci.Response).GetFinalizeBlock)
}

func (s *socket) Commit(_ context.Context, _ *abci.RequestCommit) (*abci.ResponseCommit, error) {
	return ask(s.consensus, abci.ToRequestCommit(), (*abci.Response).GetCommit)
}

func (s *socket) ListSnapshots(_ context.Context, req *abci.RequestListSnapshots) (*abci.ResponseListSnapshots, error) {
	return ask(s.snapshot, abci.ToRequestListSnapshots(req), (*abci.Response).GetListSnapshots)
}

func (s *socket) LoadSnapshotChunk(_ context.Context, req *abci.RequestLoadSnapshotChunk) (*abci.ResponseLoadSnapshotChunk, error) {
	return ask(s.snapshot, abci.ToRequestLoadSnapshotChunk(req), (*abci.Response).GetLoadSnapshotChunk)
}

func (s *socket) OfferSnapshot(_ context.Context, req *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	return ask(s.snapshot, abci.ToRequestOfferSnapshot(req), (*abci.Response).GetOfferSnapshot)
}

func (s *socket) ApplySnapshotChunk(_ context.Context, req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	return ask(s.snapshot, abci.ToRequestApplySnapshotChunk(req), (*abci.Response).GetApplySnapshotChunk)
}
