package httpgateway

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/pbft"
)

// attemptTime is how long a caller of a flood keeps a request open. It is less than patience, so only a full budget
// makes the gateway refuse the caller as too slow.
const attemptTime = patience * 4 / 5

// TestPeakMemory fills the default limits of a gateway process, and logs its peak resident memory. The soft limits are
// those that the command derives in a cgroup of the size that docs/http.md advises. Setting them directly needs no
// privileges.
//
//	TWOTHIRDS_LONG=1 go test ./httpgateway -run TestPeakMemory -v
func TestPeakMemory(t *testing.T) {
	longtest.Only(t)
	program := filepath.Join(t.TempDir(), "twothirds")
	runCommand(t, "go", "build", "-o", program, "../cmd/twothirds")
	for _, c := range []struct {
		scheme, softLimit string
		advisedMiB        int
	}{{"http", "off", 0}, {"http", "128MiB", 256}, {"https", "off", 0}, {"https", "384MiB", 512}} {
		t.Run(c.scheme+"-"+c.softLimit, func(t *testing.T) {
			t.Setenv("GOMEMLIMIT", c.softLimit)
			p := startProcess(t, program, c.scheme)
			idle := p.peakMiB()

			p.fillLimits()

			peak := p.peakMiB()
			t.Logf("resident memory: %d MiB at the start, %d MiB at the peak", idle, peak)
			if c.advisedMiB > 0 {
				require.Less(t, peak, c.advisedMiB)
			}
		})
	}
}

// fillLimits adds one kind of caller after another until all limits are reached at once, and then keeps up the load.
// Each caller hangs up after attemptTime, so the limits are never reached on a host that is too busy to connect all
// callers in that time.
func (p *process) fillLimits() {
	// JSON takes six bytes for each of these, so the sockets' buffers cannot absorb a response.
	long := strings.Repeat("\x00", 63<<10)
	p.flood(8, operations, long, 0)
	p.await(map[string]int{`requests_total{route="operations"}`: 8})

	p.flood(bufferedMax/len(long)+16, queries, long, 1) // too few to reach the limit on connections
	p.await(map[string]int{`problems_total{type="too-slow"}`: 1})

	p.flood(defaultStreamsMax+16, events, "", 0)
	p.await(map[string]int{"streams": defaultStreamsMax})

	p.fillCallsAndConnections(long)

	// This is the length of the measurement. The callers repeat their requests meanwhile, so the peak includes their garbage.
	time.Sleep(2 * attemptTime)
}

// fillCallsAndConnections pauses the application, so that the calls stay in flight while the other callers connect.
// Otherwise the calls would end within a second, and all limits would be reached at once only by chance.
func (p *process) fillCallsAndConnections(long string) {
	p.pause.Lock()
	defer p.pause.Unlock()

	p.flood(2*defaultCallsMax, operations, long, 0)
	p.flood(2*defaultCallsMax, queries, long, 0)
	p.await(map[string]int{"calls": defaultCallsMax})

	p.flood(waitingMax/2, queries, long[:smallBytes-1], 1)
	p.flood(waitingMax/4, "GET /livez", "", 0) // these connections then stay idle
	p.await(map[string]int{
		"calls": defaultCallsMax, "streams": defaultStreamsMax, "connections": defaultCallsMax + defaultStreamsMax + waitingMax,
	})
}

// pausableEcho executes nothing while pause is locked.
type pausableEcho struct {
	echo

	pause *sync.RWMutex
}

func (a *pausableEcho) Execute(b *pbft.Block) [][]byte {
	a.pause.RLock()
	defer a.pause.RUnlock()
	return a.echo.Execute(b)
}

// process is the command http-gateway, with a cluster of its own.
type process struct {
	t     *testing.T
	pid   int
	url   string
	pause *sync.RWMutex // of the replicas' applications
}

