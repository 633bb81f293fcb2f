package setup_test

import (
	"io"
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

func TestAdminRefusesWebPages(t *testing.T) {
	n := nodeWithPage(t)
	code := func(host, site string) int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+string(n.Settings.Admin)+"/status", nil)
		require.NoError(t, err)
		req.Host = host
		req.Header.Set("Sec-Fetch-Site", site)
		res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		require.NoError(t, err)
		defer res.Body.Close()
		_, _ = io.Copy(io.Discard, res.Body)
		return res.StatusCode
	}
	configure := func() (pbft.Config, error) {
		return pbft.Config{Application: says(""), Logger: slog.New(slog.DiscardHandler)}, nil
	}

	err := n.Run(origin.WithHosts(t.Context(), []string{"proxy.example"}), configure, func(r *pbft.Replica) {
		assert.Equal(t, http.StatusOK, code("localhost:7700", "none"))
		assert.Equal(t, http.StatusOK, code("proxy.example", ""))
		assert.Equal(t, http.StatusForbidden, code("localhost:7700", "cross-site"))
		assert.Equal(t, http.StatusForbidden, code("other.example:7700", "same-origin"))
		assert.NoError(t, r.Close())
	}, setup.Fields)

	require.NoError(t, err)
}
