package abcitest_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/adversary"
)

const bankInterval = 3

// bank is a correct application unless bug names one. Its transactions are "FROM pays TO" and "list".
type bank struct {
	abci.BaseApplication
	bug string

	Height   int64
	Balances map[string]int
	Payments int // is not in the app hash, but in results

	snapshot       []byte
	snapshotHeight uint64
	fees           int // only the bugs use this and processed
	processed      bool
}

func newBank() *bank { return &bank{} }

func bankGenesis(doc *types.GenesisDoc) {
	doc.AppState = []byte(`{"ann": 20, "bob": 5, "eve": 0}`)
}

func drawPayment(src adversary.Source) []byte {
	if src.Draw("list", 4) == 0 {
		return []byte("list")
	}
	names := []string{"ann", "bob", "eve", "nobody"}
	return fmt.Appendf(nil, "%s pays %s", names[src.Draw("from", 4)], names[src.Draw("to", 4)])
}

func (b *bank) parse(tx []byte) (from, to string, ok bool) {
	from, to, _ = strings.Cut(string(tx), " pays ")
	_, sender := b.Balances[from]
	_, recipient := b.Balances[to]
	return from, to, sender && recipient || string(tx) == "list"
}

func (b *bank) hash() []byte {
	sum := sha256.Sum256(fmt.Append(nil, b.Balances, b.fees))
	return sum[:]
}

func (b *bank) Info(context.Context, *abci.RequestInfo) (*abci.ResponseInfo, error) {
	return &abci.ResponseInfo{LastBlockHeight: b.Height, LastBlockAppHash: b.hash()}, nil
}

func (b *bank) InitChain(_ context.Context, req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	return &abci.ResponseInitChain{}, json.Unmarshal(req.AppStateBytes, &b.Balances)
}

func (b *bank) CheckTx(_ context.Context, req *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	if _, _, ok := b.parse(req.Tx); ok {
		if b.bug == "CheckTx charges" {
			b.fees++
		}
		return &abci.ResponseCheckTx{}, nil
	}
	if b.bug == "CheckTx panics" {
		panic("no such account")
	}
	return &abci.ResponseCheckTx{Code: 1}, nil
}

func (b *bank) ProcessProposal(_ context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	if b.bug == "ProcessProposal charges" {
		b.fees++
	}
	b.processed = true
	invalid := func(tx []byte) bool {
		from, to, ok := b.parse(tx)
		return !ok || b.bug == "incoherent" && from == to
	}
	if slices.ContainsFunc(req.Txs, invalid) {
		return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_REJECT}, nil
	}
	return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_ACCEPT}, nil
}

func (b *bank) FinalizeBlock(_ context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	if b.bug == "needs ProcessProposal" && !b.processed {
		b.fees++
	}
	res := new(abci.ResponseFinalizeBlock)
	for _, tx := range req.Txs {
		result := b.deliver(tx, req.Time)
		result.Log = time.Now().String() // logs may differ
		if result.Code == 0 || b.bug != "missing result" {
			res.TxResults = append(res.TxResults, result)
		}
	}
	b.Height, res.AppHash = req.Height, b.hash()
	if b.bug == "map order in the app hash" {
		sum := sha256.Sum256(fmt.Append(nil, slices.Collect(maps.Values(b.Balances))))
		res.AppHash = sum[:]
	}
	return res, nil
}

func (b *bank) deliver(tx []byte, now time.Time) *abci.ExecTxResult {
	from, to, _ := b.parse(tx)
	switch {
	case from == "list" && b.bug == "map order in results":
		return &abci.ExecTxResult{Data: fmt.Append(nil, slices.Collect(maps.Keys(b.Balances)))}
	case from == "list":
		if b.bug == "clock" {
			now = time.Now()
		}
		return &abci.ExecTxResult{Data: fmt.Append(nil, b.Payments, " until ", now.UTC().Format(time.DateTime))}
	case b.Balances[from] == 0:
		return &abci.ExecTxResult{Code: 2}
	}
	b.Balances[from]--
	b.Balances[to]++
	b.Payments++
	return &abci.ExecTxResult{}
}

func (b *bank) Commit(context.Context, *abci.RequestCommit) (_ *abci.ResponseCommit, err error) {
	if b.Height%bankInterval == 0 {
		saved := *b
		switch b.bug {
		case "snapshot loses a counter":
			saved.Payments = 0
		case "snapshot loses the balances":
			saved.Balances = nil
		}
		b.snapshotHeight = uint64(b.Height)
		b.snapshot, err = json.Marshal(saved)
	}
	return &abci.ResponseCommit{}, err
}

func (b *bank) ListSnapshots(context.Context, *abci.RequestListSnapshots) (*abci.ResponseListSnapshots, error) {
	if b.snapshot == nil {
		return &abci.ResponseListSnapshots{}, nil
	}
	return &abci.ResponseListSnapshots{Snapshots: []*abci.Snapshot{{Height: b.snapshotHeight, Format: 1, Chunks: 1}}}, nil
}

func (b *bank) LoadSnapshotChunk(context.Context, *abci.RequestLoadSnapshotChunk) (*abci.ResponseLoadSnapshotChunk, error) {
	return &abci.ResponseLoadSnapshotChunk{Chunk: b.snapshot}, nil
}

func (b *bank) OfferSnapshot(context.Context, *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	return &abci.ResponseOfferSnapshot{Result: abci.ResponseOfferSnapshot_ACCEPT}, nil
}

func (b *bank) ApplySnapshotChunk(_ context.Context, req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	return &abci.ResponseApplySnapshotChunk{Result: abci.ResponseApplySnapshotChunk_ACCEPT}, json.Unmarshal(req.Chunk, b)
}
