package heavytests

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/httpgateway"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// laxRegistry answers like examples/registry, but emits any operation. The real rules allow no HTML in an event.
var laxRegistry = state.Config{
	Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		if why, ok := strings.CutPrefix(string(op.Data), "decline "); ok {
			return nil, errors.New(why)
		}
		return fmt.Append(nil, tx.Emit(op.Data)), nil
	},
	Query: func(v *state.View, _ pbft.Query) ([]byte, error) {
		return fmt.Appendf(nil, "%d assets, %d transfers", (v.LastEvent()+1)/2, v.LastEvent()/2), nil
	},
	AdmitWatcher: func(*state.View, message.PublicKey) error { return nil },
}

// buildRegistryPage checks the types of the page's script, and returns a directory with the page and the verifier.
func buildRegistryPage(t *testing.T) string {
	root := t.TempDir()
	verifier, page := filepath.Join(root, "verifier"), filepath.Join(root, "examples/registry/page")
	require.NoError(t, os.Rename(npmtest.Install(t, "../../../verifier"), verifier))
	require.NoError(t, os.CopyFS(page, os.DirFS("../../../examples/registry/page")))
	npmtest.Run(t, verifier, "exec", "--no", "--", "tsc", "--project", page)
	npmtest.Run(t, verifier, "run", "bundle", "--", "--outfile="+filepath.Join(page, "twothirds-verifier.js"))
	return page
}

// serveRegistryPage starts four replicas and a gateway. It returns the gateway's server and its client.
func serveRegistryPage(t *testing.T, page string) (*httptest.Server, *client.Client) {
	dir, quiet := filepath.Join(t.TempDir(), "net"), slog.New(slog.DiscardHandler)
	require.NoError(t, setuptest.Write(dir, 4))
	for i := range 4 {
		store, err := laxRegistry.Open(filepath.Join(dir, fmt.Sprint("state", i)))
		require.NoError(t, err)
		r, err := twothirds.Start(filepath.Join(dir, fmt.Sprint("replica", i), "node.toml"), pbft.Config{Application: store, Logger: quiet})
		require.NoError(t, err)
		t.Cleanup(func() { r.Close(); store.Close() })
	}
	genesis := filepath.Join(dir, "genesis.toml")
	require.NoError(t, os.Link(genesis, filepath.Join(page, "genesis.toml")))
	c, err := twothirds.Dial(genesis, client.Config{Logger: quiet})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	gateway, err := httpgateway.New(httpgateway.Config{Client: c, Dir: filepath.Join(dir, "http"), Static: os.DirFS(page), Timeout: time.Minute})
	require.NoError(t, err)
	server := httptest.NewServer(gateway)
	t.Cleanup(func() { gateway.Close(); server.Close() })
	return server, c
}

// awaitText waits until the first element that matches a selector has a text.
func (b *browser) awaitText(t *testing.T, selector, want string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		got, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](fmt.Sprintf("document.querySelector(%q).textContent", selector)))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}, time.Minute, 20*time.Millisecond)
}

func TestRegistryPage(t *testing.T) {
	longtest.Only(t)
	server, c := serveRegistryPage(t, buildRegistryPage(t))
	b := chromium(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	submit := func(op string) (receipt string) {
		proof, err := c.DoCertified(ctx, []byte(op))
		require.NoError(t, err)
		return string(proof.Bytes())
	}
	verdict := func(receipt string) string {
		return ask[string](t, b, fmt.Sprintf(`receipt.value = %q; verify.click(); verdict.className + " " + verdict.textContent`,
			base64.StdEncoding.EncodeToString([]byte(receipt))+"\n"))
	}
	const newest = "#events td:last-child"
	acme, bolt := strings.Repeat("ac3e", 16), strings.Repeat("b017", 16)

	// The page shows past events, and then new ones.
	submit("crane-7 0 " + acme)
	b.screen(t, 1280, 720, false)
	b.run(t, chromedp.Navigate(server.URL))
	b.awaitText(t, newest, "crane-7 0 "+acme)
	b.awaitText(t, "#status", "Live")
	receipt := submit("crane-7 1 " + bolt)
	b.awaitText(t, newest, "crane-7 1 "+bolt)

	// Markup and the syntax of server-sent events stay text.
	for _, event := range []string{`<img src=x onerror="console.log(1)"></td><b>&amp;`, "one\r\n\nid: 9\ndata: {\"text\":\"two\"}\n\nthree"} {
		submit(event)
		b.awaitText(t, newest, event)
	}
	submit("\xff")
	b.awaitText(t, newest, "base64: /w==")
	require.Equal(t, "5,4,3,2,1", ask[string](t, b, `[...events.rows].map((row) => row.cells[0].textContent).join()`))

	// Only the unchanged receipt of a successful operation is good.
	b.awaitText(t, "#verify:enabled", "Verify")
	require.Regexp(t, `^bad Invalid: .*signature`, verdict(strings.Replace(receipt, bolt, acme, 1)))
	require.Regexp(t, `^bad Invalid: `, verdict(""))
	require.Regexp(t, `^bad Declined: .*<b>no</b>`, verdict(submit("decline <b>no</b>")))
	require.Regexp(t, `^good Verified: event 2, in block \d+\.\nAsset: crane-7\nRevision: 1\nOwner: `+bolt+`$`, verdict(receipt))
	b.screenshot(t, "registry")
	b.screen(t, 360, 720, true)
	require.Equal(t, 360, ask[int](t, b, `document.documentElement.scrollWidth`))

	// A verdict does not outlast its receipt.
	require.Empty(t, ask[string](t, b, `receipt.dispatchEvent(new Event("input")); verdict.textContent`))

	// The page keeps the last 100 events, and downloads only those when it is loaded.
	_, errs := c.DoAll(ctx, slices.Repeat([][]byte{[]byte("more")}, 100))
	require.Empty(t, errs)
	const oldest = "#events tr:last-child td"
	b.awaitText(t, oldest, "6")
	b.run(t, chromedp.Navigate(server.URL))
	b.awaitText(t, oldest, "6")

	b.mu.Lock()
	defer b.mu.Unlock()
	require.Contains(t, b.loads, server.URL+"/v1/events?after=5")
	require.Empty(t, b.complaints)
}
