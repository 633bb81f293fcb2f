package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A cluster runs servers in this process.
type cluster struct {
	t          *testing.T
	ctx        context.Context
	dir        string
	links, api []string
	stop       map[int]func() error
}

func newCluster(t *testing.T, members, spares int) *cluster {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c := &cluster{t: t, ctx: ctx, dir: filepath.Join(t.TempDir(), "net"), stop: map[int]func() error{}}
	n := members + spares
	free, err := loopback.Listen(2 * n)
	require.NoError(t, err)
	for i := range n {
		c.links = append(c.links, free[i].Addr().String())
		c.api = append(c.api, free[n+i].Addr().String())
	}
	free.Close()
	require.NoError(t, twothirds.Testnet{Addresses: c.links, Spares: spares, Interval: 4}.Write(c.dir))
	return c
}

func (c *cluster) file(member int) string {
	return filepath.Join(c.dir, fmt.Sprint("replica", member), "node.toml")
}

func (c *cluster) start(member int, bootstrap bool) {
	socket, err := net.Listen("tcp", c.api[member])
	require.NoError(c.t, err)
	ctx, cancel := context.WithCancel(c.ctx)
	ended := make(chan error, 1)
	go func() {
		defer socket.Close()
		ended <- serve(ctx, socket, c.file(member), bootstrap)
	}()
	wait := sync.OnceValue(func() error { return <-ended })
	stop := func() error {
		cancel()
		return wait()
	}
	c.stop[member] = stop
	c.t.Cleanup(func() { _ = stop() })
}

// post returns the status and the body of a response.
func (c *cluster) post(member int, path, body string) string {
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPost, "http://"+c.api[member]+path, strings.NewReader(body))
	require.NoError(c.t, err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(c.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(text)))
}

// call repeats a request that has had no effect.
func (c *cluster) call(member int, path, body string) string {
	for {
		if response := c.post(member, path, body); !strings.HasPrefix(response, "503") {
			return response
		}
	}
}

func TestRestartAndReplacement(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, 4, 1)
	for member := range 4 {
		c.start(member, false)
	}
	require.Equal(t, "200 "+rows(""), c.call(1, "/write/open", `["ann", 100]`))
	require.Equal(t, "200 "+rows(""), c.call(2, "/write/open", `["bob", 0]`))
	transfers := 0
	transfer := func(member int) {
		transfers++
		require.Equal(t, "200 "+rows(fmt.Sprintf("[%d]", transfers)), c.call(member, "/write/transfer", `["ann", "bob", 1]`))
	}
	requireBalance := func(members ...int) {
		for _, member := range members {
			require.Equal(t, "200 "+rows(fmt.Sprintf("[%d]", transfers)), c.call(member, "/read/balance", `["bob"]`))
		}
	}
	transfer(3)

	require.NoError(t, c.stop[3]())
	for range 10 {
		transfer(1)
	}
	c.start(3, false)
	requireBalance(3)
	transfer(3)

	c.start(4, true)
	c.replace(2, 4)
	require.Eventually(t, func() bool { return !c.listens(2) }, time.Minute, 10*time.Millisecond)
	require.ErrorIs(t, c.stop[2](), pbft.ErrRemoved)
	require.NoError(t, c.stop[1]()) // each quorum now needs the new member
	transfer(4)
	requireBalance(0, 3, 4)
}

