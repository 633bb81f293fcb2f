package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/httpgateway"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/origin"
	"github.com/twothirds-bft/twothirds/internal/base/secretfile"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/tlsfiles"
	"github.com/twothirds-bft/twothirds/metrics"
)

const httpGatewayHelp = `Run an HTTP gateway to any application until interrupted.

  POST /v1/operations    Execute the body. ?proof=true adds a proof.
  POST /v1/queries       Answer the body with a linearizable read.
  GET  /v1/events        Stream server-sent events, from ?after=CURSOR or Last-Event-ID.
  GET  /v1/openapi.json  Describe these routes and their errors.
  GET  /livez, /readyz, /metrics

The gateway is a client of the cluster, and the application sees its key for every caller. Each gateway needs
its own key. An address beyond loopback requires --tls-cert, --tls-key and --tokens.
Web pages can use the gateway only if it serves them (--static) or lists their origin (--allow-origin).

An operation that a user has signed may be repeated at any gateway. Any other needs an Idempotency-Key for
that, and the same gateway, which stores those keys in its own directory (--dir). The guide is docs/http.md.

A token is a bearer token or the password of basic authentication. In the file of tokens, # begins a comment line.
Only their owner may have access to that file and to --tls-key.
New tokens need a restart. The log names a token by the first 12 digits of: printf %s TOKEN | sha256sum

The gateway follows changes of members, and saves them in the epochs.toml beside the genesis.`

const tokenLengthMin = 16

type httpGatewayFlags struct {
	cfg                             httpgateway.Config
	genesis, key, listen, home      string
	tlsCert, tlsKey, tokens, static string
	storeMiB                        uint32
	bundle, quorumProofs            bool
	logging                         cli.LogFlags
}

func httpGatewayCommand() *cobra.Command { return new(httpGatewayFlags).command() }

func (f *httpGatewayFlags) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "http-gateway",
		Short:   "Run an HTTP gateway to any application",
		Long:    httpGatewayHelp,
		Example: "  twothirds key --out net/http.pem\n  twothirds http-gateway --genesis net/genesis.toml --key net/http.pem",
		Args:    cobra.NoArgs,
		PreRun:  cli.Serve,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.genesis, "genesis", "", "path to the cluster's genesis.toml (required)")
	flags.StringVar(&f.key, "key", "", "file with the gateway's private key (required)")
	flags.StringVar(&f.cfg.Dir, "dir", "", "directory that stores the idempotency keys; without it, requests with such a key are refused")
	flags.StringVar(&f.listen, "listen", "127.0.0.1:7380", "address to serve; without a host it is on loopback")
	flags.StringVar(&f.tlsCert, "tls-cert", "", "file with the certificate for HTTPS")
	flags.StringVar(&f.tlsKey, "tls-key", "", "file with the private key of that certificate")
	flags.StringVar(&f.tokens, "tokens", "", "file with the tokens that callers may present, one on each line")
	flags.StringVar(&f.static, "static", "", "directory of web pages to serve at /")
	flags.StringArrayVar(&f.cfg.AllowedOrigins, "allow-origin", nil, "`origin` whose web pages may use the gateway, such as https://shop.example; may be repeated")
	(*cli.Hosts)(&f.cfg.AllowedHosts).Add(cmd)
	flags.StringVar(&f.home, "home", "", "public key of a replica whose results are accepted alone; if it is faulty, they may be false")
	flags.DurationVar(&f.cfg.Timeout, "timeout", 10*time.Second, "how long a request waits for the cluster")
	flags.DurationVar(&f.cfg.KeyTTL, "idempotency-ttl", 24*time.Hour, "least time for which an idempotency key is remembered")
	flags.Uint32Var(&f.storeMiB, "idempotency-mib", 256, "size of the stored keys and responses at which new keys are refused")
	flags.IntVar(&f.cfg.CallsMax, "max-calls", 0, "operations and queries in flight; further ones wait (default: 64 to 512, by their memory)")
	flags.IntVar(&f.cfg.StreamsMax, "max-streams", 256, "open streams of events; further ones are refused")
	flags.IntVar(&f.cfg.CallerPercent, "token-share", 100, "percentage of --max-calls, --max-streams and --idempotency-mib that one token may use")
	flags.BoolVar(&f.bundle, "bundle", false, "let concurrent calls share a request and its signature; not for applications with an admission hook")
	flags.BoolVar(&f.quorumProofs, "quorum-proofs", false, "have a quorum sign each proof instead of f+1 members")
	f.logging.Add(cmd)
	for _, name := range []string{"genesis", "key"} {
		_ = cmd.MarkFlagRequired(name)
	}
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
	return cmd
}

