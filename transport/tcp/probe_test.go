package tcp

import (
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// An endpoint is reachable only once its own address leads to it. That needs neither a member nor the signer.
func TestReachable(t *testing.T) {
	s, self := &fixture{t: t}, transporttest.PeerOf(victim)
	cfg, twin := testConfig(), testConfig()
	twin.Key, twin.Listener, twin.Handler = victim, listen(t), ignoreFrames
	require.NoError(t, s.start(twin).Reachable(), "it has no address")

	var target atomic.Value
	target.Store(twin.Listener.Addr().String())
	name := newRelay(t, func() string { return target.Load().(string) })
	cfg.Key, cfg.Listener, cfg.Handler = victim, listen(t), ignoreFrames
	cfg.Members = map[transport.Peer]string{self: name.listener.Addr().String()}
	var override atomic.Value
	override.Store("")
	cfg.Override = func(transport.Peer) string { return override.Load().(string) }
	withDevice(t, &cfg, func() signingtest.Fault { return signingtest.Fail })
	e := s.start(cfg)
	misled := func() bool { return strings.Contains(fmt.Sprint(e.Reachable()), "has not arrived here") }
	require.Error(t, e.Reachable())
	s.eventually(misled, "the name leads to another process, even one with the same key")

	target.Store(e.Addr().String())
	s.eventually(func() bool { return e.Reachable() == nil }, "the name leads here")

	name.cut(true)
	for _, same := range []string{cfg.Members[self], ""} {
		require.NoError(t, e.SetMembers(map[transport.Peer]string{self: same}))
		require.NoError(t, e.Reachable(), "an address is checked only once")
	}
	require.NoError(t, e.SetMembers(map[transport.Peer]string{self: twin.Listener.Addr().String()}))
	s.eventually(misled, "a new address is checked again")

	override.Store(e.Addr().String())
	s.eventually(func() bool { return e.Reachable() == nil }, "an override replaces the address")
}

// Whoever knows where an endpoint really listens cannot make it look reachable with an invented or an earlier token.
func TestProbeNeedsTheCurrentToken(t *testing.T) {
	cfg := testConfig()
	cfg.Key, cfg.Listener, cfg.Handler = victim, listen(t), ignoreFrames
	cfg.Members = map[transport.Peer]string{transporttest.PeerOf(victim): cfg.Listener.Addr().String()}
	e := (&fixture{t: t}).start(cfg)
	e.prober.running = true // the test takes the place of the goroutine that probes
	require.Error(t, e.Reachable())
	_, earlier := e.prober.begin()
	e.prober.end(net.ErrClosed)
	e.prober.begin()
	for _, token := range []string{earlier, probePrefix, alpn} {
		if conn, err := tls.Dial("tcp", e.Addr().String(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{token}}); err == nil {
			_ = conn.Close()
		}
		require.Error(t, e.Reachable(), token)
	}
}

// While no probe is in flight, no connection passes for one.
func TestNoProbeWithoutAToken(t *testing.T) {
	require.False(t, new(prober).arrived([]string{""}))
}
