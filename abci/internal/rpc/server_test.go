package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtbytes "github.com/cometbft/cometbft/libs/bytes"
	cmtlog "github.com/cometbft/cometbft/libs/log"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	cmtserver "github.com/cometbft/cometbft/rpc/jsonrpc/server"
	rpctypes "github.com/cometbft/cometbft/rpc/jsonrpc/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc/rpctest"
)

// echo is a replica without a node, but at height 7, and with two routes that show their arguments. A transaction that
// is a duration takes that long.
type echo struct{ *Replica }

func newEcho() echo { return echo{NewReplica("", func() *node.Node { return nil })} }

func (echo) Height() int64 { return 7 }

func (echo) Query(_ context.Context, q *abci.RequestQuery) (*ctypes.ResultABCIQuery, error) {
	return &ctypes.ResultABCIQuery{Response: abci.ResponseQuery{Log: fmt.Sprintf("%s|%s|%d|%t", q.Path, q.Data, q.Height, q.Prove)}}, nil
}

func (echo) BroadcastSync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	d, _ := time.ParseDuration(string(tx))
	select {
	case <-time.After(d):
		return &ctypes.ResultBroadcastTx{Log: "got " + string(tx)}, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// direct serves a request that has no connection.
var direct = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	ctx := context.WithValue(r.Context(), connKey{}, &conn{shared: newListener(nil, 1)})
	(&handler{backend: newEcho(), listen: new(net.UnixAddr)}).ServeHTTP(w, r.WithContext(ctx))
})

func callOf(method, params string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, params)
}

func batchOf(n int, call string) string { return "[" + strings.Repeat(call+",", n-1) + call + "]" }

