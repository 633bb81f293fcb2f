//go:build unix

package heavytests

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/registry/deed"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

// site is a cluster of the registry, with the files and the addresses for a gateway and for nginx.
type site struct {
	t              *testing.T
	dir            string
	cluster        *harness.Cluster
	client         *client.Client
	web            *http.Client // trusts cert.pem
	gateway, proxy string
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: t.TempDir()}
	s.run("go", "build", "-C", "../../..", "-o", s.dir, "./cmd/twothirds", "./examples/registry")
	s.run(s.path("twothirds"), "key", "--out", s.path("http.pem"))
	s.writeCertificate()
	ports, err := loopback.Listen(2)
	require.NoError(t, err)
	defer ports.Close()
	s.gateway, s.proxy = ports[0].Addr().String(), ports[1].Addr().String()

	s.cluster, err = harness.Open(t.Context(), harness.Config{Program: s.path("registry"), Args: []string{"--config", "{config}"}, Replicas: 4})
	require.NoError(t, err)
	t.Cleanup(func() { s.cluster.Close(false) })
	for id := range 4 {
		require.NoError(t, s.cluster.Start(id))
	}
	s.client, err = twothirds.Dial(s.cluster.Genesis(), client.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { s.client.Close() })
	return s
}

// tool finds a program. Without it, it skips the test, or fails it in CI.
func tool(t *testing.T, name string) string {
	path, err := exec.LookPath(name)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + name)
	}
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("install %s to run this test", name)
	}
	require.NoError(t, err)
	return path
}

func readText(t require.TestingT, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) write(name string, text []byte) {
	require.NoError(s.t, os.WriteFile(s.path(name), text, 0o600))
}

func (s *site) writeCertificate() {
	source := httptest.NewTLSServer(nil)
	source.Close()
	s.web = source.Client()
	key, err := x509.MarshalPKCS8PrivateKey(source.TLS.Certificates[0].PrivateKey)
	require.NoError(s.t, err)
	s.write("cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: source.Certificate().Raw}))
	s.write("cert-key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
}

func (s *site) run(program string, args ...string) {
	out, err := exec.CommandContext(s.t.Context(), program, args...).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}

// start runs a program that trusts cert.pem, with its output in a file of the site.
func (s *site) start(output, program string, args ...string) *harness.Process {
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+s.path("cert.pem"), "NODE_EXTRA_CA_CERTS="+s.path("cert.pem"), "NODE_NO_WARNINGS=1")
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{Output: s.path(output)})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = p.Kill() })
	return p
}

func (s *site) startGateway(flags ...string) *harness.Process {
	args := []string{"http-gateway", "--genesis", s.cluster.Genesis(), "--key", s.path("http.pem"), "--dir", s.path("http"), "--listen", s.gateway}
	return s.start("gateway.out", s.path("twothirds"), append(args, flags...)...)
}

// startProxy runs the shipped configuration, with only its addresses and paths replaced. The edits are pairs of an old
// and a new text.
func (s *site) startProxy(nginx string, edits ...string) {
	shipped := strings.NewReplacer(edits...).Replace(readText(s.t, "../../../deploy/nginx/twothirds.conf"))
	for from, to := range map[string]string{"listen 443": "listen " + s.proxy, "127.0.0.1:7380": s.gateway, "/etc/twothirds": s.dir} {
		require.Contains(s.t, shipped, from)
		shipped = strings.ReplaceAll(shipped, from, to)
	}
	text := []byte("daemon off; master_process off; pid nginx.pid; events {} http { access_log off;\n")
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		text = fmt.Appendf(text, "%s_temp_path %[1]s;\n", kind)
	}
	s.write("nginx.conf", fmt.Append(text, shipped, "}"))
	s.start("nginx.out", nginx, "-e", "stderr", "-p", s.dir, "-c", s.path("nginx.conf"))
}

func (s *site) await(condition func(*assert.CollectT)) {
	s.t.Helper()
	require.EventuallyWithT(s.t, condition, time.Minute, 50*time.Millisecond)
}

func (s *site) awaitReady(address string) {
	s.await(func(t *assert.CollectT) {
		res, err := s.web.Get("https://" + address + "/readyz")
		require.NoError(t, err)
		defer res.Body.Close()
		require.Equal(t, http.StatusOK, res.StatusCode)
	})
}

// newDeed returns the operation that registers a new asset, and its event.
func (s *site) newDeed() (op []byte, event string) {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(s.t, err)
	d := deed.Deed{Asset: rand.Text(), Owner: key.Public()}
	op, err = d.Sign(key)
	require.NoError(s.t, err)
	return op, d.String()
}