func startProcess(t *testing.T, program, scheme string) *process {
	pause := new(sync.RWMutex)
	dir, _ := startClusterOf(t, func() pbft.Application { return &pausableEcho{pause: pause} }, strings.Clone)
	key := filepath.Join(dir, "http.pem")
	runCommand(t, program, "key", "--out", key)
	ports, err := loopback.Listen(1)
	require.NoError(t, err)
	ports.Close()
	address := ports[0].Addr().String()
	args := []string{"http-gateway", "--genesis", filepath.Join(dir, "genesis.toml"), "--key", key, "--listen", address}
	if scheme == "https" {
		file := writeCertificate(t)
		args = append(args, "--tls-cert", file, "--tls-key", file)
	}
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	child, err := harness.StartProcess(cmd, harness.ProcessOptions{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = child.Kill() })
	p := &process{t: t, pid: child.Pid(), url: scheme + "://" + address, pause: pause}
	p.await(map[string]int{"connections": 1})
	return p
}

func runCommand(t *testing.T, name string, args ...string) {
	output, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// writeCertificate returns a file with a certificate and its key.
func writeCertificate(t *testing.T) string {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	file := filepath.Join(t.TempDir(), "tls.pem")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	return file
}

// flood starts callers that repeat a request with a long header until the test ends, each on its own connection. They
// read no response, and their Content-Length exceeds the body by unsent bytes.
func (p *process) flood(callers int, route, body string, unsent int) {
	method, path, _ := strings.Cut(route, " ")
	template, err := http.NewRequestWithContext(p.t.Context(), method, p.url+path, nil)
	require.NoError(p.t, err)
	template.Header.Set("Padding", strings.Repeat("X", headerBytesMax-1<<10))
	template.ContentLength = int64(len(body) + unsent)
	attempt := func(transport *http.Transport) {
		ctx, cancel := context.WithTimeout(p.t.Context(), attemptTime)
		defer cancel()
		req := template.WithContext(ctx)
		if body != "" {
			rest, end := io.Pipe()
			context.AfterFunc(ctx, func() { _ = end.Close() })
			req.Body = io.NopCloser(io.MultiReader(strings.NewReader(body), io.LimitReader(rest, int64(unsent))))
		}
		res, err := transport.RoundTrip(req)
		<-ctx.Done()
		if err == nil {
			_ = res.Body.Close()
		}
	}
	var running sync.WaitGroup
	p.t.Cleanup(running.Wait)
	for range callers {
		running.Go(func() {
			transport := narrowTransport()
			for p.t.Context().Err() == nil {
				attempt(transport)
			}
		})
	}
}

// narrowTransport takes little of a response that is not read. It uses Ethernet's segment size, because with that of
// loopback, Linux would buffer megabytes for the gateway.
func narrowTransport() *http.Transport {
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460)
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 8<<10)
		})
	}}
	return &http.Transport{
		DialContext: dialer.DialContext, ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}},
		HTTP2:           &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}
}

// await waits until one reading of the gateway's metrics has at least these values.
func (p *process) await(least map[string]int) {
	monitor := http.Client{Transport: narrowTransport(), Timeout: patience}
	defer monitor.CloseIdleConnections()
	require.EventuallyWithT(p.t, func(t *assert.CollectT) {
		res, err := monitor.Get(p.url + "/metrics")
		require.NoError(t, err)
		defer res.Body.Close()
		require.Equal(t, res.TLS != nil, res.ProtoMajor == 2, "TLS must lead to HTTP/2")
		text, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		for name, want := range least {
			assert.GreaterOrEqual(t, numberAfter(t, text, "twothirds_http_"+name+" "), want, name)
		}
	}, time.Minute, 50*time.Millisecond)
}

func (p *process) peakMiB() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.pid))
	require.NoError(p.t, err)
	return numberAfter(p.t, status, "VmHWM:") >> 10
}

// numberAfter returns the number on the line that begins with a label.
func numberAfter(t require.TestingT, text []byte, label string) (n int) {
	_, rest, _ := strings.Cut(string(text), "\n"+label)
	_, err := fmt.Sscan(rest, &n)
	require.NoError(t, err, label)
	return n
}
