package gateway

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"testing"
	"time"

	abcitypes "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/crypto/ed25519"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	rpchttp "github.com/cometbft/cometbft/rpc/client/http"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	rpctypes "github.com/cometbft/cometbft/rpc/jsonrpc/types"
	"github.com/cometbft/cometbft/types"
	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// scripted adds two transactions to each that it proposes, and never proposes "wait". Some have effects.
type scripted struct{ abcitypes.BaseApplication }

func (scripted) Info(context.Context, *abcitypes.RequestInfo) (*abcitypes.ResponseInfo, error) {
	return &abcitypes.ResponseInfo{AppVersion: 7}, nil
}

func (scripted) CheckTx(_ context.Context, req *abcitypes.RequestCheckTx) (*abcitypes.ResponseCheckTx, error) {
	return &abcitypes.ResponseCheckTx{Data: req.Tx}, nil
}

func (scripted) PrepareProposal(_ context.Context, req *abcitypes.RequestPrepareProposal) (*abcitypes.ResponsePrepareProposal, error) {
	if len(req.Txs) == 0 || string(req.Txs[0]) == "wait" {
		return &abcitypes.ResponsePrepareProposal{}, nil
	}
	tx := req.Txs[0]
	return &abcitypes.ResponsePrepareProposal{Txs: [][]byte{tx, fmt.Appendf(nil, "%s1", tx), fmt.Appendf(nil, "%s2", tx)}}, nil
}

func (scripted) FinalizeBlock(_ context.Context, req *abcitypes.RequestFinalizeBlock) (*abcitypes.ResponseFinalizeBlock, error) {
	res, guest := &abcitypes.ResponseFinalizeBlock{Events: []abcitypes.Event{{Type: "end"}}}, ed25519.GenPrivKeyFromSecret(nil).PubKey().Bytes()
	for _, tx := range req.Txs {
		events := []abcitypes.Event{{Type: "app", Attributes: []abcitypes.EventAttribute{{Key: "tx", Value: string(tx), Index: true}}}}
		res.TxResults = append(res.TxResults, &abcitypes.ExecTxResult{Data: tx, Events: events})
		switch string(tx) {
		case "join":
			res.ValidatorUpdates, res.ConsensusParamUpdates = abcitypes.ValidatorUpdates{abcitypes.Ed25519ValidatorUpdate(guest, 1)}, new(types.DefaultConsensusParams().ToProto())
			res.ConsensusParamUpdates.Block.MaxGas = 100
		case "leave":
			res.ValidatorUpdates = abcitypes.ValidatorUpdates{abcitypes.Ed25519ValidatorUpdate(guest, 0)}
			res.ConsensusParamUpdates = &cmtproto.ConsensusParams{Block: &cmtproto.BlockParams{MaxBytes: 2 << 20, MaxGas: 200}}
		}
	}
	return res, nil
}

// history is a server of a scripted chain, and the height of each transaction.
type history struct {
	*rpchttp.HTTP

	at map[string]int64
}

// CometBFT's client gets the same answers from a replica and through the gateway.
func TestReadRoutes(t *testing.T) {
	t.Parallel()
	net, addresses := newNet(t, []uint64{10, 1, 1, 1}, 2)
	log, nodes := slog.New(slog.NewTextHandler(t.Output(), nil)), make(chan *abci.Node, 1)
	replica := abci.Config{Application: scripted{}, GenesisFile: net.Genesis(), RPC: addresses[0], EmptyInterval: -1}
	replica.Engine.Logger = log
	background(t, func(ctx context.Context) error {
		return abci.Run(ctx, net.Node(0), replica, func(n *abci.Node) { nodes <- n })
	})
	cfg := Config{Listen: addresses[1], Genesis: net.EngineGenesis(), Replicas: map[message.ReplicaID]string{0: replica.RPC}, Logger: log}
	background(t, func(ctx context.Context) error { return Run(ctx, cfg) })
	at := make(map[string]int64)
	var servers []history
	for _, address := range addresses {
		client, err := rpchttp.New("http://"+address, "/websocket")
		require.NoError(t, err)
		eventually(t, func(c *assert.CollectT) { _, err := client.Block(t.Context(), nil); assert.NoError(c, err) })
		servers = append(servers, history{client, at})
	}
	node := <-nodes
	checks := []func(){subscribe(t, addresses[0], "a1", "join1", "leave1"), subscribe(t, addresses[1], "a1", "join1", "leave1")}
	for _, tx := range []string{"a", "join", "leave", "b", "c", "d"} {
		res, err := node.Submit(t.Context(), []byte(tx))
		require.NoError(t, err)
		at[tx] = res.Height
	}
	for i, h := range servers {
		checks[i]()
		h.checkSearch(t)
		h.checkBlocks(t)
		h.checkValidators(t)
		h.checkSettings(t)
	}
	_, err := servers[0].BroadcastTxSync(t.Context(), types.Tx("wait"))
	require.NoError(t, err)
	for _, h := range servers {
		h.checkMempool(t)
	}
}