var requests = []struct {
	target, body string
	status       int
	want         string
}{
	{"POST /", callOf("abci_query", `{"path":"/p","data":"6162","height":"3","prove":true}`), 200, "/p|ab|3|true"},
	{"POST /", callOf("abci_query", `["/p","6162",3,false]`), 200, "/p|ab|3|false"},
	{"POST /", callOf("abci_query", `["/p"]`), 200, "/p||0|false"},
	{"POST /", callOf("abci_query", `{"path":null,"height":null,"other":1}`), 200, "||0|false"},
	{"POST /", callOf("abci_query", `null`), 200, "||0|false"},
	{`GET /abci_query?path="/p"&data=0x6162&height=3&prove=true`, "", 200, "/p|ab|3|true"},
	{`POST /abci_query`, `data="ab"&height="3"`, 200, "|ab|3|false"},
	{`GET /broadcast_tx_sync?tx="a=b"`, "", 200, "got a=b"},
	{"POST /", callOf("broadcast_tx_sync", `["YT1i"]`), 200, "got a=b"},
	{"POST /", `{"id":"x","method":"abci_query"}`, 200, `{"jsonrpc":"2.0","id":"x","result"`},
	{"POST /", `{"method":"abci_query"}`, 204, ""},
	{"POST /", batchOf(2, `{"method":"abci_query"}`), 204, ""},
	{"POST /", `[{"method":"abci_query"},{"id":2,"method":"abci_query"},{"method":"abci_query"}]`, 200, `[{"jsonrpc":"2.0","id":2,`},
	{"POST /", batchOf(1, callOf("abci_query", "{}")), 200, `[{"jsonrpc"`},
	{"POST /", batchOf(batchMax, callOf("abci_query", "{}")), 200, "}}\n,{"},
	{"POST /", "[" + callOf("commit", "[1]") + "," + callOf("abci_query", "[]") + "]", 200, "||0|false"},
	{"GET /abci_query?min_height=7", "", 200, "||0|false"},

	{"GET /abci_query?min_height=8", "", 503, "height 8 has not been committed"},
	{"GET /health", "", 503, "the replica is not running"},
	{"POST /", callOf("broadcast_tx_commit", `[""]`), 200, `"code":-32000`},
	{"GET /commit", "", 404, "is not supported; the routes are abci_info, abci_query, block,"},
	{"POST /", callOf("subscribe", `["q"]`), 200, "subscribe needs a WebSocket"},
	{"GET /websocket", "", 400, "not using the websocket protocol"},
	{"POST /", callOf("tx_search", `["x"]`), 200, "query must be in CometBFT's query language"},
	{"POST /", callOf("tx_search", `["app.key=1"]`), 200, "the replica is not running"},
	{"POST /", callOf("tx_search", `["app.day > DATE 2020-01-01"]`), 200, "without ranges of dates"},
	{"POST /", callOf("tx_search", `["app.key=1 AND tx.hash='`+strings.Repeat("AB", 32)+`'"]`), 200, "either by tx.hash or by events"},
	{"POST /", callOf("tx_search", `["tx.height EXISTS"]`), 200, "whole numbers"},
	{"POST /", callOf("tx_search", `["tx.hash='AB'"]`), 200, "64 hex digits"},
	{"POST /", callOf("tx_search", `["tx.hash='`+strings.Repeat("AB", 32)+`'"]`), 200, "the replica is not running"},
	{"POST /", callOf("tx_search", `["tx.height=1",false,0]`), 200, "page must be greater than 0"},
	{"POST /", callOf("tx_search", `["tx.height=1",false,1,1,"up"]`), 200, "order_by must be"},
	{"POST /", callOf("tx_search", `["tx.height=`+strings.Repeat("0", 512)+`"]`), 200, "at most 512 bytes"},
	{"GET /", "", 400, "the routes are abci_info"},
	{"PUT /status", "", 405, "use GET or POST"},
	{"POST /", "{", 400, `"id":null,"error":{"code":-32700`},
	{"POST /", strings.Repeat("[", 100_000), 400, `"code":-32700`},
	{"POST /", "[]", 400, "the batch is empty"},
	{"POST /", "[1]", 400, "a call is an object"},
	{"POST /", "null", 400, "a call is an object"},
	{"POST /", `{"id":{},"method":"status"}`, 400, "a call is an object"},
	{"POST /", batchOf(batchMax+1, callOf("abci_query", "{}")), 400, "at most 10 calls"},
	{"POST /", strings.Repeat(" ", BodyBytesMax+1), 413, "larger than 3200000 bytes"},
	{"POST /", callOf("abci_query", `["","",0,false,null]`), 200, "at most 4 values"},
	{"POST /", callOf("abci_query", "{"+strings.Repeat(`"a":0,`, 32)+`"a":0}`), 200, "at most 32 names"},
	{"POST /", callOf("abci_query", `7`), 200, "params must be an object"},
	{"POST /", callOf("abci_query", `{"data":"xy"}`), 200, "data must be a string in hex"},
	{"POST /", callOf("abci_query", `{"prove":1}`), 200, "prove must be true or false"},
	{"POST /", callOf("broadcast_tx_sync", `["a=b"]`), 200, "tx must be a string in base64"},
	{"GET /broadcast_tx_sync", "", 400, "tx must be given"},
	{"GET /broadcast_tx_sync?tx=abc", "", 400, "in double quotes, or 0x"},
	{"GET /broadcast_tx_sync?tx=%zz", "", 400, "invalid URL escape"},
	{"GET /tx?hash=0x00", "", 400, "hash must be 32 bytes"},
	{"GET /block?height=0", "", 400, "height must be greater than 0"},
	{"GET /block?height=-1", "", 400, "not negative"},
	{"GET /block?height=9223372036854775808", "", 400, "a whole number"},
}

func TestRequests(t *testing.T) {
	for _, c := range requests {
		method, target, _ := strings.Cut(c.target, " ")
		w := httptest.NewRecorder()
		direct.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(c.body)))
		assert.Equal(t, c.status, w.Code, "%s %.100s", c.target, c.body)
		assert.Contains(t, w.Body.String(), c.want, "%s %.100s", c.target, c.body)
		assert.True(t, w.Code == http.StatusNoContent || json.Valid(w.Body.Bytes()), w.Body.String())
	}
}

