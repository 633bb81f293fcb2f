package tcp

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"net"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/transport"
)

// alpn is the application protocol. A peer that does not offer it is refused.
const alpn = "twothirds/1"

// urgentUnit in a certificate's subject says that this end reads the slices of urgent frames (spec P5).
const urgentUnit = "urgent-slices"

// readsUrgent reports whether the other end of an authenticated connection has shown urgentUnit.
func readsUrgent(conn net.Conn) bool {
	secure, ok := conn.(*tls.Conn)
	return ok && slices.ContainsFunc(secure.ConnectionState().PeerCertificates, func(c *x509.Certificate) bool {
		return slices.Contains(c.Subject.OrganizationalUnit, urgentUnit)
	})
}

// insecureHello is the first message on a link without TLS. It is followed by the key that the sender claims.
const insecureHello = "twothirds/1 INSECURE"

// identity authenticates connections. A certificate only carries a key, and TLS checks that the other end holds the
// private key. Validity times and certificate authorities are not used.
type identity struct {
	self   transport.Peer
	config *tls.Config // nil with Config.InsecurePlaintext

	// These are zero with Config.Key.
	signer       *crypto.ExternalSigner
	dials        *signing.Lane
	accepts      chan struct{} // holds one element for each call of signer for a connection from a member
	queueTimeout time.Duration
}

func newIdentity(key ed25519.PrivateKey, insecure bool) (*identity, error) {
	return issueIdentity(transport.Peer(key.Public().(ed25519.PublicKey)), key, insecure)
}

// issueIdentity returns the identity of self, with a certificate that key has signed. Handshakes use that key too,
// unless configWith replaces it.
func issueIdentity(self transport.Peer, key ed25519.PrivateKey, insecure bool) (*identity, error) {
	id := &identity{self: self}
	if insecure {
		return id, nil
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: "twothirds", OrganizationalUnit: []string{urgentUnit}},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // "never", RFC 5280
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, ed25519.PublicKey(self[:]), key)
	if err != nil {
		return nil, fmt.Errorf("tcp: making a certificate: %w", err)
	}
	id.config = &tls.Config{
		Certificates:                []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}},
		MinVersion:                  tls.VersionTLS13, // in TLS 1.2, the dialler chooses how the signed bytes begin (spec D4)
		NextProtos:                  []string{alpn},
		ClientAuth:                  tls.RequireAnyClientCert,
		InsecureSkipVerify:          true, // there is no certificate authority; VerifyConnection checks the key
		SessionTicketsDisabled:      true, // every link proves its key again
		DynamicRecordSizingDisabled: true, // small first records only help browsers
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := peerOf(state)
			return err
		},
	}
	// Under a policy that excludes Ed25519 every handshake fails, and looks as if the other end were at fault.
	request := tls.CertificateRequestInfo{Version: tls.VersionTLS13, SignatureSchemes: []tls.SignatureScheme{tls.Ed25519}}
	if err := request.SupportsCertificate(&id.config.Certificates[0]); err != nil {
		return nil, fmt.Errorf("%w: links need Ed25519, so change this process's policy for TLS: %w", transport.ErrConfig, err)
	}
	return id, nil
}

// peerOf returns the key in the other end's certificate. The key is authenticated only once the handshake is complete.
func peerOf(state tls.ConnectionState) (transport.Peer, error) {
	if state.Version != tls.VersionTLS13 || state.NegotiatedProtocol != alpn || len(state.PeerCertificates) != 1 {
		return transport.Peer{}, errors.New("tcp: not a peer of this protocol")
	}
	key, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	if !ok || len(key) != ed25519.PublicKeySize {
		return transport.Peer{}, fmt.Errorf("tcp: certificate without Ed25519 key: %w", transport.ReasonIdentity)
	}
	return transport.Peer(key), nil
}

// accept authenticates the other end of an accepted connection. It calls beforeWork with the application protocols of
// the dialler's first message, before any cryptography is done, and that returns how an external signer is called. The
// caller sets deadlines.
func (id *identity) accept(s *socket, beforeWork func(protocols []string) (signFunc, error)) (net.Conn, transport.Peer, error) {
	if id.config == nil {
		peer, err := id.readHello(s)
		if err != nil {
			return nil, peer, err
		}
		return s, peer, id.writeHello(s)
	}
	s.records = new(recordScanner)
	var signErr error // crypto/tls keeps only its text
	conn := tls.Server(s, &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			sign, err := beforeWork(hello.SupportedProtos)
			return id.configWith(func(msg []byte) (sig []byte, _ error) {
				sig, signErr = sign(msg)
				return sig, signErr
			}), err
		},
	})
	s.allowance = handshakeBytesMax
	if err := conn.Handshake(); err != nil {
		return nil, transport.Peer{}, cmp.Or(signErr, err)
	}
	s.allowance = math.MaxInt64 // an introduction has its own limits
	peer, err := peerOf(conn.ConnectionState())
	return conn, peer, err
}

// dial authenticates the other end of a dialled connection, which must hold the key want. Only after that, and if
// beforeProof returns nil, does this end prove its own key. A member offers its pass.
func (id *identity) dial(ctx context.Context, raw net.Conn, want transport.Peer, beforeProof func() error, pass ...string) (net.Conn, error) {
	s := newSocket(raw)
	if id.config == nil {
		if err := beforeProof(); err != nil {
			return nil, err
		}
		if err := id.writeHello(s); err != nil {
			return nil, err
		}
		peer, err := id.readHello(s)
		if err == nil && peer != want {
			err = &transport.IdentityError{Peer: peer}
		}
		return s, err
	}
	var signErr error
	config := id.configWith(func(msg []byte) (sig []byte, _ error) {
		sig, signErr = id.signDialled(ctx, msg)
		return sig, signErr
	}).Clone()
	config.NextProtos = append([]string{alpn}, pass...)
	config.VerifyConnection = func(state tls.ConnectionState) error {
		peer, err := peerOf(state)
		if err == nil && peer != want {
			err = &transport.IdentityError{Peer: peer}
		}
		return err
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &config.Certificates[0], beforeProof()
	}
	s.records = new(recordScanner)
	conn := tls.Client(s, config)
	err := conn.Handshake()
	return conn, cmp.Or(signErr, err)
}

func (id *identity) writeHello(w io.Writer) error {
	_, err := w.Write(append([]byte(insecureHello), id.self[:]...))
	return err
}

func (id *identity) readHello(r io.Reader) (peer transport.Peer, err error) {
	var b [len(insecureHello) + len(peer)]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return peer, err
	}
	if string(b[:len(insecureHello)]) != insecureHello {
		return peer, errors.New("tcp: not an insecure peer of this protocol")
	}
	return transport.Peer(b[len(insecureHello):]), nil
}
