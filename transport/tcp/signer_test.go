package tcp

import (
	"bytes"
	"crypto/tls"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// withDevice moves the key of a configuration into a device, and checks that nothing that it signs could be a message
// of the protocol (spec D4).
func withDevice(t *testing.T, cfg *Config, before func() signingtest.Fault) {
	key, err := crypto.Generate(bytes.NewReader(cfg.Key.Seed()))
	require.NoError(t, err)
	domain := new(message.Commit).AppendSigned(nil, message.Digest{})[:len("twothirds")+1]
	cfg.Key, cfg.Signer = nil, signingtest.Device{Key: key, Before: func(msg []byte) signingtest.Fault {
		assert.False(t, bytes.HasPrefix(msg, domain))
		assert.True(t, bytes.HasPrefix(msg, bytes.Repeat([]byte(" "), 64)) || bytes.HasPrefix(msg, []byte(passPrefix)), "signs %q", msg)
		return before()
	}}
}

// A member starts while its signer is down, says why it has no link, and connects once the signer is back (spec D4).
func TestSignerOutage(t *testing.T) {
	for _, first := range []signingtest.Fault{signingtest.Fail, signingtest.Panic, signingtest.Corrupt} {
		var fault atomic.Int32
		fault.Store(int32(first))
		s := &fixture{t: t}
		a, b := testConfig(), testConfig()
		a.Key, a.Listener, a.Handler, b.Key, b.Listener, b.Handler = friend, listen(t), ignoreFrames, victim, listen(t), ignoreFrames
		a.Members = map[transport.Peer]string{transporttest.PeerOf(friend): a.Listener.Addr().String(), transporttest.PeerOf(victim): b.Listener.Addr().String()}
		b.Members = a.Members
		withDevice(t, &a, func() signingtest.Fault { return signingtest.Fault(fault.Load()) })
		s.friend, s.victim = s.start(a), s.start(b)
		s.eventually(func() bool { return errors.Is(s.friend.Links()[0].LastErr, crypto.ErrSigner) }, "the link names the signer")
		fault.Store(int32(signingtest.None))
		s.eventually(func() bool { return s.friend.Links()[0].Connected }, "the link comes up")
	}
}

// Strangers get one call of the signer at a time, and none with TLS 1.2 (spec D4).
func TestStrangersShareOneCall(t *testing.T) {
	var calls, running atomic.Int32
	var watch atomic.Bool
	s := newFixture(t, func(cfg *Config) {
		withDevice(t, cfg, func() signingtest.Fault {
			if watch.Load() {
				calls.Add(1)
				assert.EqualValues(t, 1, running.Add(1))
				defer running.Add(-1)
				time.Sleep(time.Millisecond)
			}
			return signingtest.None
		})
	})
	watch.Store(true)
	handshake := func(version uint16) error {
		return tls.Client(s.connect(), &tls.Config{InsecureSkipVerify: true, MaxVersion: version, NextProtos: []string{alpn}}).Handshake()
	}
	require.Error(t, handshake(tls.VersionTLS12))
	require.Zero(t, calls.Load())
	var strangers sync.WaitGroup
	for range 16 {
		strangers.Go(func() { _ = handshake(tls.VersionTLS13) })
	}
	strangers.Wait()
	require.Positive(t, calls.Load())
	s.requireServing()
}

func TestKeyAndSigner(t *testing.T) {
	cfg := testConfig()
	cfg.Key, cfg.Signer, cfg.Handler = friend, friend, ignoreFrames
	require.ErrorContains(t, cfg.Validate(), "Key and Signer are both set")
}