// subscribe subscribes to the second transaction of each height, and returns a function that checks the first events.
func subscribe(t *testing.T, address string, want ...string) func() {
	ws, _, err := new(websocket.Dialer).Dial("ws://"+address+"/websocket", nil)
	require.NoError(t, err)
	t.Cleanup(func() { ws.Close() })
	next := func() (event ctypes.ResultEvent) {
		var res rpctypes.RPCResponse
		require.NoError(t, ws.SetReadDeadline(time.Now().Add(2*time.Minute)))
		require.NoError(t, ws.ReadJSON(&res))
		require.Nil(t, res.Error)
		require.NoError(t, cmtjson.Unmarshal(res.Result, &event))
		return event
	}
	require.NoError(t, ws.WriteMessage(websocket.TextMessage, encode("subscribe", args{"query": "tm.event='Tx' AND app.tx CONTAINS '1'"})))
	next()
	return func() {
		for _, tx := range want {
			require.Equal(t, tx, string(next().Data.(types.EventDataTx).Result.Data))
		}
	}
}

func (h history) checkSearch(t *testing.T) {
	hash := fmt.Sprintf("tx.hash='%X'", types.Tx("a2").Hash())
	for _, c := range []struct {
		query, order string
		page         int
		want         string
	}{
		{hash, "", 1, "1: a2"},
		{hash + " AND tx.height=1", "", 1, "0:"},
		{fmt.Sprintf("tx.hash='%x'", types.Tx("none").Hash()), "", 1, "0:"},
		{fmt.Sprint("tx.height=", h.at["b"]), "", 1, "3: b b1"},
		{fmt.Sprintf("tx.height='%d'", h.at["b"]), "asc", 2, "3: b2"},
		{fmt.Sprint("tx.height>", h.at["b"]), "desc", 2, "6: d c2"},
		{fmt.Sprintf("tx.height>=%d AND tx.height<%d", h.at["b"], h.at["d"]), "", 2, "6: b2 c"},
		{fmt.Sprint("tx.height<=", h.at["a"]), "desc", 1, "3: a2 a1"},
		{"app.tx='b1'", "", 1, "1: b1"},
		{"app.tx='none'", "", 1, "0:"},
		{"app.tx CONTAINS '1'", "desc", 2, "6: b1 leave1"},
		{fmt.Sprint("app.tx EXISTS AND tx.height=", h.at["c"]), "", 1, "3: c c1"},
		{"app.tx='b1' AND tx.height>9223372036854775807", "", 1, "0:"},
		{"tx.height>9223372036854775807", "", 1, "0:"},
	} {
		res, err := h.TxSearch(t.Context(), c.query, true, &c.page, new(2), c.order)
		require.NoError(t, err, c.query)
		got := fmt.Sprint(res.TotalCount, ":")
		for _, tx := range res.Txs {
			got += " " + string(tx.TxResult.Data)
			b, err := h.Block(t.Context(), &tx.Height)
			require.NoError(t, err)
			require.Equal(t, b.Block.Txs.Proof(int(tx.Index)), tx.Proof)
			require.NoError(t, tx.Proof.Validate(b.Block.DataHash))
		}
		require.Equal(t, c.want, got, c.query)
	}
	_, err := h.TxSearch(t.Context(), "tx.height>0", false, new(10), new(2), "")
	require.ErrorContains(t, err, "page should be within [1, 9] range")
}

