package main

import (
	"cmp"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// gatewayFile is the content of a gateway.toml. The comments of its fields, or else their comment tags, are rows in
// docs/configuration.md.
type gatewayFile struct {
	// Path of `genesis.toml`. Required.
	Genesis configfile.Path `toml:"genesis"`
	// Path of the gateway's private key. Required.
	Key configfile.Path `toml:"key"`
	// Address that serves the Redis protocol. Anyone who can connect can write. An address without a host means loopback.
	// Default: `"127.0.0.1:7379"`.
	Listen configfile.Address `toml:"listen" comment:"address that serves the Redis protocol; anyone who can connect can write"`
	// Time limit for a command. Keep it below the timeout after which your Redis clients resend a command. Default:
	// `"3s"`.
	Timeout time.Duration `toml:"timeout" comment:"time limit for a command; keep it below the timeout after which Redis clients resend"`
	// Public key of a [home replica](client.md). **If that replica is faulty, the gateway may return false results.**
	Home string `toml:"home,omitempty" comment:"public key of a replica whose results are accepted alone; if it is faulty, they may be false"`

	Admin          configfile.Address `toml:"admin,omitempty" comment:"address that serves /livez, /readyz and /metrics"`
	AdminCert      configfile.Path    `toml:"admin_tls_cert,omitempty" comment:"certificate with which the admin address serves HTTPS"`
	AdminKey       configfile.Path    `toml:"admin_tls_key,omitempty" comment:"private key of that certificate"`
	AdminClientCA  configfile.Path    `toml:"admin_client_ca,omitempty" comment:"authorities whose client certificates all routes but /livez and /readyz require"`
	AdminProfiling bool               `toml:"admin_profiling,omitempty" comment:"serve /debug/pprof/ at the admin address"`

	// As in `node.toml`. Default: `"text"`.
	LogFormat string `toml:"log_format,omitempty" comment:"text or json"`
	// As in `node.toml`. Default: `"info"`.
	LogLevel string `toml:"log_level,omitempty" comment:"debug, info, warn or error"`
}

var gatewayRules = configfile.Rules{
	"genesis": configfile.Need, "key": configfile.Need, "timeout": configfile.Bounds(time.Millisecond, 24*time.Hour),
}

// gatewayTimeout is less than the 5 s after which go-redis resends a command, the shortest timeout among common Redis
// clients.
const gatewayTimeout = 3 * time.Second

// loadGateway reads a gateway.toml and fills in defaults. Anyone who can connect can write, so without a host in listen
// the gateway is reachable only from this machine.
func loadGateway(file string) (gatewayFile, error) {
	var f gatewayFile
	about, err := setup.Read(file, gatewayRules, &f)
	if err == nil {
		setup.Logging{Format: f.LogFormat, Level: f.LogLevel}.Check(about)
		f.adminSettings().Check(about)
		if _, err := readHome(f.Home); err != nil {
			about.Wrong("home", "home: %v", err)
		}
		err = about.Err()
	}
	f.Listen = cmp.Or(f.Listen, ":7379").WithHost("127.0.0.1")
	f.Timeout = cmp.Or(f.Timeout, gatewayTimeout)
	return f, cli.Usage(err)
}

// readHome parses a gateway's setting for client.Config.Home. The empty text means none.
func readHome(text string) (crypto.PublicKey, error) {
	if text == "" {
		return crypto.PublicKey{}, nil
	}
	return crypto.ReadPublic(text)
}
