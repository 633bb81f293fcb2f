package tcp

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/transport"
)

// Two members, one of them with its own listener, and a client connect with the same table of addresses.
func TestConnect(t *testing.T) {
	seed := func(b byte) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(append(make([]byte, ed25519.SeedSize-1), b))
	}
	keys := []ed25519.PrivateKey{seed(1), seed(2), seed(3)}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	free, err := loopback.Listen(1)
	require.NoError(t, err)
	members := map[transport.Peer]string{
		transport.Peer(keys[0].Public().(ed25519.PublicKey)): l.Addr().String(),
		transport.Peer(keys[1].Public().(ed25519.PublicKey)): free[0].Addr().String(),
	}
	handler := func(transport.Peer, []byte) {}
	_, err = Connect(keys[1], members, nil)(handler, nil)
	require.ErrorContains(t, err, "in use")
	free.Close()
	_, err = Connect(keys[1], members, nil)(nil, nil)
	require.ErrorIs(t, err, transport.ErrConfig)
	_, err = Connect(nil, members, nil)(handler, nil)
	require.ErrorIs(t, err, transport.ErrConfig)

	up := make(chan transport.Peer, 16)
	for i, listener := range []net.Listener{l, nil, nil} {
		e, err := Connect(keys[i], members, listener)(handler, func(p transport.Peer) { up <- p })
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, e.Close()) })
	}
	for range 6 { // three links, two ends each
		<-up
	}
}

// A member and a client that have only signers are known to each other by the signers' public keys.
func TestConnectSigner(t *testing.T) {
	memberKey := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	clientKey := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, ed25519.SeedSize))
	member := transport.Peer(memberKey.Public().(ed25519.PublicKey))
	client := transport.Peer(clientKey.Public().(ed25519.PublicKey))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	members := map[transport.Peer]string{member: l.Addr().String()}
	start := func(key ed25519.PrivateKey, l net.Listener) <-chan transport.Peer {
		up := make(chan transport.Peer, 16)
		opaque := struct{ crypto.Signer }{key}
		connect := ConnectSigner(opaque, members, l)
		e, err := connect(func(transport.Peer, []byte) {}, func(p transport.Peer) { up <- p })
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, e.Close()) })
		return up
	}

	atMember := start(memberKey, l)
	atClient := start(clientKey, nil)

	require.Equal(t, client, <-atMember)
	require.Equal(t, member, <-atClient)
}
