package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/libs/pubsub/query"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	rpctypes "github.com/cometbft/cometbft/rpc/jsonrpc/types"
	"github.com/cometbft/cometbft/types"
	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc/rpctest"
)

// growing is a chain whose heights have two transactions each, with the events app.index=0 and 1.
type growing struct {
	echo
	piped

	t             *testing.T
	tx            types.Tx
	height, reads atomic.Int64
	unrecovered   atomic.Int64 // old heights that appear once a call waits for the recovery
	failure       atomic.Pointer[error]
}

const firstHeight = 5

var someEvents = []abci.Event{{Type: "app", Attributes: []abci.EventAttribute{{Key: "a", Value: "<1>"}, {Key: "a"}, {Value: "no key"}}}, {}}

func withChain(t *testing.T, connections int, test func(*testing.T, *growing)) {
	synctest.Test(t, func(t *testing.T) {
		g, l := &growing{echo: newEcho(), t: t, tx: types.Tx("tx")}, rpctest.Listen()
		g.height.Store(10)
		g.piped = piped{Serve(l, g, connections, slog.New(slog.DiscardHandler)), l}
		defer g.Server.Close()
		test(t, g)
	})
}

func (g *growing) Status(context.Context) (*Status, error) {
	return &Status{SyncInfo: ctypes.SyncInfo{EarliestBlockHeight: firstHeight, LatestBlockHeight: g.height.Load(), CatchingUp: true}}, nil
}

func (g *growing) Info(context.Context) (*ctypes.ResultABCIInfo, error) {
	g.height.Add(g.unrecovered.Swap(0))
	return &ctypes.ResultABCIInfo{}, nil
}

func (g *growing) AwaitHeight(ctx context.Context, height int64) error {
	for g.height.Load() < height && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	return ctx.Err()
}

func (g *growing) Read(_ context.Context, c Read) (any, error) {
	if err := g.failure.Load(); err != nil {
		return nil, *err
	}
	if c.Method == "block" {
		g.reads.Add(1)
		return &ctypes.ResultBlock{Block: &types.Block{Header: types.Header{Height: c.Height}, Data: types.Data{Txs: types.Txs{g.tx, g.tx}}, LastCommit: new(types.Commit)}}, nil
	}
	res := &ctypes.ResultBlockResults{FinalizeBlockEvents: someEvents}
	for _, index := range []string{"0", "1"} {
		res.TxsResults = append(res.TxsResults, &abci.ExecTxResult{Events: []abci.Event{{Type: "app", Attributes: []abci.EventAttribute{{Key: "index", Value: index}}}}})
	}
	return res, nil
}

// peer is the client's end of a socket.
type peer struct {
	*websocket.Conn

	t *testing.T
}

func (g *growing) dial(header http.Header) (peer, int) {
	ws, res, _ := g.DialSocket(header)
	return peer{ws, g.t}, res.StatusCode
}

func (g *growing) subscriber(queries ...string) peer {
	p, status := g.dial(nil)
	require.Equal(g.t, http.StatusSwitchingProtocols, status)
	for _, q := range queries {
		require.Contains(g.t, p.call("subscribe", q), `"result":{}`)
	}
	return p
}

func (p peer) call(method, param string) string { return p.ask(callOf(method, `["`+param+`"]`)) }

func (p peer) ask(message string) string {
	go func() { _ = p.WriteMessage(websocket.TextMessage, []byte(message)) }()
	synctest.Wait() // the server has the call before the client reads, and so before it answers a pending ping
	defer synctest.Wait()
	return p.next()
}

