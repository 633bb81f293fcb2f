// Package grammar checks that an ABCI application receives its calls in a legal order. It is for tests.
//
// The calls must follow the grammar in CometBFT's spec/abci/abci++_comet_expected_behavior.md, and keep these promises
// of the adapter:
//
//   - Heights are consecutive and their times increase. Only the first height has an empty last commit.
//   - An accepted proposal is finalized next, unchanged. FinalizeBlock comes without ProcessProposal only in recovery,
//     which ends with the first ProcessProposal of a start. A height that is replayed is the same as before.
//   - Query, Info and PrepareProposal come between heights, and CheckTx does not overlap with Commit.
//   - Nothing uses the state before InitChain or during state sync, or continues a height after a call has failed.
//   - There are no vote extensions.
package grammar

import (
	"context"
	"fmt"
	"strings"
	"sync"

	abci "github.com/cometbft/cometbft/abci/types"
)

// traceMax is the number of calls that an error lists.
const traceMax = 20

// Recorder is an abci.Application that checks each call and passes it on. It is safe for concurrent use if the
// application is.
type Recorder struct {
	abci.Application

	mu     sync.Mutex
	start  *start
	chain  history
	trace  []string
	counts map[string]int
	err    error
}

// Record returns a Recorder for the first start of a replica. The application need not be empty.
func Record(app abci.Application) *Recorder {
	return &Recorder{Application: app, start: newStart(), chain: history{}, counts: map[string]int{}}
}

// Restart begins the next start of the replica, which may have crashed at any point. An earlier error is kept.
func (r *Recorder) Restart() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start = newStart()
	r.note("(restart)")
}

// Err names the first call that broke a rule, and lists the calls before it. It returns nil if there was none.
func (r *Recorder) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Count returns how often a method has been called in all starts, so that a test can assert what it has exercised.
func (r *Recorder) Count(method string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts[method]
}

func (r *Recorder) note(line string) {
	if n := len(r.trace); n == 0 || r.trace[n-1] != line || strings.HasSuffix(line, ")") { // a run of CheckTx takes one line
		r.trace = append(r.trace[max(0, n+1-traceMax):], line)
	}
}

// begin checks a call, and returns the start to which it belongs.
func (r *Recorder) begin(method string, req any) *start {
	r.mu.Lock()
	defer r.mu.Unlock()
	line := method
	if req, ok := req.(interface{ GetHeight() int64 }); ok && method != "Query" {
		line = fmt.Sprintf("%s(height %d)", method, req.GetHeight())
	}
	if err := r.start.begin(method, req, r.chain); err != nil && r.err == nil {
		r.err = fmt.Errorf("%s breaks the grammar of ABCI: %w; the calls before it were [%s]", line, err, strings.Join(r.trace, ", "))
	}
	r.counts[method]++
	r.note(line)
	return r.start
}

func pass[Req, Res any](ctx context.Context, r *Recorder, method string, call func(context.Context, *Req) (*Res, error), req *Req) (res *Res, err error) {
	s := r.begin(method, req)
	defer func() { // also after a panic
		r.mu.Lock()
		defer r.mu.Unlock()
		s.end(method, res, res != nil && err == nil, r.chain)
	}()
	return call(ctx, req)
}

// Info implements abci.Application.
func (r *Recorder) Info(ctx context.Context, req *abci.RequestInfo) (*abci.ResponseInfo, error) {
	return pass(ctx, r, "Info", r.Application.Info, req)
}

// Query implements abci.Application.
func (r *Recorder) Query(ctx context.Context, req *abci.RequestQuery) (*abci.ResponseQuery, error) {
	return pass(ctx, r, "Query", r.Application.Query, req)
}

// CheckTx implements abci.Application.
func (r *Recorder) CheckTx(ctx context.Context, req *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	return pass(ctx, r, "CheckTx", r.Application.CheckTx, req)
}

// InitChain implements abci.Application.
func (r *Recorder) InitChain(ctx context.Context, req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	return pass(ctx, r, "InitChain", r.Application.InitChain, req)
}

// PrepareProposal implements abci.Application.
func (r *Recorder) PrepareProposal(ctx context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	return pass(ctx, r, "PrepareProposal", r.Application.PrepareProposal, req)
}

// ProcessProposal implements abci.Application.
func (r *Recorder) ProcessProposal(ctx context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	return pass(ctx, r, "ProcessProposal", r.Application.ProcessProposal, req)
}

// FinalizeBlock implements abci.Application.
func (r *Recorder) FinalizeBlock(ctx context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	return pass(ctx, r, "FinalizeBlock", r.Application.FinalizeBlock, req)
}

// ExtendVote implements abci.Application.
func (r *Recorder) ExtendVote(ctx context.Context, req *abci.RequestExtendVote) (*abci.ResponseExtendVote, error) {
	return pass(ctx, r, "ExtendVote", r.Application.ExtendVote, req)
}

// VerifyVoteExtension implements abci.Application.
func (r *Recorder) VerifyVoteExtension(ctx context.Context, req *abci.RequestVerifyVoteExtension) (*abci.ResponseVerifyVoteExtension, error) {
	return pass(ctx, r, "VerifyVoteExtension", r.Application.VerifyVoteExtension, req)
}

// Commit implements abci.Application.
func (r *Recorder) Commit(ctx context.Context, req *abci.RequestCommit) (*abci.ResponseCommit, error) {
	return pass(ctx, r, "Commit", r.Application.Commit, req)
}

// ListSnapshots implements abci.Application.
func (r *Recorder) ListSnapshots(ctx context.Context, req *abci.RequestListSnapshots) (*abci.ResponseListSnapshots, error) {
	return pass(ctx, r, "ListSnapshots", r.Application.ListSnapshots, req)
}

// LoadSnapshotChunk implements abci.Application.
func (r *Recorder) LoadSnapshotChunk(ctx context.Context, req *abci.RequestLoadSnapshotChunk) (*abci.ResponseLoadSnapshotChunk, error) {
	return pass(ctx, r, "LoadSnapshotChunk", r.Application.LoadSnapshotChunk, req)
}

// OfferSnapshot implements abci.Application.
func (r *Recorder) OfferSnapshot(ctx context.Context, req *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	return pass(ctx, r, "OfferSnapshot", r.Application.OfferSnapshot, req)
}

// ApplySnapshotChunk implements abci.Application.
func (r *Recorder) ApplySnapshotChunk(ctx context.Context, req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	return pass(ctx, r, "ApplySnapshotChunk", r.Application.ApplySnapshotChunk, req)
}
