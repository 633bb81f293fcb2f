package adminserver

import (
	"fmt"
	"net"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/tlsfiles"
)

// Settings holds the keys of a node.toml or a gateway.toml that begin with admin.
type Settings struct {
	Address             configfile.Address
	Cert, Key, ClientCA configfile.Path
	Profiling           bool
}

// Check reports the mistakes in the settings to about. It does not read the files that they name.
func (s Settings) Check(about *configfile.TOML) {
	switch {
	case s.Address != "" && s.Address.Host() == "":
		about.Wrong("admin", "admin = %q: missing host; write 127.0.0.1%[1]s for loopback, or 0.0.0.0%[1]s for all interfaces", s.Address)
	case s.Cert != "" && s.Key == "":
		about.Wrong("admin_tls_cert", "admin_tls_cert needs admin_tls_key, the file with the certificate's private key")
	case s.Cert == "" && s.Key != "":
		about.Wrong("admin_tls_key", "admin_tls_key needs admin_tls_cert, the file with the server's certificate")
	case s.Cert == "" && s.ClientCA != "":
		about.Wrong("admin_client_ca", "admin_client_ca needs TLS; set admin_tls_cert and admin_tls_key too")
	}
}

// CheckApart refuses an admin address that overlaps the process's other address. The start would find that one in use,
// and a service manager would retry it without end.
func (s Settings) CheckApart(listen configfile.Address) error {
	admin := s.Address
	if admin == "" || admin.Port() == "0" || admin.Port() != listen.Port() {
		return nil
	}
	everywhere := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	if admin.Host() == listen.Host() || everywhere(admin.Host()) || everywhere(listen.Host()) {
		return fmt.Errorf("admin = %q overlaps listen = %q; give them different ports", admin, listen)
	}
	return nil
}

// TLS reads the certificates. It returns nil if the server speaks plain HTTP.
func (s Settings) TLS() (*tlsfiles.Server, error) {
	if s.Cert == "" {
		return nil, nil
	}
	certificates, err := tlsfiles.Load(string(s.Cert), string(s.Key))
	if err != nil {
		return nil, fmt.Errorf("admin_tls_cert %s and admin_tls_key %s: %w", s.Cert, s.Key, err)
	}
	if s.ClientCA == "" {
		return certificates, nil
	}
	if err := certificates.VerifyClients(string(s.ClientCA)); err != nil {
		return nil, fmt.Errorf("admin_client_ca %s: %w", s.ClientCA, err)
	}
	return certificates, nil
}
