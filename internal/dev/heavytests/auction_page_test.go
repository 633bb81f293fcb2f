//go:build unix

package heavytests

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

// buildAuctionPage checks the types of the page, lints it, and returns a directory with its bundle.
func buildAuctionPage(t *testing.T) string {
	root := t.TempDir()
	verifier, page := filepath.Join(root, "verifier"), filepath.Join(root, "examples/auction/page")
	require.NoError(t, os.Rename(npmtest.Install(t, "../../../verifier"), verifier))
	require.NoError(t, os.CopyFS(page, os.DirFS("../../../examples/auction/page")))
	for _, line := range []string{"tsc", "biome ci --error-on-warnings", "esbuild page.ts --bundle --format=esm --outdir=."} {
		words := strings.Fields(line)
		cmd := exec.CommandContext(t.Context(), filepath.Join(verifier, "node_modules/.bin", words[0]), words[1:]...)
		cmd.Dir = page
		_, err := harness.Execute(cmd)
		require.NoError(t, err)
	}
	return page
}

// auctionDemo is what `make auction` runs.
type auctionDemo struct {
	url      string
	gateways map[string]int // the process ids of the running ones, by URL
}

// startAuctionDemo also checks at the end of the test that an interrupt leaves no files.
func startAuctionDemo(t *testing.T, page string) *auctionDemo {
	dir, temp := t.TempDir(), t.TempDir()
	_, err := harness.Execute(exec.CommandContext(t.Context(), "go", "build", "-C", "../auctiondemo", "-o", dir))
	require.NoError(t, err)
	cmd, output := exec.Command(filepath.Join(dir, "auctiondemo"), "-page", page), filepath.Join(dir, "output")
	cmd.Dir, cmd.Env = "../../..", append(os.Environ(), "TMPDIR="+temp)
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{Output: output})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, p.Signal(syscall.SIGINT))
		require.NoError(t, p.Wait())
		require.NoError(t, os.Remove(temp))
	})

	ready := regexp.MustCompile(`Open (\S+) in`)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.True(t, p.State() != nil || ready.MatchString(readText(t, output)))
	}, 8*time.Minute, 100*time.Millisecond)
	text := readText(t, output)
	require.Regexp(t, ready, text)
	d := &auctionDemo{url: ready.FindStringSubmatch(text)[1], gateways: make(map[string]int)}
	for _, m := range regexp.MustCompile(`(\S+) is process (\d+)`).FindAllStringSubmatch(text, -1) {
		d.gateways[m[1]], err = strconv.Atoi(m[2])
		require.NoError(t, err)
	}
	return d
}

// killGateway kills the gateway to which a request went.
func (d *auctionDemo) killGateway(t *testing.T, request string) {
	url, _, _ := strings.Cut(request, "/v1/")
	require.Contains(t, d.gateways, url)
	require.NoError(t, syscall.Kill(d.gateways[url], syscall.SIGKILL))
	delete(d.gateways, url)
}

// requireBids checks the number of recorded bids for a lot, whatever their settlement.
func (d *auctionDemo) requireBids(t *testing.T, lot, want int) {
	t.Helper()
	require.NotEmpty(t, d.gateways)
	for url := range d.gateways {
		res, err := http.Post(url+"/v1/queries", "", strings.NewReader(fmt.Sprintf(`{"lot": %d}`, lot)))
		require.NoError(t, err)
		var answer struct{ Text string }
		require.NoError(t, json.NewDecoder(res.Body).Decode(&answer))
		res.Body.Close()
		require.Equal(t, want, strings.Count(answer.Text, `"bidder"`), answer.Text)
	}
}

// bidder is a user of the auction's page, in a browser of their own.
type bidder struct {
	*browser
	t *testing.T
}

func (d *auctionDemo) visit(t *testing.T) bidder {
	b := bidder{chromium(t), t}
	b.screen(t, 1280, 720, false)
	b.run(t, chromedp.Navigate(d.url))
	b.sees("#position", "Page 1")
	return b
}

func (b bidder) sees(selector, text string) {
	b.t.Helper()
	b.awaitText(b.t, selector, text)
}

func (b bidder) click(selector string) { b.run(b.t, chromedp.Click(chromedp.CSS(selector))) }

// enter types into a field. A carriage return submits its form.
func (b bidder) enter(selector, keys string) {
	b.run(b.t, chromedp.SendKeys(chromedp.CSS(selector), keys))
}

// bidUnanswered bids, and returns the reply of the gateway that has executed the bid. The browser withholds all replies
// to operations from the page until fetch.Disable.
func (b bidder) bidUnanswered(lot, amount int) *fetch.EventRequestPaused {
	held := make(chan *fetch.EventRequestPaused, 1)
	require.NoError(b.t, chromedp.Listen(b.ctx, func(ev any) {
		if reply, ok := ev.(*fetch.EventRequestPaused); ok && reply.ResponseStatusCode == http.StatusOK && len(held) == 0 {
			held <- reply
		}
	}))
	replies := &fetch.RequestPattern{URLPattern: "*/v1/operations*", RequestStage: fetch.RequestStageResponse}
	call(b.t, b.browser, fetch.Enable, fetch.EnableParams{Patterns: []*fetch.RequestPattern{replies}})
	b.enter(fmt.Sprintf("#lot-%d input", lot), fmt.Sprint(amount, "\r"))
	require.Eventually(b.t, func() bool { return len(held) > 0 }, time.Minute, 10*time.Millisecond)
	return <-held
}

