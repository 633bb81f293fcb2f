package tcp

import (
	"crypto"
	"crypto/ed25519"
	"errors"
	"net"

	"github.com/twothirds-bft/twothirds/internal/base/plaintcp"
	"github.com/twothirds-bft/twothirds/transport"
)

// Connect returns a function that creates an endpoint with default settings. Use it as the Connect field of a replica's
// configuration:
//
//	pbft.Config{Connect: tcp.Connect(key.TLSKey(), addresses, nil), ...}
//
// members maps each member's key to its address. An endpoint with a member's key accepts connections on l, or if l is
// nil, on that member's address. An endpoint with any other key is a client and only dials. Once the endpoint is
// created, it owns l. If creating it fails, or the function is never called, the caller must close l.
func Connect(key ed25519.PrivateKey, members map[transport.Peer]string, l net.Listener) func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) {
	return connector(Config{Key: key}, members, l)
}

// ConnectSigner is like Connect, for a private key that stays in an HSM or a KMS. See Config.Signer.
func ConnectSigner(signer crypto.Signer, members map[transport.Peer]string, l net.Listener) func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) {
	return connector(Config{Signer: signer}, members, l)
}

func connector(base Config, members map[transport.Peer]string, l net.Listener) func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) {
	return func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		cfg := base
		cfg.Config, cfg.Listener = transport.Config{Members: members, Handler: h, OnUp: up}, l
		if self, err := cfg.self(); l == nil && err == nil {
			if address, member := members[self]; member {
				if cfg.Listener, err = plaintcp.Listen(address); err != nil {
					return nil, err
				}
			}
		}
		e, err := New(cfg)
		if err == nil {
			return e, nil
		}
		if l == nil && cfg.Listener != nil {
			err = errors.Join(err, cfg.Listener.Close())
		}
		return nil, err
	}
}