// next returns the next message, or the error.
func (p peer) next() string {
	_ = p.SetReadDeadline(time.Now().Add(time.Minute))
	_, text, err := p.ReadMessage()
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (p peer) expect(heights ...int64) {
	p.t.Helper()
	for _, height := range heights {
		require.Contains(p.t, p.next(), fmt.Sprintf(`"height":"%d"`, height))
	}
}

const headers = "tm.event='NewBlockHeader'"

func TestSocketCalls(t *testing.T) {
	withChain(t, 0, func(t *testing.T, g *growing) {
		p := g.subscriber(headers)
		for _, c := range [][2]string{
			{callOf("broadcast_tx_sync", `["`+strings.Repeat("YWFh", 1<<20/3+1)+`"]`), "got aaa"},
			{callOf("broadcast_tx_sync", `["MWg="]`), "timed out after 10s"},
			{strings.Repeat(" ", 2*BodyBytesMax), "larger than"},
			{"", "send a JSON-RPC request"},
			{"{", "not valid JSON"},
			{batchOf(2, callOf("status", "{}")), "a message has one call"},
			{callOf("subscribe", `["tm.event = 'NewBlockHeader'"]`), "already subscribed"},
			{callOf("subscribe", `["tm.event='Vote'"]`), "tm.event must be one of NewBlock,"},
			{callOf("subscribe", `["a="]`), "query language"},
			{callOf("subscribe", `{}`), "query must be given"},
			{`{"method":"subscribe","params":["a=1"],"id":` + strings.Repeat("1", idBytesMax+1) + "}", "an id of at most"},
			{callOf("unsubscribe", `["a=1"]`), "subscription not found"},
			{callOf("unsubscribe_all", `{}`), `"result":{}`},
			{callOf("unsubscribe_all", `{}`), "subscription not found"},
		} {
			require.Contains(t, p.ask(c[0]), c[1])
		}
		for i := range subscriptionsMax {
			require.Contains(t, p.call("subscribe", fmt.Sprint("a=", i)), "result")
		}
		require.Contains(t, p.call("subscribe", headers), "max_subscriptions_per_client")
		_, status := g.dial(http.Header{"Origin": {"http://other"}})
		require.Equal(t, http.StatusForbidden, status)
	})
}

// The messages are those that CometBFT's own event bus and encoder make of the same height.
func TestEventsAsInCometBFT(t *testing.T) {
	withChain(t, 0, func(t *testing.T, g *growing) {
		const all = "tm.event EXISTS"
		p, bus := g.subscriber(all), types.NewEventBus()
		require.NoError(t, bus.Start())
		defer func() { require.NoError(t, bus.Stop()) }()
		want, err := bus.Subscribe(t.Context(), "test", query.MustCompile(all), 5)
		require.NoError(t, err)
		block, _ := readAs[ctypes.ResultBlock](t.Context(), g, "block", nil, g.height.Add(1))
		results, _ := readAs[ctypes.ResultBlockResults](t.Context(), g, "block_results", nil, 11)
		listEmpty(block.Block)
		require.NoError(t, errors.Join(
			bus.PublishEventNewBlock(types.EventDataNewBlock{Block: block.Block, ResultFinalizeBlock: abci.ResponseFinalizeBlock{Events: someEvents, TxResults: results.TxsResults}}),
			bus.PublishEventNewBlockHeader(types.EventDataNewBlockHeader{Header: block.Block.Header}),
			bus.PublishEventNewBlockEvents(types.EventDataNewBlockEvents{Height: 11, Events: someEvents, NumTxs: 2}),
			bus.PublishEventTx(types.EventDataTx{TxResult: abci.TxResult{Height: 11, Tx: g.tx, Result: *results.TxsResults[0]}}),
			bus.PublishEventTx(types.EventDataTx{TxResult: abci.TxResult{Height: 11, Index: 1, Tx: g.tx, Result: *results.TxsResults[1]}}),
		))
		for range 5 {
			m := <-want.Out()
			text, err := json.Marshal(rpctypes.NewRPCSuccessResponse(rpctypes.JSONRPCIntID(1), &ctypes.ResultEvent{Query: all, Data: m.Data(), Events: m.Events()}))
			require.NoError(t, err)
			require.JSONEq(t, string(text), p.next())
		}
	})
}

func TestSubscriptionsHaveNoGaps(t *testing.T) {
	withChain(t, 0, func(t *testing.T, g *growing) {
		g.height.Store(0)
		blocks, txs := g.subscriber(headers), g.subscriber("app.index=1 AND tx.height>5")
		g.height.Store(7)
		blocks.expect(firstHeight, 6, 7)
		txs.expect(6, 7)
		require.EqualValues(t, 3, g.reads.Load(), "subscribers share the heights")
		require.Contains(t, txs.call("unsubscribe", "app.index=1 AND tx.height>5"), `"result":{}`)

		time.Sleep(2 * IdleTimeout)
		g.failure.Store(new(error(Errorf(CodeUnavailable, "restarting"))))
		g.height.Store(9)
		time.Sleep(feedPatience - time.Second)
		late := g.subscriber(headers)
		g.failure.Store(nil)
		g.height.Store(10)
		blocks.expect(8, 9, 10)
		late.expect(10)

		g.failure.Store(new(errors.New("compacted")))
		g.height.Store(11)
		require.Contains(t, blocks.next(), "subscription was canceled (reason: compacted)")
		require.Contains(t, blocks.next(), "going away")

		g.failure.Store(nil)
		require.Contains(t, txs.call("subscribe", headers), `"result":{}`)
		txs.expect(g.height.Add(1))
		go g.Server.Close()
		require.Contains(t, txs.next(), "reason: the server is stopping")
	})
}

func TestOutageEndsSubscriptions(t *testing.T) {
	withChain(t, 0, func(t *testing.T, g *growing) {
		blocks := g.subscriber(headers)
		g.failure.Store(new(error(Errorf(CodeUnavailable, "cut off"))))
		g.height.Add(1)
		time.Sleep(feedPatience + time.Second/2)
		g.failure.Store(nil)
		require.Regexp(t, "subscription was canceled.*cut off", blocks.next())
	})
}

func TestSubscriptionBeginsAfterRecovery(t *testing.T) {
	withChain(t, 0, func(_ *testing.T, g *growing) {
		g.unrecovered.Store(g.height.Swap(0))
		p := g.subscriber(headers)
		g.height.Store(11)
		p.expect(11)
	})
}

// A subscriber that does not read delays nobody, and loses its connection before it could miss an event.
func TestSlowSubscriber(t *testing.T) {
	for txBytes, heights := range map[int]int{1: backlogHeightsMax + 2, backlogBytesMax / 64: 9} {
		withChain(t, 0, func(t *testing.T, g *growing) {
			g.tx = make(types.Tx, txBytes)
			fast, slow, stuck := g.subscriber(headers), g.subscriber(headers), g.subscriber(headers)
			for range heights {
				fast.expect(g.height.Add(1))
				synctest.Wait()
			}
			slow.expect(11)
			require.Contains(t, slow.next(), "reason: slow client")
			time.Sleep(2 * patience)
			require.Contains(t, stuck.next(), "EOF")
			fast.expect(g.height.Add(1))
		})
	}
}

func TestSocketsLeaveConnectionsForRequests(t *testing.T) {
	withChain(t, 4, func(t *testing.T, g *growing) {
		first, idle := g.subscriber(headers), g.subscriber()
		time.Sleep(2 * patience)
		second := g.subscriber(headers)
		require.Contains(t, idle.next(), "EOF")
		time.Sleep(2 * patience)
		_, status := g.dial(nil)
		require.Equal(t, http.StatusServiceUnavailable, status)
		require.Contains(t, g.send("/abci_query", ""), "result")
		require.NoError(t, second.Close())
		synctest.Wait()
		g.subscriber(headers)
		first.expect(g.height.Add(1))
	})
}