const (
	markupTitle = `<img src=x onerror=alert(1)> <b>Vase</b>`
	bidAccepted = "Settled: the bid was accepted."
)

func TestAuctionPage(t *testing.T) {
	longtest.Only(t)
	d := startAuctionDemo(t, buildAuctionPage(t))
	alice, bob := d.visit(t), d.visit(t)

	// Bob sees Alice's offers without a reload, in pages and as text.
	for _, title := range []string{markupTitle, "Brass telescope", "Cello", "Map of Lisbon", "Oak desk", "Pocket watch", "Typewriter"} {
		alice.enter("#title", title+"\r")
		alice.sees(".status", "succeeded")
	}
	bob.sees("#lot-1 h3", markupTitle)
	bob.sees("#next:enabled", "Next")
	bob.click("#next")
	bob.sees("#lots h3", "Typewriter")
	bob.click("#previous")
	bob.sees("#position", "Page 1")

	// Alice's bid does not disturb Bob, who is typing a lower one.
	bob.enter("#lot-2 input", "90")
	alice.enter("#lot-2 input", "120\r")
	bob.sees("#lot-2 .price", "120")
	require.Equal(t, "90", ask[string](t, bob.browser, `document.activeElement.value`))
	bob.click("#lot-2 button")
	bob.sees(".refused .note", "It had no effect: the amount is not above the price.")

	// Bob's gateway is killed, and its reply is lost.
	reply := bob.bidUnanswered(1, 45)
	d.killGateway(t, reply.Request.URL)
	call(t, bob.browser, fetch.FailRequest, fetch.FailRequestParams{RequestID: reply.RequestID, ErrorReason: network.ErrorReasonConnectionReset})
	call(t, bob.browser, fetch.Disable, cdp.Empty{})
	bob.sees(".status", "succeeded")
	bob.sees(".settlement", bidAccepted)
	alice.sees("#lot-1 .price", "45")
	d.requireBids(t, 1, 1)
	require.Zero(t, ask[int](t, bob.browser, `document.querySelectorAll("img, b").length`))

	// Without any reply the outcome is unknown, and a reload resolves it.
	bob.bidUnanswered(3, 800)
	bob.sees(".status", "unknown")
	bob.screenshot(t, "auction")
	call(t, bob.browser, fetch.Disable, cdp.Empty{})
	bob.run(t, chromedp.Navigate(d.url))
	bob.sees(".succeeded h3", "Bid of 800 for Cello")
	bob.sees(".settlement", bidAccepted)
	d.requireBids(t, 3, 1)
	bob.keepsNoEnvelope()

	// The same query gives each user their own lots.
	alice.click("#mine")
	alice.sees("#lots li:only-child h3", "Brass telescope")
	bob.click("#mine")
	bob.sees("#lot-1 + li:last-child h3", "Cello")

	bob.screen(t, 360, 720, true)
	bob.screenshot(t, "auction-phone")
	require.Equal(t, 360, ask[int](t, bob.browser, `document.documentElement.scrollWidth`))
	bob.cannotExportKey()
	alice.discardsUnresolvableEnvelope()
}

// An offer that is too large for every gateway does not come back at each reload.
func (b bidder) discardsUnresolvableEnvelope() {
	const rejectAll = `(() => {
		window.fetch = async () => new Response("", { status: 413 });
		return true;
	})()`
	require.True(b.t, ask[bool](b.t, b.browser, rejectAll))
	b.enter("#title", "Piano\r")
	b.sees(".status", "unknown")
	b.keepsNoEnvelope()
}

// await runs the body of an asynchronous function that returns a string. It can call result for a request of IndexedDB.
func (b bidder) await(body string) string {
	const result = `const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));`
	got, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("(async () => {"+result+body+"})()", chromedp.EvalAwaitPromise))
	require.NoError(b.t, err)
	return got
}

func (b bidder) keepsNoEnvelope() {
	const count = `
		const database = await result(indexedDB.open("twothirds-pending"));
		return String(await result(database.transaction("envelopes").objectStore("envelopes").count()));`
	require.Eventually(b.t, func() bool { return b.await(count) == "0" }, time.Minute, 50*time.Millisecond)
}

const loadKey = `
	const database = await result(indexedDB.open("twothirds"));
	const pair = await result(database.transaction("keys").objectStore("keys").get("auction"));`

func (b bidder) cannotExportKey() {
	got := b.await(loadKey + `return crypto.subtle.exportKey("pkcs8", pair.privateKey).then(() => "exported", (error) => error.name);`)
	require.Equal(b.t, "InvalidAccessError", got)
}
