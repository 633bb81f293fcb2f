package admin_test

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// request returns a request from loopback to localhost, with one more header.
func request(route, header string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "http://localhost:7700"+route, nil)
	r.RemoteAddr = "127.0.0.1:50000"
	name, value, _ := strings.Cut(header, ": ")
	switch name {
	case "Host":
		r.Host = value
	case "From":
		r.RemoteAddr = value
	default:
		r.Header.Set(name, value)
	}
	return r
}

func TestCheckCaller(t *testing.T) {
	hosts := []string{"Proxy.example", "[2001:db8::1]"}
	for header, admitted := range map[string]bool{
		"Host: LOCALHOST":               true,
		"Host: 127.0.0.2:7700":          true,
		"Host: [::1]:7700":              true,
		"Host: ":                        true,
		"Host: proxy.example:443":       true,
		"Host: [2001:db8::1]:443":       true,
		"Sec-Fetch-Site: none":          true,
		"Sec-Fetch-Site: same-origin":   true,
		"Origin: http://localhost:7700": true,
		"Host: other.example:7700":      false,
		"Host: localhost.example":       false,
		"Host: a.proxy.example":         false,
		"Host: 0.0.0.0:7700":            false,
		"Host: [::ffff:7f00:1]:7700":    false,
		"Sec-Fetch-Site: cross-site":    false,
		"Sec-Fetch-Site: same-site":     false,
		"Origin: http://localhost:8080": false,
		"Origin: null":                  false,
	} {
		r := request("/status", header)

		err := admin.CheckCaller(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, r, hosts)

		require.Equal(t, admitted, err == nil, header)
		require.NoError(t, admin.CheckCaller(&net.TCPAddr{IP: net.IPv4zero}, r, nil), "probes and scrapes come under any name")
	}
}

// indiscreet is an application whose panic quotes an operation.
type indiscreet struct{}

func (indiscreet) Execute(b *pbft.Block) [][]byte {
	for _, op := range b.Ops {
		panic(string(op.Data))
	}
	return nil
}

func (indiscreet) Digest() pbft.Digest { return pbft.Digest{} }

func TestOnlyLocalCallersReadUsersData(t *testing.T) {
	const secret = "ada@example.com"
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 1))
	n, err := setup.ReadNode(filepath.Join(dir, "replica0", "node.toml"))
	require.NoError(t, err)
	replica, err := n.Start(pbft.Config{Application: indiscreet{}, Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
	require.NoError(t, err)
	defer replica.Close()
	_, _ = replica.Submit(t.Context(), []byte(secret))
	<-replica.Done()
	h := admin.New(admin.Config{Replica: func() *pbft.Replica { return replica }})

	for header, shown := range map[string]bool{
		"Sec-Fetch-Site: none":       true,
		"From: 192.0.2.1:50000":      false,
		"Host: proxy.example":        false,
		"X-Forwarded-For: 192.0.2.1": false,
		"Sec-Fetch-Site: cross-site": false,
	} {
		for _, route := range []string{"/status", "/livez", "/readyz"} {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, request(route, header))
			require.Equal(t, shown, strings.Contains(w.Body.String(), secret), "%s with %s: %s", route, header, w.Body)
		}
	}
}