func (h history) checkBlocks(t *testing.T) {
	results, err := h.BlockResults(t.Context(), new(h.at["join"]))
	require.NoError(t, err)
	require.Equal(t, "join2", string(results.TxsResults[2].Data))
	require.Equal(t, "end", results.FinalizeBlockEvents[0].Type)
	require.Len(t, results.ValidatorUpdates, 1)
	_, err = h.BlockResults(t.Context(), new(int64(1000)))
	require.ErrorContains(t, err, "must be less than or equal to the current blockchain height")

	chain, err := h.BlockchainInfo(t.Context(), 2, 0)
	require.NoError(t, err)
	require.Len(t, chain.BlockMetas, int(chain.LastHeight-1))
	b, err := h.Block(t.Context(), &chain.LastHeight)
	require.NoError(t, err)
	require.Equal(t, &types.BlockMeta{BlockID: b.BlockID, BlockSize: b.Block.Size(), Header: b.Block.Header, NumTxs: len(b.Block.Txs)}, chain.BlockMetas[0])
}

// Each set has the hash that the header of its height names. The sets with the guest are refused.
func (h history) checkValidators(t *testing.T) {
	for height := int64(1); height <= h.at["d"]; height++ {
		res, err := h.Validators(t.Context(), &height, nil, nil)
		if h.at["join"]+2 <= height && height < h.at["leave"]+2 {
			require.ErrorContains(t, err, "has left")
			continue
		}
		require.NoError(t, err)
		header, err := h.Header(t.Context(), &height)
		require.NoError(t, err)
		require.EqualValues(t, header.Header.ValidatorsHash, (&types.ValidatorSet{Validators: res.Validators}).Hash())
	}
	res, err := h.Validators(t.Context(), nil, new(2), new(3))
	require.NoError(t, err)
	require.Equal(t, []int{1, 1, 4}, []int{len(res.Validators), res.Count, res.Total})
	require.Greater(t, res.BlockHeight, h.at["d"])
}

func (h history) checkSettings(t *testing.T) {
	for height, gas := range map[*int64]int64{nil: 200, new(h.at["leave"] + 1): 200, new(h.at["join"] + 1): 100} {
		res, err := h.ConsensusParams(t.Context(), height)
		require.NoError(t, err)
		require.Equal(t, gas, res.ConsensusParams.Block.MaxGas)
	}
	_, err := h.ConsensusParams(t.Context(), new(h.at["a"]))
	require.ErrorContains(t, err, "are not available")
	status, err := h.Status(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 7, status.NodeInfo.ProtocolVersion.App)

	whole, err := h.Genesis(t.Context())
	require.NoError(t, err)
	require.Len(t, whole.Genesis.Validators, 4)
	text, err := cmtjson.Marshal(whole.Genesis)
	require.NoError(t, err)
	chunk, err := h.GenesisChunked(t.Context(), 0)
	require.NoError(t, err)
	require.Equal(t, &ctypes.ResultGenesisChunk{TotalChunks: 1, Data: base64.StdEncoding.EncodeToString(text)}, chunk)
	_, err = h.GenesisChunked(t.Context(), 1)
	require.ErrorContains(t, err, "chunk must be from 0 to 0")
}

func (h history) checkMempool(t *testing.T) {
	check, err := h.CheckTx(t.Context(), types.Tx("only checked"))
	require.NoError(t, err)
	require.Equal(t, "only checked", string(check.Data))
	list, err := h.UnconfirmedTxs(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, &ctypes.ResultUnconfirmedTxs{Count: 1, Total: 1, TotalBytes: 4, Txs: []types.Tx{types.Tx("wait")}}, list)
	count, err := h.NumUnconfirmedTxs(t.Context())
	require.NoError(t, err)
	require.Equal(t, &ctypes.ResultUnconfirmedTxs{Count: 1, Total: 1, TotalBytes: 4}, count)
}