func (c *cluster) listens(member int) bool {
	conn, err := net.Dial("tcp", c.api[member])
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// replace takes the three steps of "twothirds member replace".
func (c *cluster) replace(old, spare int) {
	operator, err := twothirds.Dial(filepath.Join(c.dir, "genesis.toml"), client.Config{})
	require.NoError(c.t, err)
	defer operator.Close()
	node, err := twothirds.ReadNode(c.file(spare))
	require.NoError(c.t, err)
	list := append(operator.Members().List(), message.Member{ID: message.ReplicaID(spare), Key: node.Key.Public(), Address: c.links[spare]})
	c.change(operator, list)
	list[old].Power = 0
	list[spare].Power = 1
	c.change(operator, list)
	c.change(operator, append(list[:old], list[old+1:]...))
}

func (c *cluster) change(operator *client.Client, to []message.Member) {
	change := &message.Change{From: operator.Members().Digest(), To: to}
	rand.Read(change.Step.Plan[:])
	for _, m := range operator.Members().List() {
		if m.Power > 0 {
			node, err := twothirds.ReadNode(c.file(int(m.ID)))
			require.NoError(c.t, err)
			require.NoError(c.t, change.Sign(operator.Cluster(), m.ID, node.Key))
		}
	}
	var err error
	require.Eventually(c.t, func() bool {
		err = operator.Reconfigure(c.ctx, change, false)
		return !errors.Is(err, client.ErrNotReady)
	}, time.Minute, 20*time.Millisecond)
	require.NoError(c.t, err)
}

// watched is a database that reports when the endless query begins and ends.
type watched struct {
	*database
	events chan string
}

type watchedView struct {
	pbft.StateView
	events chan string
}

func (w watched) View() (pbft.StateView, error) {
	v, err := w.database.View()
	return watchedView{v, w.events}, err
}

func (v watchedView) Query(ctx context.Context, q pbft.Query) ([]byte, error) {
	if strings.HasSuffix(string(q.Data), endless) {
		v.events <- "began"
		defer func() { v.events <- "ended" }()
	}
	return v.StateView.Query(ctx, q)
}

func TestWritesCompleteDuringASlowSelect(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, 1, 0)
	events := make(chan string, 16)
	next := func() string {
		select {
		case event := <-events:
			return event
		case <-c.ctx.Done():
			return "timeout"
		}
	}
	member, err := twothirds.Open(c.ctx, c.file(0), func(dir string) (pbft.Config, error) {
		db, err := openDatabase(dir)
		return pbft.Config{Application: watched{db, events}, QueryTimeout: time.Hour}, err
	})
	require.NoError(t, err)
	defer func() { assert.NoError(t, member.Close()) }()
	for _, op := range circle {
		_, err := member.Submit(c.ctx, []byte(op))
		require.NoError(t, err)
	}

	slow, leave := context.WithCancel(c.ctx)
	defer leave()
	left := make(chan error, 1)
	go func() {
		_, err := member.Read(slow, []byte("routes "+endless))
		left <- err
	}()
	require.Equal(t, "began", next())
	for i := range 10 {
		_, err := member.Submit(c.ctx, fmt.Appendf(nil, `open ["user%d", %d]`, i, i))
		require.NoError(t, err)
		answer, err := member.Read(c.ctx, fmt.Appendf(nil, `balance ["user%d"]`, i))
		require.NoError(t, err)
		require.Equal(t, rows(fmt.Sprintf("[%d]", i)), string(answer))
	}
	require.Empty(t, events)

	leave()
	require.ErrorIs(t, <-left, context.Canceled)
	require.Equal(t, "ended", next())
}

func TestStatusCodes(t *testing.T) {
	for _, c := range []struct {
		name, body, origin, result string
		err                        error
		status                     int
	}{
		{name: "open", body: `["ann", 1]`, result: rows(""), status: http.StatusOK},
		{name: "open", body: `["ann", 1]`, result: refused(errExists), status: http.StatusUnprocessableEntity},
		{name: "open", body: `["ann", 1]`, err: pbft.ErrOverloaded, status: http.StatusServiceUnavailable},
		{name: "open", body: `["ann", 1]`, err: &pbft.UnknownOutcomeError{Cause: pbft.ErrClosed}, status: http.StatusGatewayTimeout},
		{name: "open", body: `["ann", 1]`, origin: "https://page.example", status: http.StatusForbidden},
		{name: "open", body: `["ann", 1]` + strings.Repeat(" ", bodyMax), status: http.StatusBadRequest},
		{name: "open", body: `["ann"]`, status: http.StatusBadRequest},
		{name: "balance", body: `["ann"]`, status: http.StatusBadRequest},
	} {
		req := httptest.NewRequest(http.MethodPost, "http://127.0.0.1:8080/write/"+c.name, strings.NewReader(c.body))
		req.SetPathValue("name", c.name)
		if c.origin != "" {
			req.Header.Set("Origin", c.origin)
		}
		call := func(context.Context, []byte) ([]byte, error) { return []byte(c.result), c.err }
		response := httptest.NewRecorder()
		handler(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8080}, writes, call)(response, req)
		require.Equal(t, c.status, response.Code, "%+v", c)
	}
}
