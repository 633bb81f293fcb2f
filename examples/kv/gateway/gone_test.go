package gateway_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/examples/kv/gateway"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// stuck is a cluster that decides nothing until it is released.
type stuck struct {
	*alone
	waiting atomic.Int32
	release chan struct{}
}

func newStuck(t *testing.T) *stuck {
	s := &stuck{alone: newAlone(t), release: make(chan struct{})}
	s.before = func(ctx context.Context) error {
		s.waiting.Add(1)
		defer s.waiting.Add(-1)
		select {
		case <-s.release:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s
}

func (s *stuck) await(t *testing.T, waiting int32) {
	require.Eventually(t, func() bool { return s.waiting.Load() == waiting }, 30*time.Second, time.Millisecond)
}

func (u *user) halfClose() { require.NoError(u.t, u.nc.(*net.TCPConn).CloseWrite()) }

// enter connects as soon as the gateway has a free slot.
func enter(t *testing.T, addr string) (u *user) {
	require.Eventually(t, func() bool {
		u = dial(t, addr)
		return u.ask("PING")[0] == "+PONG"
	}, 30*time.Second, 10*time.Millisecond)
	return u
}

// Disconnected clients free their slots, and their operations end, even while the cluster is stalled.
func TestGoneClientsMakeRoom(t *testing.T) {
	s := newStuck(t)
	const places = 8
	_, addr := serve(t, gateway.Config{Doer: s, ConnsMax: places})
	for range 3 {
		var all []*user
		for range places {
			u := enter(t, addr)
			u.send("INCR n", "PING")
			all = append(all, u)
		}
		s.await(t, places)
		for _, u := range all {
			u.nc.Close()
		}
	}
	for range places {
		enter(t, addr)
	}
	s.await(t, 0)
	require.Zero(t, s.operations())
}

// A client that has closed its sending side is answered as long as slots are free. The gateway does not wait for a
// client whose connection has broken.
func TestHalfClosed(t *testing.T) {
	s := newStuck(t)
	_, addr := serve(t, gateway.Config{Doer: s})
	half, broken := dial(t, addr), dial(t, addr)
	half.send("INCR n", "PING")
	broken.send("INCR n")
	s.await(t, 2)
	half.halfClose()
	require.NoError(t, broken.nc.(*net.TCPConn).SetLinger(0))
	broken.nc.Close()
	s.await(t, 1)
	close(s.release)
	require.Equal(t, []string{":1", "+PONG", "EOF"}, []string{half.read(), half.read(), half.read()})
}

// Any number of commands that arrive during a slow operation are answered in order.
func TestCommandsBehindASlowOperation(t *testing.T) {
	s := newStuck(t)
	_, addr := serve(t, gateway.Config{Doer: s})
	u := dial(t, addr)
	u.send("INCR n")
	s.await(t, 1)
	const more = 30
	sent := make(chan error)
	go func() {
		_, err := u.nc.Write(encode(repeat(more, "ECHO "+strings.Repeat("x", 20_000), "INCR n")...))
		sent <- err
	}()
	time.AfterFunc(150*time.Millisecond, func() { close(s.release) }) // shortly after the gateway starts to read ahead
	require.Equal(t, ":1", u.read())
	for i := range more {
		require.Len(t, u.read(), 20_000+2)
		require.Equal(t, fmt.Sprint(":", i+2), u.read())
	}
	require.NoError(t, <-sent)
}

// A client that never reads its replies is disconnected.
func TestClientThatNeverReads(t *testing.T) {
	longtest.Slow(t)
	g, addr := serve(t, gateway.Config{Doer: newAlone(t), Timeout: 200 * time.Millisecond})
	u := dial(t, addr)
	_, err := u.nc.Write(encode(repeat(2000, "ECHO "+strings.Repeat("x", 30_000))...))
	require.Error(t, err)
	require.NoError(t, g.Shutdown(t.Context()))
}

func repeat(n int, commands ...string) (all []string) {
	for range n {
		all = append(all, commands...)
	}
	return all
}

// Pipelines are split to fit the cluster's size limit, and only a command that exceeds the limit by itself is rejected.
func TestSmallerOperations(t *testing.T) {
	a := newAlone(t)
	_, addr := serve(t, gateway.Config{Doer: a, OpBytesMax: 500})
	u := dial(t, addr)
	for _, reply := range u.ask(repeat(100, "SET key "+strings.Repeat("v", 50))...) {
		require.Equal(t, "+OK", reply)
	}
	require.Contains(t, u.ask("SET key " + strings.Repeat("v", 500))[0], "the limit is 500")
	require.Greater(t, a.operations(), 10)
	for _, size := range a.sizes {
		require.LessOrEqual(t, size, 500)
	}
}
