package setup_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport"
)

// fetch returns the status code and the body of a route, or the error.
func fetch(secure *tls.Config, url string) string {
	c := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	res, err := c.Get(url)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return fmt.Sprintf("%d %s", res.StatusCode, body)
}

func TestMetricsOfTheApplication(t *testing.T) {
	n := nodeWithPage(t)
	url := "http://" + string(n.Settings.Admin) + "/metrics"
	app := struct {
		pbft.Application
		prometheus.Collector
	}{says(""), prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "accounts"}, func() float64 { return 7 })}
	require.NoError(t, n.Run(t.Context(), func() (pbft.Config, error) {
		return pbft.Config{Application: app, Logger: slog.New(slog.DiscardHandler)}, nil
	}, func(r *pbft.Replica) {
		assert.Contains(t, fetch(nil, url), "\naccounts 7\n")
		assert.NoError(t, r.Close())
		page := fetch(nil, url)
		assert.Contains(t, page, "twothirds_stopped")
		assert.NotContains(t, page, "accounts", "the program may have closed the application")
	}, setup.Fields))
}

// The server of Run answers in each step of a start and across a restart, and frees its port at the end.
func TestAdminDuringStartAndRestart(t *testing.T) {
	n := nodeWithPage(t)
	url, starts, status := "http://"+string(n.Settings.Admin), 0, make(chan string, 1)
	starting := func(step string) {
		require.Equal(t, "200 ok\n", fetch(nil, url+"/livez"))
		require.Contains(t, fetch(nil, url+"/readyz/started"), "503 [-]started failed: the replica is starting: "+step)
		require.Regexp(t, "^200 ", fetch(nil, url+"/metrics"))
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	require.NoError(t, n.Run(ctx, func() (pbft.Config, error) {
		starting("creating the application")
		cfg := pbft.Config{Application: says(""), Logger: slog.New(slog.DiscardHandler)}
		starts++
		if starts == 1 {
			go func() { status <- fetch(nil, url+"/status") }()
			cfg.Connect = func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) {
				starting("restoring the state and replaying the log")
				return nil, pbft.ErrStartAgain
			}
		}
		return cfg, nil
	}, func(r *pbft.Replica) {
		require.Regexp(t, `^200 \{\n  "replica":1,`, <-status)
		require.Equal(t, "200 ok\n", fetch(nil, url+"/livez"))
		require.Regexp(t, `(?s)^503 .*\[\+\]started ok\n\[-\]quorum failed: replicas \[0 2 3\]`, fetch(nil, url+"/readyz"))
		require.NoError(t, r.Close())
		require.Regexp(t, `(?s)^503 .*\[-\]running failed`, fetch(nil, url+"/livez"))
	}, setup.Fields))
	require.Equal(t, 2, starts)
	l, err := net.Listen("tcp", string(n.Settings.Admin))
	require.NoError(t, err)
	require.NoError(t, l.Close())
}

// A replica that waits until its key is a member is live, and says what it waits for.
func TestAdminWhileJoining(t *testing.T) {
	n := nodeWithPage(t)
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	member, err := net.Listen("tcp", "127.0.0.1:0") // it never answers
	require.NoError(t, err)
	defer member.Close()
	dir := t.TempDir()
	require.NoError(t, crypto.SaveKey(filepath.Join(dir, "key.pem"), key))
	text := fmt.Sprintf("genesis = %q\nkey = 'key.pem'\nlog = 'log'\njoin = %q\nadmin = %q\n", n.Settings.Genesis, member.Addr(), n.Settings.Admin)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "node.toml"), []byte(text), 0o600))
	n, err = setup.ReadNode(filepath.Join(dir, "node.toml"))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := n.Start(pbft.Config{Context: ctx, Bootstrap: true, Application: says(""), Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
		ended <- err
	}()
	url := "http://" + string(n.Settings.Admin)
	require.Eventually(t, func() bool {
		return len(ended) > 0 || strings.Contains(fetch(nil, url+"/readyz/started"), "waiting until its key is a member")
	}, time.Minute, 5*time.Millisecond)
	assert.Equal(t, "200 ok\n", fetch(nil, url+"/livez"))
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
}

// A replica that listens elsewhere than at its address as a member is not ready.
func TestAdminChecksOwnAddress(t *testing.T) {
	for listen, want := range map[configfile.Address]string{"": "200 ok", "127.0.0.1:0": "cannot reach itself"} {
		n := nodeWithPage(t)
		n.Settings.Listen = listen
		r, err := n.Start(pbft.Config{Application: says(""), Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
		require.NoError(t, err)
		assert.Eventually(t, func() bool {
			return strings.Contains(fetch(nil, "http://"+string(n.Settings.Admin)+"/readyz/own_address"), want)
		}, time.Minute, 5*time.Millisecond, want)
		require.NoError(t, r.Close())
	}
}

// selfSigned writes a certificate for loopback and its key to one file.
func selfSigned(t *testing.T, path string) tls.Certificate {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	require.NoError(t, os.WriteFile(path, text, 0o600))
	pair, err := tls.X509KeyPair(text, text)
	require.NoError(t, err)
	return pair
}

func TestAdminTLS(t *testing.T) {
	n, dir := nodeWithPage(t), t.TempDir()
	url, serverFile, caFile := "https://"+string(n.Settings.Admin), filepath.Join(dir, "server"), filepath.Join(dir, "ca")
	n.Settings.AdminCert, n.Settings.AdminKey, n.Settings.AdminClientCA = configfile.Path(serverFile), configfile.Path(serverFile), configfile.Path(caFile)
	cfg := pbft.Config{Application: says(""), Logger: slog.New(slog.DiscardHandler)}
	_, err := n.Start(cfg, setup.Fields)
	require.ErrorContains(t, err, "admin_tls_cert "+serverFile)

	server, known, stranger := selfSigned(t, serverFile), selfSigned(t, caFile), selfSigned(t, filepath.Join(dir, "stranger"))
	r, err := n.Start(cfg, setup.Fields)
	require.NoError(t, err)
	defer r.Close()
	as := func(client *tls.Certificate) *tls.Config {
		c := &tls.Config{RootCAs: x509.NewCertPool()}
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return client, nil }
		c.RootCAs.AddCert(server.Leaf)
		return c
	}
	anonymous := new(tls.Certificate)
	require.Regexp(t, "^200 ", fetch(as(&known), url+"/status"))
	require.Regexp(t, "^200 ", fetch(as(anonymous), url+"/livez"))
	for _, route := range []string{"/status", "/metrics", "/livez/../status"} {
		require.Regexp(t, "^403 ", fetch(as(anonymous), url+route), route)
	}
	require.NotRegexp(t, "^200 ", fetch(as(&stranger), url+"/status"))

	server = selfSigned(t, serverFile) // a renewal needs no restart
	require.Eventually(t, func() bool { return fetch(as(anonymous), url+"/livez") == "200 ok\n" }, time.Minute, 50*time.Millisecond)
}
