package appconn

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cometbft/cometbft/abci/server"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var quiet = slog.New(slog.DiscardHandler)

// mirror returns the argument of CheckTx and Query, unless that tells it to fail.
type mirror struct {
	abci.BaseApplication

	calls int // unguarded, so the race detector reports concurrent calls
}

func (m *mirror) CheckTx(_ context.Context, req *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	m.calls++
	return &abci.ResponseCheckTx{Data: req.Tx, Info: req.Type.String()}, nil
}

func (m *mirror) Query(_ context.Context, req *abci.RequestQuery) (*abci.ResponseQuery, error) {
	m.calls++
	switch req.Path {
	case "panic":
		panic("index out of range")
	case "error":
		return new(abci.ResponseQuery), errors.New("the database is gone")
	case "nil":
		return nil, nil
	}
	return &abci.ResponseQuery{Value: req.Data}, nil
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func dial(t *testing.T, address string) *Conn {
	c, err := Dial(patient(t), address, quiet)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// unixAddress returns an address that is short enough for a socket, which those below t.TempDir may not be.
func unixAddress(t *testing.T) string {
	dir, err := os.MkdirTemp("", "abci") //nolint:usetesting // see above
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return "unix://" + filepath.Join(dir, "app")
}

func serve(t *testing.T, address string) {
	s := server.NewSocketServer(address, new(mirror))
	require.NoError(t, s.Start())
	t.Cleanup(func() { _ = s.Stop() })
}

func errOf[T any](_ T, err error) error { return err }

func TestCalls(t *testing.T) {
	address := unixAddress(t)
	serve(t, address)
	for _, c := range []*Conn{InProcess(new(mirror)), dial(t, address)} {
		require.NoError(t, errors.Join(
			errOf(c.Info()), errOf(c.InitChain(new(abci.RequestInitChain))), errOf(c.PrepareProposal(new(abci.RequestPrepareProposal))),
			errOf(c.ProcessProposal(new(abci.RequestProcessProposal))), errOf(c.FinalizeBlock(new(abci.RequestFinalizeBlock))), errOf(c.Commit()),
			errOf(c.ListSnapshots()), errOf(c.LoadSnapshotChunk(new(abci.RequestLoadSnapshotChunk))),
			errOf(c.OfferSnapshot(new(abci.RequestOfferSnapshot))), errOf(c.ApplySnapshotChunk(new(abci.RequestApplySnapshotChunk))),
		))
		var wg sync.WaitGroup
		for g := range 4 {
			// Requests and responses together exceed the buffers of the socket, so neither side may wait for the other.
			txs := make([][]byte, pipelineMax+10)
			for i := range txs {
				txs[i] = bytes.Repeat([]byte{byte(g), byte(i), byte(i >> 8)}, 2000)
			}
			wg.Go(func() {
				for i, checked := range c.CheckTxs(txs, abci.CheckTxType_Recheck) {
					assert.Equal(t, Checked{Response: &abci.ResponseCheckTx{Data: txs[i], Info: "RECHECK"}}, checked)
				}
				res, err := c.Query(&abci.RequestQuery{Data: txs[0]})
				assert.NoError(t, err)
				assert.Equal(t, txs[0], res.GetValue())
			})
		}
		wg.Wait()
		require.NoError(t, c.Err())
	}
}

func TestFailuresInProcess(t *testing.T) {
	c := InProcess(new(mirror))
	for path, want := range map[string]string{
		"panic": "Query: the application panicked: index out of range",
		"error": "Query: the database is gone",
		"nil":   "Query: the application returned neither a response nor an error",
	} {
		res, err := c.Query(&abci.RequestQuery{Path: path})
		require.EqualError(t, err, want)
		require.Nil(t, res)
	}
	var p *PanicError
	require.ErrorAs(t, errOf(c.Query(&abci.RequestQuery{Path: "panic"})), &p)
	require.Contains(t, string(p.Stack), "(*mirror).Query")
}

func TestErrorAtCometBFTsServerEndsAllConnections(t *testing.T) {
	address := unixAddress(t)
	serve(t, address)
	c := dial(t, address)
	require.ErrorIs(t, errOf(c.Query(&abci.RequestQuery{Path: "error"})), ErrLost)
	require.ErrorIs(t, errOf(c.Commit()), ErrLost)
}

func TestAddresses(t *testing.T) {
	for _, address := range []string{"tcp://127.0.0.1:26658", "127.0.0.1:26658", "tcp://[::1]:26658", "unix:///run/app.sock", "unix://app.sock"} {
		require.NoError(t, CheckAddress(address))
	}
	for _, address := range []string{"", "kvstore", "tcp://127.0.0.1", "unix://", "grpc://127.0.0.1:26658"} {
		require.ErrorContains(t, CheckAddress(address), strconv.Quote(address)+" is invalid; write tcp://HOST:PORT or unix://PATH")
	}
}

// signal is a log that reports its lines.
type signal chan string

func (s signal) Write(b []byte) (int, error) { s <- string(b); return len(b), nil }

func TestDialWaitsForTheApplication(t *testing.T) {
	address, lines, dialed, ctx := unixAddress(t), make(signal, 4), make(chan error), patient(t)
	go func() {
		c, err := Dial(ctx, address, slog.New(slog.NewTextHandler(lines, nil)))
		if err == nil {
			c.Close()
		}
		dialed <- err
	}()
	require.Contains(t, <-lines, "waiting for the application to listen")
	serve(t, address)
	require.NoError(t, <-dialed)
}

func TestDialEndsWithItsContext(t *testing.T) {
	address := unixAddress(t)
	synctest.Test(t, func(t *testing.T) {
		_, err := Dial(patient(t), address, quiet)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, address)
	})
}

// answer is what a mock does when a Flush follows some requests.
type answer func(conn net.Conn, requests []*abci.Request)

func reply(conn net.Conn, responses ...*abci.Response) {
	var b bytes.Buffer
	for _, res := range responses {
		_ = abci.WriteMessage(res, &b)
	}
	_, _ = conn.Write(b.Bytes())
}

func replying(responses ...*abci.Response) answer {
	return func(conn net.Conn, _ []*abci.Request) { reply(conn, responses...) }
}

func (f answer) serve(conn net.Conn) {
	defer conn.Close()
	var requests []*abci.Request
	for r := bufio.NewReader(conn); ; {
		req := new(abci.Request)
		if abci.ReadMessage(r, req) != nil {
			return
		}
		if req.GetFlush() == nil {
			requests = append(requests, req)
			continue
		}
		f(conn, requests)
		requests = nil
	}
}

// mock connects to a mock over pipes, which work in virtual time. It also returns the mock's end of each connection.
func mock(t *testing.T, f answer) (c *Conn, ends []net.Conn) {
	s := &socket{address: "tcp://mock"}
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	for _, each := range []**stream{&s.consensus, &s.mempool, &s.query, &s.snapshot} {
		near, far := net.Pipe()
		*each, ends = s.open(near), append(ends, far)
		go f.serve(far)
	}
	t.Cleanup(s.close)
	return &Conn{app: s, socket: s}, ends
}

var (
	flush     = abci.ToResponseFlush()
	committed = abci.ToResponseCommit(new(abci.ResponseCommit))
)

func TestMisbehavingServer(t *testing.T) {
	writing := func(b []byte) answer {
		return func(conn net.Conn, _ []*abci.Request) { _, _ = conn.Write(b); _ = conn.Close() }
	}
	for want, f := range map[string]answer{
		"at tcp://mock: EOF; see its log, and restart it": writing(nil),
		"unexpected EOF":                             writing([]byte{9, 1}),
		"illegal tag":                                writing([]byte{2, 0, 0}),
		"exceeds max size":                           writing(binary.AppendUvarint(nil, 1<<28+1)),
		`it failed with "disk full"`:                 replying(abci.ToResponseException("disk full")),
		"unexpected response *types.Response_Echo":   replying(abci.ToResponseEcho(""), flush),
		"unexpected response *types.Response_Commit": replying(committed, committed),
		"unexpected response <nil>":                  replying(new(abci.Response), flush),
		`"Unknown request", so its ABCI version is below 2.0; port it to CometBFT 0.38`: replying(abci.ToResponseException("Unknown request")),
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := mock(t, f)
			err := errOf(c.Commit())
			require.ErrorContains(t, err, want)
			<-c.Lost()
			require.ErrorIs(t, err, c.Err())
			require.ErrorIs(t, errOf(c.Info()), c.Err())
			require.ErrorIs(t, c.CheckTxs(make([][]byte, 2), abci.CheckTxType_New)[1].Err, c.Err())
		})
	}
}

func TestSurplusResponseIsNotTakenForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ends := mock(t, replying())
		reply(ends[0], committed, flush)
		synctest.Wait()
		require.ErrorContains(t, errOf(c.Commit()), "nobody had asked for")
	})
}

func TestExceptionIsNotHiddenByAnotherConnectionsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ends := mock(t, func(conn net.Conn, _ []*abci.Request) {
			time.Sleep(time.Millisecond)
			reply(conn, abci.ToResponseException("disk full"))
		})
		require.NoError(t, ends[3].Close())
		require.ErrorContains(t, errOf(c.Commit()), "disk full")
	})
}

func TestDeathBetweenCallsIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ends := mock(t, replying())
		require.NoError(t, ends[3].Close())
		<-c.Lost()
		require.ErrorIs(t, c.Err(), ErrLost)
	})
}

func TestHangingServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := mock(t, func(conn net.Conn, requests []*abci.Request) {
			if requests[0].GetInfo() != nil {
				reply(conn, abci.ToResponseInfo(new(abci.ResponseInfo)), flush)
			}
		})
		done := make(chan error)
		go func() { done <- errOf(c.Commit()) }()
		time.Sleep(time.Hour)
		require.NoError(t, errOf(c.Info()), "a slow Commit neither times out nor blocks the other connections")
		c.Close()
		require.ErrorIs(t, <-done, ErrClosed)
	})
	synctest.Test(t, func(t *testing.T) {
		c, _ := mock(t, replying())
		require.ErrorContains(t, c.socket.echo(t.Context()), "does not answer like an ABCI 2.0 server: no answer within 10s")
	})
}

func TestCheckTxIsPipelined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var flushes atomic.Int64
		c, _ := mock(t, func(conn net.Conn, requests []*abci.Request) {
			flushes.Add(1)
			for range requests {
				reply(conn, abci.ToResponseCheckTx(new(abci.ResponseCheckTx)))
			}
			reply(conn, flush)
		})
		require.Empty(t, c.CheckTxs(nil, abci.CheckTxType_New))
		all := c.CheckTxs(make([][]byte, 1000), abci.CheckTxType_New)
		require.Len(t, all, 1000)
		require.NoError(t, all[999].Err)
		require.EqualValues(t, 4, flushes.Load())
	})
}

func TestWrongResponseInAPipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checked := abci.ToResponseCheckTx(new(abci.ResponseCheckTx))
		c, _ := mock(t, replying(checked, committed, checked, flush))
		all := c.CheckTxs(make([][]byte, 3), abci.CheckTxType_New)
		require.ErrorIs(t, all[1].Err, ErrLost)
		require.ErrorIs(t, all[2].Err, ErrLost)
	})
}
