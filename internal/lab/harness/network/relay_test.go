package network

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func newRelay(t testing.TB, c Conditions) *Relay {
	t.Helper()
	r := NewRelay()
	require.NoError(t, r.Set(c))
	t.Cleanup(func() { _ = r.Close() })
	return r
}

// before returns an in-memory connection that the relay forwards to target.
func (r *Relay) before(target net.Conn, p path) net.Conn {
	near, accepted := net.Pipe()
	r.running.Go(func() { r.serve(accepted, p, func(context.Context) (net.Conn, error) { return target, nil }) })
	return near
}

func (r *Relay) pipe(p path) (near, far net.Conn) {
	target, far := net.Pipe()
	return r.before(target, p), far
}

// oneWay returns how long a byte takes.
func oneWay(t *testing.T, from, to net.Conn) time.Duration {
	t.Helper()
	start := time.Now()
	_, err := from.Write([]byte{1})
	require.NoError(t, err)
	_, err = to.Read([]byte{0})
	require.NoError(t, err)
	return time.Since(start)
}

func TestRelayDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRelay(t, Conditions{Links: [][]Link{{1: {Delay: 30 * ms}}, {{Delay: 5 * ms}}}})
		near, far := r.pipe(path{0, 1})
		require.Equal(t, 65*ms, oneWay(t, near, far), "with the handshake")
		require.Equal(t, 30*ms, oneWay(t, near, far))
		require.Equal(t, 5*ms, oneWay(t, far, near))
		require.Equal(t, Counts{Sent: 3, Delayed: 3}, r.Counts(0, 1))

		require.NoError(t, r.Set(Conditions{}))
		require.Zero(t, oneWay(t, near, far))
	})
}

// A cut holds the data and the end of a stream, in one direction, and lets no connection open in either.
func TestRelayCuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRelay(t, Conditions{})
		near, far := r.pipe(path{0, 1})
		synctest.Wait()
		require.NoError(t, r.Set(Conditions{Links: [][]Link{{1: {Cut: true}}}}))
		start := time.Now()
		time.AfterFunc(time.Hour, func() { _ = r.Set(Conditions{}) })
		require.Zero(t, oneWay(t, far, near))

		late, _ := r.pipe(path{1, 0})
		_, err := late.Write([]byte{1})
		require.ErrorIs(t, err, io.ErrClosedPipe)

		_, err = io.WriteString(near, "held")
		require.NoError(t, err)
		require.NoError(t, near.Close())
		got, err := io.ReadAll(far)
		require.NoError(t, err)
		require.Equal(t, "held", string(got))
		require.Equal(t, time.Hour, time.Since(start))
		require.Equal(t, 2, r.Counts(0, 1).Cut)
	})
}

// A host's connections share its bandwidth, whether one relay serves all hosts or each has its own.
func TestRelaySharesBandwidth(t *testing.T) {
	longtest.Slow(t)
	c := uniform(hosts, Link{Delay: 25 * ms}, 10e6)
	for _, pattern := range patterns {
		synctest.Test(t, func(t *testing.T) {
			var own []*Relay
			for h := range hosts {
				own = append(own, newRelay(t, c.At(h)))
			}
			one := saturate(newRelay(t, c).pipe, pattern)
			each := saturate(func(p path) (near, far net.Conn) {
				public, far := own[p.to].pipe(path{Outside, p.to})
				return own[p.from].before(public, p), far
			}, pattern)
			time.Sleep(300 * ms)
			one.reset()
			each.reset()
			time.Sleep(500 * ms)
			require.Less(t, one.deviation(pattern, 10e6, 500*ms), 0.03, pattern.name)
			require.Less(t, each.deviation(pattern, 10e6, 500*ms), 0.03, pattern.name)
		})
	}
}

// A receiver that does not read stops the sender after the data that fits the link.
func TestRelayPushesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, _ := newRelay(t, uniform(2, Link{Delay: 100 * ms}, 8e6)).pipe(path{0, 1})
		require.NoError(t, near.SetDeadline(time.Now().Add(time.Minute)))
		n, _ := near.Write(make([]byte, 1<<20))
		require.InDelta(t, 100_000, n, 20_000)
	})
}
