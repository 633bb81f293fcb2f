// Package tlsfiles reloads a TLS server's certificates when their files change, so that a renewal needs no restart. It
// reports renewals that fail and certificates that are about to expire.
package tlsfiles

import (
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"github.com/twothirds-bft/twothirds/metrics"
)

// Server holds the certificates of a server. A nil Server has none, and stands for plain HTTP.
type Server struct {
	sources []*source
	config  *tls.Config
}

// Load reads a server's certificate and key. It refuses a key to which other users have access.
func Load(cert, key string) (*Server, error) {
	own := &source{role: "server", files: []string{cert, key}, secret: key, parse: parsePair}
	if err := own.reload(); err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own.current.Load().pair, nil }
	return &Server{sources: []*source{own}, config: config}, nil
}

// VerifyClients makes the server check its clients' certificates, if they have any, against the authorities in a file.
// It must be called before the other methods.
func (s *Server) VerifyClients(file string) error {
	authorities := &source{role: "client_ca", files: []string{file}, parse: parseAuthorities}
	if err := authorities.reload(); err != nil {
		return err
	}
	s.sources = append(s.sources, authorities)
	s.config.ClientAuth, s.config.ClientCAs = tls.VerifyClientCertIfGiven, authorities.current.Load().pool
	s.config.SessionTicketsDisabled = true // a resumed session must not outlast the removal of its authority
	s.config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		config := s.config.Clone()
		config.ClientCAs = authorities.current.Load().pool
		return config, nil
	}
	return nil
}

// Config returns a configuration that always uses the current certificates.
func (s *Server) Config() *tls.Config {
	if s == nil {
		return nil
	}
	return s.config
}

// Watch reads the files again each second, and logs their problems, until ctx ends.
func (s *Server) Watch(ctx context.Context, log *slog.Logger) {
	if s == nil {
		return
	}
	for _, from := range s.sources {
		from.renewal.Log = log.With("file", from.files[0])
		from.expiry.Log = from.renewal.Log
	}
	for {
		for _, from := range s.sources {
			from.review()
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

// Stats describes the certificates in use.
func (s *Server) Stats() (list []metrics.CertificateStats) {
	if s == nil {
		return nil
	}
	for _, from := range s.sources {
		current := from.current.Load()
		list = append(list, metrics.CertificateStats{
			Role: from.role, Expires: current.decisive.NotAfter, Expiring: current.expiring(), ReloadFailures: from.failures.Load(),
		})
	}
	return list
}