func (f *httpGatewayFlags) run(cmd *cobra.Command) error {
	ctx := cmd.Context()
	secure, err := f.prepare()
	if err != nil {
		return cli.Usage(err)
	}
	home, err := readHome(f.home)
	if err != nil {
		return cli.Usage(fmt.Errorf("--home: %w", err))
	}
	cluster, err := loadServed(f.genesis, f.key)
	if err != nil {
		return err
	}
	log := f.logging.Queued(cmd)
	l, err := net.Listen("tcp", f.listen)
	if err != nil {
		return cli.NotStarted(fmt.Errorf("%w; try again, or set --listen to another address", err), false)
	}
	defer l.Close()
	c, err := twothirds.Dial(f.genesis, f.clientConfig(cluster.key, home, log))
	if err != nil {
		return cli.Usage(err)
	}
	defer c.Close()
	f.cfg.Client, f.cfg.Logger, f.cfg.KeyBytesMax = c, log, int64(f.storeMiB)<<20
	f.cfg.BodyBytesMax = min(cluster.Genesis.Limits().OpBytes, client.DefaultFrameBytesMax)
	f.cfg.Collectors = append(f.cfg.Collectors, metrics.NewCertificateCollector(secure.Stats))
	g, err := httpgateway.New(f.cfg)
	if err != nil {
		return cli.NotStarted(err, false)
	}
	log.Info("serving HTTP", "address", l.Addr().String(), "tls", secure != nil)
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { cluster.follow(ctx, c, log) })
	watching.Go(func() { secure.Watch(ctx, log) })
	return g.Serve(ctx, l, secure.Config())
}

func (f *httpGatewayFlags) clientConfig(key *crypto.PrivateKey, home crypto.PublicKey, log *slog.Logger) client.Config {
	return client.Config{Key: key, Home: home, Logger: log, Unbundled: !f.bundle, QuorumProofs: f.quorumProofs}
}

// prepare checks the flags, and reads the files that concern callers.
func (f *httpGatewayFlags) prepare() (secure *tlsfiles.Server, err error) {
	if min(f.cfg.Timeout, f.cfg.KeyTTL) <= 0 || f.cfg.CallsMax < 0 || f.cfg.StreamsMax <= 0 || f.storeMiB == 0 {
		return nil, errors.New("--timeout, --idempotency-ttl, --idempotency-mib and --max-streams must be positive, and --max-calls must not be negative")
	}
	if share := f.cfg.CallerPercent; share < 1 || share > 100 || share < 100 && f.tokens == "" {
		return nil, errors.New("--token-share must be a percentage from 1 to 100, and needs --tokens")
	}
	if err := origin.Check(f.cfg.AllowedOrigins...); err != nil {
		return nil, fmt.Errorf("--allow-origin: %w", err)
	}
	if _, _, err := net.SplitHostPort(f.listen); err != nil {
		return nil, fmt.Errorf("--listen: %w; write HOST:PORT", err)
	}
	address := configfile.Address(f.listen).WithHost("127.0.0.1")
	f.listen = string(address)
	if !address.Loopback() && (f.tlsCert == "" || f.tokens == "") {
		return nil, fmt.Errorf("--listen %s is not a loopback address, so it needs --tls-cert, --tls-key and --tokens", address)
	}
	if f.tlsCert != "" {
		if secure, err = tlsfiles.Load(f.tlsCert, f.tlsKey); err != nil {
			return nil, fmt.Errorf("--tls-cert %s and --tls-key %s: %w", f.tlsCert, f.tlsKey, err)
		}
	}
	if f.tokens != "" {
		f.cfg.Caller = func(r *http.Request) string { return fmt.Sprintf("%.6x", hashOfToken(r)) }
		if f.cfg.Authorize, err = readTokens(f.tokens); err != nil {
			return nil, fmt.Errorf("--tokens: %w", err)
		}
	}
	if f.static != "" {
		for _, secret := range []string{f.key, f.tlsKey, f.tokens, f.cfg.Dir} {
			if secret != "" && liesIn(secret, f.static) {
				return nil, fmt.Errorf("--static %s would publish %s; give the pages a directory of their own", f.static, secret)
			}
		}
		root, err := os.OpenRoot(f.static)
		if err != nil {
			return nil, fmt.Errorf("--static: %w", err)
		}
		f.cfg.Static = root.FS()
	}
	return secure, nil
}

// liesIn reports whether a path, which need not exist, is dir or below it.
func liesIn(path, dir string) bool {
	outer, _ := os.Stat(dir)
	path, _ = filepath.Abs(path)
	for last := ""; path != last; last, path = path, filepath.Dir(path) {
		if target, err := filepath.EvalSymlinks(path); err == nil {
			path = target
		}
		if info, _ := os.Stat(path); os.SameFile(info, outer) {
			return true
		}
	}
	return false
}

// readTokens returns a check that a request has one of the tokens in a file.
func readTokens(file string) (func(*http.Request) bool, error) {
	text, err := configfile.Open(file, configfile.Large)
	if err != nil {
		return nil, err
	}
	if err := secretfile.Check(file); err != nil {
		return nil, err
	}
	valid := make(map[[sha256.Size]byte]bool) // hashed, so that the time of a lookup reveals nothing
	for i, line := range strings.Split(string(text), "\n") {
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0][0] == '#':
		case len(words) > 1 || len(words[0]) < tokenLengthMin:
			return nil, fmt.Errorf("%s, line %d: a token is one word of at least %d characters; make one with: openssl rand -hex 32", file, i+1, tokenLengthMin)
		default:
			valid[sha256.Sum256([]byte(words[0]))] = true
		}
	}
	if len(valid) == 0 {
		return nil, fmt.Errorf("%s has no token; make one with: openssl rand -hex 32", file)
	}
	return func(r *http.Request) bool { return valid[hashOfToken(r)] }, nil
}

// hashOfToken hashes a request's token. That may also be the password of basic authentication, because a browser's
// EventSource cannot set a header.
func hashOfToken(r *http.Request) [sha256.Size]byte {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		_, token, _ = r.BasicAuth()
	}
	return sha256.Sum256([]byte(token))
}
