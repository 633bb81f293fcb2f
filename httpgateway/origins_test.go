package httpgateway

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
)

const (
	shop        = "https://shop.example"
	fromShop    = "Origin: " + shop
	allowOrigin = "Access-Control-Allow-Origin"
)

func TestListedOriginReadsResultsProblemsAndStreams(t *testing.T) {
	simulate(t, Config{AllowedOrigins: []string{shop}, BodyBytesMax: 1}, func(t *testing.T, r *rig) {
		stream := r.send(events, "", fromShop).header()
		require.Equal(t, http.StatusOK, stream.StatusCode)

		for _, res := range []*http.Response{
			stream,
			r.send(operations, "a", fromShop, "Sec-Fetch-Site: cross-site").gets("a").res,
			r.send(queries, "ab", fromShop).fails(tooLarge).res,
		} {
			require.Equal(t, shop, res.Header.Get(allowOrigin))
			require.Equal(t, "Origin", res.Header.Get("Vary"))
			require.Empty(t, res.Header.Get("Access-Control-Allow-Credentials"))
		}
	})
}

func TestListedOriginOpensNothingElse(t *testing.T) {
	simulate(t, Config{AllowedOrigins: []string{shop}}, func(t *testing.T, r *rig) {
		for _, route := range []string{operations, events, "OPTIONS /v1/operations"} {
			for _, other := range []string{"null", "http://shop.example", shop + ":8443", shop + ".example"} {
				res := r.send(route, "", "Origin: "+other).fails(forbidden).res
				require.Empty(t, res.Header.Get(allowOrigin))
			}
			r.send(route, "", "Host: gateway.example", fromShop).fails(forbidden)
		}
		require.Empty(t, r.send("GET /page", "", fromShop).fails(notFound).res.Header.Get(allowOrigin))
		require.Zero(t, r.submitted.Load())
	})
}

func TestOnlyPreflightsNeedNoToken(t *testing.T) {
	simulate(t, Config{AllowedOrigins: []string{shop}, Authorize: hasToken}, func(t *testing.T, r *rig) {
		res := r.send("OPTIONS /v1/operations", "a", fromShop, "Access-Control-Request-Method: POST").reply().res

		require.Equal(t, http.StatusNoContent, res.StatusCode)
		require.Equal(t, shop, res.Header.Get(allowOrigin))
		require.Contains(t, res.Header.Get("Access-Control-Allow-Headers"), "Authorization")
		require.Equal(t, shop, r.send(operations, "a", fromShop).fails(unauthorized).res.Header.Get(allowOrigin))
		r.send("OPTIONS /metrics", "", fromShop).fails(unauthorized)
		require.Zero(t, r.submitted.Load())
	})
}

func TestListedOriginHasNoAmbientCredentials(t *testing.T) {
	hasAny := func(r *http.Request) bool {
		return r.Header.Get("Authorization")+r.Header.Get("Cookie") != "" || r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	}
	simulate(t, Config{AllowedOrigins: []string{shop}, Authorize: hasAny}, func(t *testing.T, r *rig) {
		r.send(operations, "a", fromShop, "Authorization: Bearer token").gets("a")
		for _, ambient := range []string{"Authorization: Basic OnRva2Vu", "Cookie: session=1"} {
			r.send(operations, "a", fromShop, ambient).fails(unauthorized)
			r.send(operations, "a", "Host: shop.example", fromShop, ambient).gets("a") // the gateway's own page
		}

		req, res := httptest.NewRequest(http.MethodPost, "/v1/operations", nil), httptest.NewRecorder()
		req.Header.Set("Origin", shop)
		req.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}
		r.g.ServeHTTP(res, req)
		require.Equal(t, http.StatusUnauthorized, res.Code)
	})
}

func TestWildcardIsNoOrigin(t *testing.T) {
	_, err := open(Config{AllowedOrigins: []string{"*"}}, new(fake))
	require.ErrorContains(t, err, "Config.AllowedOrigins")
}

func TestPageWithoutTLSHasAnotherOrigin(t *testing.T) {
	for gateway, want := range map[string]bool{"https://shop.example": true, "http://shop.example": false} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, gateway, nil)
		r.Header.Set("Origin", "http://shop.example")

		require.Equal(t, want, origin.Cross(r), gateway)
	}
}

func TestProxyMayPassOnAListedHost(t *testing.T) {
	simulate(t, Config{AllowedHosts: []string{"gateway.example"}}, func(t *testing.T, r *rig) {
		r.send(operations, "a", "Host: gateway.example:443").gets("a")
		r.send(operations, "a", "Host: other.example").fails(forbidden)
		r.send(operations, "a", "Host: gateway.example", "X-Forwarded-For: 192.0.2.1").gets("a")
		r.send(operations, "a", "Host: localhost", "X-Forwarded-For: 192.0.2.1").fails(forbidden)
		r.send(operations, "a", "Host: gateway.example", "Sec-Fetch-Site: cross-site").fails(forbidden)
	})
}
