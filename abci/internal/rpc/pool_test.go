package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc/rpctest"
)

// The server reads only as many unfinished requests as it has memory for. Small requests do not wait for them, and
// large ones take their place.
func TestUnfinishedRequestsAreBounded(t *testing.T) {
	filler := strings.Repeat("x", 2*smallBytes)
	for start, share := range map[string]int{
		"X: " + filler: requestBytesMax,
		strings.Repeat("X: a short header\r\n", manyLines):     requestBytesMax,
		"Content-Length: 2000000\r\n\r\n" + filler:             2_000_000,
		"Transfer-Encoding: chunked\r\n\r\nfffff\r\n" + filler: BodyBytesMax,
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := servePipes(t, 0), time.Now()
			var read atomic.Int64
			for range 20 {
				conn, err := p.Dial(t.Context(), "", "")
				require.NoError(t, err)
				t.Cleanup(func() { conn.Close() })
				go func() {
					_, _ = io.WriteString(conn, "POST / HTTP/1.1\r\nHost: x\r\n"+start)
					read.Add(1)
				}()
			}
			synctest.Wait()
			require.EqualValues(t, requestPoolBytes/share, read.Load())
			require.Contains(t, p.send("/abci_query", ""), "result")
			require.Equal(t, began, time.Now())
			require.Contains(t, p.send("/abci_query?x="+filler, ""), "result")
			require.Less(t, time.Since(began), IdleTimeout)
		})
	}
}

// A busy server may take more than its patience to parse a request. That is not the client's fault.
func TestParsingIsNotWaitingForTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &conn{shared: newListener(nil, 1)}
		c.awaitClient(true)
		time.Sleep(patience)
		_, err := c.parseCalls([]byte("{"))
		require.Error(t, err)
		require.Zero(t, c.waited(), "the wait for the client to read the error begins now")
	})
}

// More clients than the server has connections or memory for are all served, also if their calls are slow.
func TestCallsInProgressAreNotInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := servePipes(t, 20), time.Now()
		var clients sync.WaitGroup
		for range 40 {
			clients.Go(func() {
				assert.Contains(t, p.send(`/broadcast_tx_sync?tx="3s"&x=`+strings.Repeat("x", smallBytes), ""), "got 3s")
			})
		}
		clients.Wait()
		require.Equal(t, 6*time.Second, time.Since(began), "a request that has been read holds only its own size")
	})
}

func TestBusyClientGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, other := servePipes(t, 1), make(chan string, 1)
		client := http.Client{Transport: &http.Transport{DialContext: p.Dial}}
		time.AfterFunc(patience/4, func() { other <- p.send("/abci_query", "") })
		for range 3 {
			res, err := client.Get("http://pipe/abci_query")
			require.NoError(t, err)
			_, _ = io.Copy(io.Discard, res.Body)
			time.Sleep(patience / 2)
		}
		require.Len(t, other, 1)
	})
}

// sized answers with as many bytes as the height says.
type sized struct {
	echo

	text json.RawMessage
}

func (s sized) Read(_ context.Context, c Read) (any, error) { return s.text[:c.Height], nil }

func TestUnreadRepliesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := rpctest.Listen()
		defer Serve(l, sized{newEcho(), make([]byte, ReplyBytesMax+1)}, 0, slog.New(slog.DiscardHandler)).Close()
		client := http.Client{Transport: &http.Transport{DialContext: l.Dial}}
		get := func(size, status int) io.Reader {
			res, err := client.Get(fmt.Sprint("http://pipe/block?height=", size))
			require.NoError(t, err)
			t.Cleanup(func() { res.Body.Close() })
			require.Equal(t, status, res.StatusCode)
			time.Sleep(time.Millisecond)
			return res.Body
		}
		complete := func(body io.Reader) bool { _, err := io.Copy(io.Discard, body); return err == nil }

		get(ReplyBytesMax+1, http.StatusInternalServerError)
		first, second := get(ReplyBytesMax, http.StatusOK), get(ReplyBytesMax, http.StatusOK)
		get(ReplyBytesMax, http.StatusServiceUnavailable)
		require.True(t, complete(get(2*smallBytes, http.StatusOK)))
		require.False(t, complete(first), "a much smaller reply takes its place at once")

		synctest.Wait()
		third := get(ReplyBytesMax, http.StatusOK)
		time.Sleep(patience)
		get(ReplyBytesMax, http.StatusOK)
		require.False(t, complete(second), "the slowest reader gives way")
		require.True(t, complete(third))
	})
}

func TestLostReplyToABroadcastIsAnUnknownOutcome(t *testing.T) {
	c := &conn{shared: &listener{replies: newPool(0)}}
	res := c.respond(request{Method: "broadcast_tx_sync"}, &ctypes.ResultBroadcastTx{Data: make([]byte, smallBytes)}, nil)
	require.Equal(t, CodeFailed, res.Error.Code)
	require.Contains(t, res.Error.Data, "the outcome of the transaction is unknown")
}
