package gateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc/rpctest"
)

// searcher returns how a kind of replica answers a search by events. Only the whole history takes time.
func searcher(kind string) func(rpc.Read) (any, error) {
	began := time.Now()
	return func(c rpc.Read) (any, error) {
		switch {
		case kind == "omits":
			return json.RawMessage(`{"history":"partial"}`), nil
		case kind == "off":
			return nil, errors.New("events are not indexed")
		case strings.HasPrefix(kind, "from"):
			return nil, errors.New("indexed " + kind)
		case kind == "lags" && time.Since(began) < 3*time.Second:
			return nil, rpc.Errorf(rpc.CodeUnavailable, "behind")
		}
		time.Sleep(2 * linger)
		return json.RawMessage(fmt.Appendf(nil, `{"history":"through %d"}`, c.Height)), nil
	}
}

func TestSearchGivesTheWholeHistoryOrAnError(t *testing.T) {
	for kinds, want := range map[string]string{
		"omits from5 whole whole": `"history":"through 1"`,
		"from5 from5 whole whole": `"history":"through 1"`,
		"off off whole lags":      `"history":"through 1"`,
		"omits lags lags lags":    `"history":"through 1"`,
		"omits from5 from5 whole": `"data":"indexed from5"`,
		"omits from5 from6 from7": "indexed from7",
		"omits off off off":       `"data":"events are not indexed"`,
	} {
		inCluster(t, func(c *mockCluster) {
			c.execute("a")
			for i, kind := range strings.Fields(kinds) {
				c.set(i, func(b *behavior) { b.search = searcher(kind) })
			}
			l := rpctest.Listen()
			defer rpc.Serve(l, c.gateway, 0, quiet).Close()
			client := http.Client{Transport: &http.Transport{DialContext: l.Dial, DisableKeepAlives: true}}

			res, err := client.Get(`http://gateway/tx_search?query="pay.to='ada'"`)
			require.NoError(c.t, err)
			defer res.Body.Close()
			text, err := io.ReadAll(res.Body)
			require.NoError(c.t, err)
			require.Contains(c.t, string(text), want, kinds)
		})
	}
}
