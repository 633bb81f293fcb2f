package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
)

// eventKinds are the values of tm.event, in the order in which a height publishes them.
var eventKinds = []string{types.EventNewBlock, types.EventNewBlockHeader, types.EventNewBlockEvents, types.EventTx}

// event is shared by all subscribers. Its parts are computed when the first one needs them.
type event struct {
	kind       string
	attributes func() map[string][]string
	text       func() ([]byte, error) // the object of a ctypes.ResultEvent without the query
}

func newEvent(kind string, data types.TMEventData, emitted []abci.Event) event {
	attributes := sync.OnceValue(func() map[string][]string {
		all := make(map[string][]string)
		add := func(key, value string) { all[key] = append(all[key], value) }
		for _, e := range emitted {
			for _, a := range e.Attributes {
				if e.Type != "" && a.Key != "" {
					add(e.Type+"."+a.Key, a.Value)
				}
			}
		}
		add(types.EventTypeKey, kind)
		if tx, ok := data.(types.EventDataTx); ok {
			add(types.TxHashKey, fmt.Sprintf("%X", types.Tx(tx.Tx).Hash()))
			add(types.TxHeightKey, strconv.FormatInt(tx.Height, 10))
		}
		return all
	})
	return event{kind, attributes, sync.OnceValues(func() ([]byte, error) {
		return cmtjson.Marshal(struct {
			Data   types.TMEventData   `json:"data"`
			Events map[string][]string `json:"events"`
		}{data, attributes()})
	})}
}

// publication has the events of one height.
type publication struct {
	height int64
	events []event
	bytes  int64 // about its memory, if all events are encoded
}

// readEvents makes the events of a height from two routes, so that a gateway confirms them like any other answer.
func readEvents(ctx context.Context, b Backend, height int64) (*publication, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, errTimeout)
	defer cancel()
	block, err := readAs[ctypes.ResultBlock](ctx, b, "block", answerBlock, height)
	if err != nil {
		return nil, err
	}
	r, err := readAs[ctypes.ResultBlockResults](ctx, b, "block_results", answerResults, height)
	if err != nil {
		return nil, err
	}
	if block.Block == nil || block.Block.LastCommit == nil || len(block.Block.Txs) != len(r.TxsResults) {
		return nil, fmt.Errorf("the results of height %d do not belong to its block", height)
	}
	listEmpty(block.Block)
	res, txs := abci.ResponseFinalizeBlock{
		Events: r.FinalizeBlockEvents, TxResults: r.TxsResults, ValidatorUpdates: r.ValidatorUpdates, ConsensusParamUpdates: r.ConsensusParamUpdates, AppHash: r.AppHash,
	}, block.Block.Txs
	events := []event{
		newEvent(types.EventNewBlock, types.EventDataNewBlock{Block: block.Block, BlockID: block.BlockID, ResultFinalizeBlock: res}, res.Events),
		newEvent(types.EventNewBlockHeader, types.EventDataNewBlockHeader{Header: block.Block.Header}, nil),
		newEvent(types.EventNewBlockEvents, types.EventDataNewBlockEvents{Height: height, Events: res.Events, NumTxs: int64(len(txs))}, res.Events),
	}
	for i, result := range r.TxsResults {
		data := types.EventDataTx{TxResult: abci.TxResult{Height: height, Index: uint32(i), Tx: txs[i], Result: *result}}
		events = append(events, newEvent(types.EventTx, data, result.Events))
	}
	return &publication{height, events, 4*int64(block.Block.Size()+res.Size()) + 2048*int64(len(events))}, nil
}

func readAs[T any](ctx context.Context, b Backend, method string, a answer, height int64) (*T, error) {
	res, err := b.Read(ctx, Read{Method: method, Scope: Committed, Height: height, answer: a, typed: true})
	if err != nil {
		return nil, err
	}
	if text, encoded := res.(json.RawMessage); encoded {
		decoded := new(T)
		return decoded, cmtjson.Unmarshal(text, decoded)
	}
	return res.(*T), nil
}
