//go:build unix

package heavytests

import (
	"context"
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
)

// statusAtProxy gives up before nginx's default timeout of a minute.
func (s *site) statusAtProxy(t require.TestingT, method, path string) int {
	ctx, cancel := context.WithTimeout(s.t.Context(), 50*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "https://"+s.proxy+path, strings.NewReader("totals"))
	require.NoError(t, err)
	res, err := s.web.Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	return res.StatusCode
}

// The real gateway is a backup, so it answers only once nginx has counted a failure of the hanging one.
func TestNginxLeavesAHangingGateway(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	nginx, s := tool(t, "nginx"), newSite(t)
	hanging := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			<-t.Context().Done()
		}
	}))
	t.Cleanup(hanging.Close)
	s.startGateway()
	s.startProxy(nginx, ":7380;", ":7380 backup max_fails=0; server "+hanging.Listener.Addr().String()+" fail_timeout=1h;")
	s.awaitReady(s.proxy)

	require.Equal(t, http.StatusGatewayTimeout, s.statusAtProxy(t, http.MethodPost, "/v1/operations"))
	s.await(func(t *assert.CollectT) {
		require.Equal(t, http.StatusOK, s.statusAtProxy(t, http.MethodPost, "/v1/queries"))
	})
}

const loginProgram = `
import assert from "node:assert/strict";
import { Client, keySigner } from "twothirds-verifier/dist/twothirds-verifier.js";

const signer = keySigner(new Uint8Array(32));
const connect = (token) => new Client({ gateways: [{ url: process.argv[2], token }], deployment: "a", signer, timeout: 120_000 });
const totals = (token) => connect(token).queryBytes("totals", { anonymous: true });

await totals("session");
for await (const _ of connect("session").events()) break;
await assert.rejects(totals("expired"), { problem: "unauthorized" });
await assert.rejects(connect().events().next(), { problem: "unauthorized" });
await assert.rejects(connect("session").queryBytes("", { anonymous: true }), { refusal: /./ });
`

// The guide's login admits a user of the packed client, and no stranger.
func TestNginxAdmitsOnlyUsersWithALogin(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	nginx, s := tool(t, "nginx"), newSite(t)
	s.installPackedClient()
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer session" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(login.Close)
	token := rand.Text()
	s.write("tokens", []byte(token))
	s.register(1)
	s.startGateway("--tokens", s.path("tokens"))
	recipe := readText(t, "../../../deploy/nginx/login.inc")
	recipe = strings.NewReplacer("GATEWAY_TOKEN", token, "http://127.0.0.1:4180", login.URL).Replace(recipe)
	s.startProxy(nginx, "server {", "server {\n"+recipe)

	s.write("login.mjs", []byte(loginProgram))
	err := s.start("node.out", "node", s.path("login.mjs"), "https://"+s.proxy).Wait()

	require.NoError(t, err, readText(t, s.path("node.out")))
	require.Equal(t, http.StatusUnauthorized, s.statusAtProxy(t, http.MethodPost, "/v1/operations"))
	require.Equal(t, http.StatusMethodNotAllowed, s.statusAtProxy(t, http.MethodOptions, "/v1/operations"))
	require.Equal(t, http.StatusNotFound, s.statusAtProxy(t, http.MethodGet, "/metrics"))
}

// installPackedClient installs the TypeScript package as its README says, and checks its licence.
func (s *site) installPackedClient() {
	source := npmtest.Install(s.t, "../../../verifier")
	npmtest.Run(s.t, source, "pack")
	packed, err := filepath.Glob(filepath.Join(source, "*.tgz"))
	require.NoError(s.t, err)
	require.NotEmpty(s.t, packed)
	newest := packed[len(packed)-1]
	s.write("package.json", []byte("{}"))
	npmtest.Run(s.t, s.dir, "install", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund", newest)

	require.Equal(s.t, readText(s.t, "../../../LICENSE"), readText(s.t, s.path("node_modules/twothirds-verifier/LICENSE")))
}
