//go:build unix

package heavytests

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// spyScript shows whether the page has a stream or has signed a query, and lets the test hide the tab.
const spyScript = `{
	const spy = document.body.appendChild(document.createElement("output"));
	const requests = [];
	const original = fetch;
	window.fetch = (url, init) => {
		requests.push({ url, ...init });
		return original(url, init);
	};
	setInterval(() => {
		const streaming = requests.some((r) => r.url.includes("/events") && !r.signal.aborted);
		const signed = requests.some((r) => new TextDecoder().decode(r.body).startsWith("twothirds-query-1 "));
		spy.textContent = (streaming ? "streaming" : "idle") + (signed ? " signed" : " anonymous");
	}, 20);
	window.hide = (value) => {
		Object.defineProperty(document, "hidden", { value, configurable: true });
		document.dispatchEvent(new Event("visibilitychange"));
		return requests.filter((r) => r.url.includes("/events"));
	};
}`

func TestAuctionPageInAHiddenTab(t *testing.T) {
	longtest.Only(t)
	d := startAuctionDemo(t, buildAuctionPage(t))
	alice, bob := d.visit(t), d.visit(t)
	script := func(js string) { bob.run(t, chromedp.Evaluate[chromedp.Void](js)) }
	script(spyScript)
	script(`void hide(false)`)
	bob.sees("output", "streaming anonymous")

	// A hidden tab frees its connection, and catches up later.
	script(`void (window.streams = hide(true))`)
	require.True(t, ask[bool](t, bob.browser, `streams.every((r) => r.signal.aborted)`))
	alice.enter("#title", "Cello\r")
	alice.sees(".status", "succeeded")
	script(`void hide(false)`)
	bob.sees("#lot-1 h3", "Cello")
	bob.sees("output", "streaming anonymous")

	// Only the user's own lots need a signature.
	bob.click("#mine")
	bob.sees("output", "streaming signed")

	// A title may have 100 bytes.
	script(`document.querySelector("#title").value = "琴".repeat(33)`)
	for _, valid := range []bool{true, false} {
		bob.enter("#title", "a")
		require.Equal(t, valid, ask[bool](t, bob.browser, `document.querySelector("#offer").checkValidity()`))
	}
}
