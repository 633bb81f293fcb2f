package httpgateway

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// Without Config.Authorize, both the Host header and the peer must be on loopback. With it, only the credentials count,
// and probes need none.
func TestWhoMayCall(t *testing.T) {
	const local, foreign = "127.0.0.1:1", "192.0.2.1:1"
	const api = "/v1/openapi.json"
	for name, tc := range map[string]struct {
		authorize               func(*http.Request) bool
		path, host, peer, token string
		want                    int
	}{
		"local":             {nil, api, "localhost", local, "", http.StatusOK},
		"foreign host":      {nil, api, "gateway.example", local, "", http.StatusForbidden},
		"no host":           {nil, api, "", local, "", http.StatusForbidden},
		"foreign peer":      {nil, api, "localhost", foreign, "", http.StatusForbidden},
		"no peer":           {nil, api, "localhost", "", "", http.StatusForbidden},
		"foreign probe":     {nil, "/livez", "localhost", foreign, "", http.StatusForbidden},
		"token":             {hasToken, api, "gateway.example", foreign, "token", http.StatusOK},
		"wrong token":       {hasToken, api, "gateway.example", foreign, "other", http.StatusUnauthorized},
		"local, no token":   {hasToken, api, "localhost", local, "", http.StatusUnauthorized},
		"probe, no token":   {hasToken, "/livez", "gateway.example", foreign, "", http.StatusOK},
		"metrics, no token": {hasToken, "/metrics", "gateway.example", foreign, "", http.StatusUnauthorized},
	} {
		simulate(t, Config{Authorize: tc.authorize}, func(t *testing.T, r *rig) {
			r.g.admin = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
			req := httptest.NewRequest(http.MethodGet, tc.path, nil)
			req.Host, req.RemoteAddr = tc.host, tc.peer
			req.Header.Set("Authorization", tc.token)
			res := httptest.NewRecorder()

			r.g.ServeHTTP(res, req)

			require.Equal(t, tc.want, res.Code, name)
		})
	}
}