// CometBFT's own server gets the same arguments from a URI, and refuses the same ones.
func TestURIsAsInCometBFT(t *testing.T) {
	comet := http.NewServeMux()
	cmtserver.RegisterRPCFuncs(comet, map[string]*cmtserver.RPCFunc{
		"abci_query": cmtserver.NewRPCFunc(func(_ *rpctypes.Context, path string, data cmtbytes.HexBytes, height int64, prove bool) (*ctypes.ResultABCIQuery, error) {
			return newEcho().Query(t.Context(), &abci.RequestQuery{Path: path, Data: data, Height: height, Prove: prove})
		}, "path,data,height,prove"),
	}, cmtlog.NewNopLogger())
	for _, name := range []string{"path", "data", "height", "prove", "other"} {
		for _, value := range []string{
			"", `""`, `"a"`, `"6162"`, `"0x61"`, `"a+b%2B%26"`, `"\u00e9\n\""`, `"\q"`, `"%ff"`, `"a"b"`, "a", "YWJj", "'a'", "null",
			"0x", "0x61", "0X6A6b", "0x6", "0xzz", "0", "12", `"12"`, "1.5", "1e3", "9223372036854775808", "true", "false", `"true"`, "True",
		} {
			uri, results := "/abci_query?"+name+"="+value, []string{}
			for _, h := range []http.Handler{comet, direct} {
				var res Response
				w := httptest.NewRecorder()
				h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, uri, nil))
				require.NoError(t, json.Unmarshal(w.Body.Bytes(), &res))
				results = append(results, string(res.Result))
			}
			assert.Equal(t, results[0], results[1], uri)
		}
	}
}

// counting counts the queries that reach it.
type counting struct {
	echo

	queries *atomic.Int64
}

func (c counting) Query(context.Context, *abci.RequestQuery) (*ctypes.ResultABCIQuery, error) {
	c.queries.Add(1)
	return &ctypes.ResultABCIQuery{Response: abci.ResponseQuery{Value: make([]byte, 64<<10)}}, nil
}

// A client that does not read makes the server hold one reply, and not those of its whole batch. Once it has gone, the
// other calls are not made.
func TestBatchWaitsForItsReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, backend, body := rpctest.Listen(), counting{newEcho(), new(atomic.Int64)}, batchOf(batchMax, callOf("abci_query", "{}"))
		defer Serve(l, backend, 0, slog.New(slog.DiscardHandler)).Close()
		conn, err := l.Dial(t.Context(), "", "")
		require.NoError(t, err)
		_, err = fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		require.NoError(t, err)
		synctest.Wait()
		require.NoError(t, conn.Close())
		synctest.Wait()
		require.EqualValues(t, 1, backend.queries.Load())
	})
}

func TestLoopbackRefusesWebPages(t *testing.T) {
	l, err := Listen("127.0.0.1:0")
	require.NoError(t, err)
	backend := counting{newEcho(), new(atomic.Int64)}
	defer Serve(l, backend, 0, slog.New(slog.DiscardHandler), "proxy.example").Close()
	code := func(route, host, site string) int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+l.Addr().String()+route, nil)
		require.NoError(t, err)
		req.Host = host
		req.Header.Set("Sec-Fetch-Site", site)
		res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		require.NoError(t, err)
		defer res.Body.Close()
		return res.StatusCode
	}

	for _, route := range []string{"/abci_query", "/websocket"} {
		require.Equal(t, http.StatusForbidden, code(route, "localhost", "cross-site"), route)
		require.Equal(t, http.StatusForbidden, code(route, "other.example", "same-origin"), route)
	}
	require.Zero(t, backend.queries.Load())
	require.Equal(t, http.StatusOK, code("/abci_query", "localhost", "none"))
	require.Equal(t, http.StatusOK, code("/abci_query", "proxy.example", ""))
}

// Whatever the request is, the reply is JSON or empty.
func FuzzRequest(f *testing.F) {
	for _, c := range requests {
		_, target, _ := strings.Cut(c.target, " ")
		if len(c.body) < 1000 {
			path, query, _ := strings.Cut(target, "?")
			f.Add(path, query, c.body)
		}
	}
	f.Fuzz(func(t *testing.T, path, query, body string) {
		synctest.Test(t, func(t *testing.T) {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
			r.URL.Path, r.URL.RawQuery = path, query
			direct.ServeHTTP(w, r)
			require.True(t, w.Code == http.StatusNoContent || json.Valid(w.Body.Bytes()), w.Body.String())
		})
	})
}

// piped is a server in virtual time.
type piped struct {
	*Server
	*rpctest.Listener
}

