package abci_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
)

// stalling is a kvstore that hangs in the height with the transaction stall=1, until it is released.
type stalling struct {
	types.Application
	height  atomic.Int64
	release <-chan struct{}
}

func (a *stalling) FinalizeBlock(ctx context.Context, req *types.RequestFinalizeBlock) (*types.ResponseFinalizeBlock, error) {
	if len(req.Txs) > 0 && string(req.Txs[0]) == "stall=1" {
		a.height.Store(req.Height)
		<-a.release
	}
	return a.Application.FinalizeBlock(ctx, req)
}

func scrape(t require.TestingT, address string) string {
	res, err := http.Get("http://" + address + "/metrics")
	require.NoError(t, err)
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return string(page)
}

// The metrics are those of the guide, and are served while the application hangs.
func TestMetrics(t *testing.T) {
	guide, err := os.ReadFile("../docs/metrics.md")
	require.NoError(t, err)
	for _, interval := range []int64{0, 1e9} {
		t.Run(fmt.Sprint("snapshot interval ", interval), func(t *testing.T) {
			addresses, ctx := freeAddresses(t, 2), patient(t)
			net, err := testnet.Write(filepath.Join(t.TempDir(), "net"), twothirds.Testnet{Addresses: addresses[:1], Admin: addresses[1:], Powers: []uint64{10}})
			require.NoError(t, err)
			app := &stalling{Application: kvstore.NewInMemoryApplication(), release: t.Context().Done()}
			r := start(t, net, 0, abci.Config{Application: app, SnapshotInterval: interval, EmptyInterval: -1, MempoolTxs: 20, MempoolBytes: 300})
			require.NotNil(t, r.Node, r.err)
			for _, tx := range []string{"a=1", "b=2"} {
				_, err := r.Submit(ctx, []byte(tx))
				require.NoError(t, err)
			}
			go func() { _, _ = r.Submit(ctx, []byte("stall=1")) }()
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				page := scrape(c, addresses[1])
				for name, value := range map[string]int64{
					"height": app.height.Load() - 1, "earliest_height": 1, "validators": 1, "validator_power": 10, "voters_differ": 0,
					"mempool_transactions": 1, "mempool_transactions_limit": 20, "mempool_bytes": 7, "mempool_limit_bytes": 300,
				} {
					require.Contains(c, page, fmt.Sprintf("\ntwothirds_abci_%s %d\n", name, value))
				}
			}, time.Minute, 20*time.Millisecond)

			served := regexp.MustCompile(`# HELP (twothirds_abci_\w+) (.*)\n# TYPE \w+ (\w+)`).FindAllStringSubmatch(scrape(t, addresses[1]), -1)
			require.Len(t, served, strings.Count(string(guide), "| `twothirds_abci_"))
			for _, m := range served {
				require.Contains(t, string(guide), fmt.Sprintf("| `%s` | %s | %s |\n", m[1], m[3], m[2]))
			}
		})
	}
}
