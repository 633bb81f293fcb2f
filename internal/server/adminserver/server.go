// Package adminserver is the HTTP server at the admin address of a replica or a gateway. It bounds the number and the
// rate of connections, and speaks TLS if the configuration asks for it. Package admin has the routes.
package adminserver

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/tlsfiles"
)

// acceptEvery bounds the processor time that new connections and their TLS handshakes take.
const acceptEvery = 2 * time.Millisecond

// Server is a running admin server.
type Server struct {
	listener net.Listener
	http     *http.Server
	scrapes  *scrapes
	stop     context.CancelFunc
}

// Serve serves h on l until Close. certificates is nil for plain HTTP. A failure of the server stops nothing else.
func Serve(l net.Listener, certificates *tlsfiles.Server, h http.Handler, log *slog.Logger) *Server {
	scraped := new(scrapes)
	l, h = &pacedListener{l, NewPacer(acceptEvery)}, scraped.watch(h)
	if secure := certificates.Config(); secure != nil {
		l = tls.NewListener(l, secure) // without HTTP/2, so that the bound on connections also bounds requests
		if secure.ClientCAs != nil {
			h = requireCertificate(h)
		}
	}
	running, stop := context.WithCancel(context.Background())
	go certificates.Watch(running, log)
	s := &Server{l, &http.Server{
		Handler: h, ConnState: new(conns).track, MaxHeaderBytes: 16 << 10,
		ReadTimeout: 5 * time.Second, WriteTimeout: time.Minute, IdleTimeout: 5 * time.Minute,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug), // anybody can cause a failed handshake
	}, scraped, stop}
	go func() { _ = s.http.Serve(l) }()
	return s
}

// Close frees the address and closes all connections. It may be called more than once, and on nil.
func (s *Server) Close() {
	if s != nil {
		s.stop()
		_ = s.http.Close()
		_ = s.listener.Close() // Serve may not have taken it over yet
	}
}

// requireCertificate refuses clients without a certificate, except at the health checks: the kubelet and most load
// balancers cannot present one.
func requireCertificate(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		route, _, _ := strings.Cut(strings.TrimPrefix(req.URL.Path, "/"), "/")
		if len(req.TLS.VerifiedChains) == 0 && route != "livez" && route != "readyz" {
			http.Error(w, "this route needs a client certificate that admin_client_ca has signed", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, req)
	})
}

type pacedListener struct {
	net.Listener
	pacer *Pacer
}

// Accept implements net.Listener.
func (l *pacedListener) Accept() (net.Conn, error) {
	l.pacer.Wait(context.Background())
	return l.Listener.Accept()
}