func servePipes(t *testing.T, connections int) piped {
	l := rpctest.Listen()
	s := Serve(l, newEcho(), connections, slog.New(slog.DiscardHandler))
	t.Cleanup(s.Close)
	return piped{s, l}
}

// send makes a request on a connection of its own, and returns the reply or the error.
func (p piped) send(uri, body string) string {
	c := http.Client{Transport: &http.Transport{DialContext: p.Dial, DisableKeepAlives: true}}
	res, err := c.Post("http://pipe"+uri, "", strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return string(text)
}

// A client that holds the only connection without using it delays the next client, but only briefly.
func TestStalledClientsLoseTheirConnections(t *testing.T) {
	const get = "GET /abci_query HTTP/1.1\r\nHost: x\r\n"
	for name, c := range map[string]struct {
		sends string
		reads bool
	}{
		"silent":      {"", true},
		"slow header": {get, true},
		"slow body":   {"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n{", true},
		"idle":        {get + "\r\n", true},
		"never reads": {get + "\r\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, began := servePipes(t, 1), time.Now()
				conn, err := p.Dial(t.Context(), "", "")
				require.NoError(t, err)
				defer conn.Close()
				_, err = io.WriteString(conn, c.sends)
				require.NoError(t, err)
				if c.reads {
					go func() { _, _ = io.Copy(io.Discard, conn) }()
				}
				synctest.Wait()
				require.Contains(t, p.send("/abci_query", ""), "result")
				require.InDelta(t, patience.Seconds(), time.Since(began).Seconds(), 0.5)
			})
		})
	}
}

func TestHeaderLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := servePipes(t, 0)
		require.Contains(t, p.send("/broadcast_tx_sync?tx=0x"+strings.Repeat("61", 1<<20), ""), "got aaa")
		require.Contains(t, p.send("/broadcast_tx_sync?tx=0x"+strings.Repeat("61", headerBytesMax), ""), "431")
		time.Sleep(time.Second) // net/http lingers before it closes such a connection
	})
}

// manyLines is a number of header lines that leaves room for those of the client.
const manyLines = headerLinesMax - 10

// Short header lines take many times their size in memory. The limit is for each header, and not for bodies.
func TestHeaderLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := http.Client{Transport: &http.Transport{DialContext: servePipes(t, 1).Dial}}
		defer client.CloseIdleConnections()
		for _, lines := range []int{manyLines, manyLines, manyLines, headerLinesMax + 1} {
			req, err := http.NewRequest(http.MethodPost, "http://pipe/", strings.NewReader(callOf("abci_query", strings.Repeat("\n", 20_000)+"{}")))
			require.NoError(t, err)
			req.Header["A"] = make([]string, lines)
			res, err := client.Do(req)
			if err == nil {
				_, _ = io.Copy(io.Discard, res.Body)
				require.NoError(t, res.Body.Close())
			}
			require.Equal(t, lines < headerLinesMax, err == nil && res.StatusCode == http.StatusOK, "%d lines: %v", lines, err)
		}
	})
}

// The calls of a batch share one timeout, and those after it are not made.
func TestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var replies []Response
		sixSeconds := callOf("broadcast_tx_sync", `["NnM="]`)
		require.NoError(t, json.Unmarshal([]byte(servePipes(t, 0).send("/", batchOf(3, sixSeconds))), &replies))
		require.Nil(t, replies[0].Error)
		require.Equal(t, Errorf(CodeFailed, "timed out after 10s"), replies[1].Error)
		require.Equal(t, Errorf(CodeUnavailable, "the call was not made: timed out after 10s"), replies[2].Error)
	})
}

func TestCloseDeliversReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, short, long := servePipes(t, 0), make(chan string, 1), make(chan string, 1)
		go func() { short <- p.send(`/broadcast_tx_sync?tx="1s"`, "") }()
		go func() { long <- p.send(`/broadcast_tx_sync?tx="9s"`, "") }()
		_, err := p.Dial(t.Context(), "", "") // an unused connection does not delay the end
		require.NoError(t, err)
		synctest.Wait()
		began := time.Now()
		p.Server.Close()
		require.Less(t, time.Since(began), 2*stopGrace)
		require.Contains(t, <-short, "got 1s")
		require.Contains(t, <-long, "the server is stopping")
	})
}
