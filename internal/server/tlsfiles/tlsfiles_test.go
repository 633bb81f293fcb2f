package tlsfiles

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const day = 24 * time.Hour

// issue returns a certificate that is valid between two times, which count from now, and its key.
func issue(t *testing.T, name string, from, to time.Duration) (cert, key string) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to)}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	cert = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}))
	key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
	return cert, key
}

// watched is a server whose files are watched in virtual time. Its first certificate is also its clients' authority.
type watched struct {
	*Server
	t   *testing.T
	dir string
}

func watch(t *testing.T, cert, key string) *watched {
	w := &watched{t: t, dir: t.TempDir()}
	w.write("cert", cert)
	w.write("key", key)
	w.write("ca", cert)
	log, err := os.Create(w.path("log"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	w.Server, err = Load(w.path("cert"), w.path("key"))
	require.NoError(t, err)
	require.NoError(t, w.VerifyClients(w.path("ca")))
	go w.Watch(t.Context(), slog.New(slog.NewTextHandler(log, nil)))
	w.pass(0)
	return w
}

func (w *watched) path(name string) string { return filepath.Join(w.dir, name) }

func (w *watched) write(name, text string) {
	require.NoError(w.t, os.WriteFile(w.path(name), []byte(text), 0o600))
}

func (w *watched) pass(d time.Duration) {
	synctest.Sleep(d)
}

func (w *watched) logged(text string) int {
	log, err := os.ReadFile(w.path("log"))
	require.NoError(w.t, err)
	return strings.Count(string(log), text)
}

func (w *watched) served() string {
	pair, err := w.Config().GetCertificate(nil)
	require.NoError(w.t, err)
	return pair.Leaf.Subject.CommonName
}

func TestFailedRenewalIsReportedWithoutAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cert, key := issue(t, "old", 0, day)
		w := watch(t, cert, key)
		cert, key = issue(t, "new", 0, day)

		w.write("cert", cert)
		w.pass(15 * time.Minute)
		require.Equal(t, 2, w.logged("cannot reload"))
		require.EqualValues(t, 900, w.Stats()[0].ReloadFailures)
		require.Equal(t, "old", w.served())

		w.write("key", key)
		w.pass(time.Minute)
		require.Equal(t, 1, w.logged("usable again"))
		require.Equal(t, "new", w.served())
	})
}

func TestRenewalWaitsUntilItIsValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cert, key := issue(t, "old", 0, day)
		w := watch(t, cert, key)
		cert, key = issue(t, "early", time.Minute, day)

		w.write("cert", cert)
		w.write("key", key)
		w.pass(time.Second)
		require.Equal(t, "old", w.served())

		w.pass(time.Minute)
		require.Equal(t, "early", w.served())
	})
}

func TestExpiryIsAnnounced(t *testing.T) {
	for lifetime, notice := range map[time.Duration]time.Duration{10 * time.Hour: time.Hour, 90 * day: 9 * day, 3650 * day: 30 * day} {
		synctest.Test(t, func(t *testing.T) {
			end := notice + 5*time.Second
			cert, key := issue(t, "server", end-lifetime, end)
			w := watch(t, cert, key)
			require.Zero(t, w.logged("level="))

			w.pass(10 * time.Second)
			require.Equal(t, 2, w.logged("about to expire"), "as the server's, and as the authority")
			require.True(t, w.Stats()[0].Expiring)
		})
	}
}

func TestExpiredCertificateSpoilsAChainButNoBundle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cert, key := issue(t, "server", 0, day)
		expired, _ := issue(t, "intermediate", -2*day, -day)

		w := watch(t, cert+expired, key)

		require.Equal(t, 1, w.logged("has expired"))
		require.True(t, w.Stats()[0].Expiring)
		require.False(t, w.Stats()[1].Expiring)
	})
}

func TestAuthoritiesAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cert, key := issue(t, "old", 0, day)
		w := watch(t, cert, key)
		authority, _ := issue(t, "new", 0, day)
		want := x509.NewCertPool()
		want.AppendCertsFromPEM([]byte(authority))

		for _, text := range []string{authority, ""} {
			w.write("ca", text)
			w.pass(time.Second)
			config, err := w.Config().GetConfigForClient(nil)
			require.NoError(t, err)
			require.True(t, want.Equal(config.ClientCAs))
			require.True(t, config.SessionTicketsDisabled, "a session must not outlast its authority")
		}
		require.Equal(t, 1, w.logged("cannot reload"))
	})
}

func TestFutureCertificateSpoilsAChainButNoBundle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cert, key := issue(t, "old", 0, day)
		w := watch(t, cert, key)
		future, key := issue(t, "future", time.Hour, 2*day)

		w.write("cert", future+cert)
		w.write("key", key)
		w.write("ca", future+cert)
		w.pass(time.Second)

		require.Zero(t, w.Stats()[1].ReloadFailures)
		require.False(t, w.Stats()[1].Expiring)
		require.Equal(t, "old", w.served())
	})
}

// A full disk can cut a file off after its first certificate.
func TestTruncatedRenewalIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, key := issue(t, "old", 0, day)
		w := watch(t, old, key)
		cert, key := issue(t, "new", 0, day)

		w.write("cert", cert+old[:100])
		w.write("key", key)
		w.write("ca", cert+old[:100])
		w.pass(time.Second)

		require.Equal(t, "old", w.served())
		require.Equal(t, 2, w.logged("is truncated"))
	})
}

// If the server's clock is behind, its clients may accept the new certificate already.
func TestExpiredCertificateIsNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cert, key := issue(t, "expired", -2*day, -day)
		w := watch(t, cert, key)
		cert, key = issue(t, "early", time.Minute, day)

		w.write("cert", cert)
		w.write("key", key)
		w.pass(time.Second)

		require.Equal(t, "early", w.served())
	})
}

func TestKeyMustBePrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("modes are not checked")
	}
	synctest.Test(t, func(t *testing.T) {
		cert, key := issue(t, "old", 0, day)
		w := watch(t, cert, key)
		require.NoError(t, os.Chmod(w.path("cert"), 0o644))
		require.NoError(t, os.Chmod(w.path("key"), 0o644))

		_, err := Load(w.path("cert"), w.path("key"))
		require.ErrorContains(t, err, "chmod 600")

		cert, key = issue(t, "new", 0, day)
		w.write("cert", cert)
		w.write("key", key)
		w.pass(time.Minute)
		require.Equal(t, 1, w.logged("chmod 600"))
		require.Equal(t, "old", w.served())

		require.NoError(t, os.Chmod(w.path("key"), 0o600))
		w.pass(time.Minute)
		require.Equal(t, "new", w.served())
	})
}
