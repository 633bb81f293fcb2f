package heavytests

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
)

// Like a tab, each worker has its own thread and its own connection to IndexedDB.
const storedKeyPage = `<!doctype html>
<script type="module">
const create = () => new Promise((resolve) => {
	new Worker("worker.js", { type: "module" }).onmessage = (message) => resolve(message.data);
});
const keys = new Set(await Promise.all(Array.from({ length: 4 }, create)));
document.body.innerHTML = "<output>" + [...keys].join(" ") + "</output>";
</script>`

const storedKeyWorker = `import { browserSigner } from "./twothirds-verifier.js";
browserSigner("user").then((signer) => signer.publicKey.join(), String).then(postMessage);`

// serveWorkers serves a page and its worker.js with the client's bundle. It returns a function that visits the page and
// returns its output.
func serveWorkers(t *testing.T, page, worker string) func() string {
	b := chromium(t)
	source := npmtest.Install(t, "../../../verifier")
	npmtest.Run(t, source, "run", "bundle")
	site := filepath.Join(source, "dist")
	require.NoError(t, os.WriteFile(filepath.Join(site, "index.html"), []byte(page), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(site, "worker.js"), []byte(worker), 0o600))
	server := httptest.NewServer(http.FileServer(http.Dir(site)))
	t.Cleanup(server.Close)
	return func() string {
		b.run(t, chromedp.Navigate(server.URL), chromedp.WaitVisible("body > output"))
		return ask[string](t, b, "document.body.textContent")
	}
}

// Scripts that create the stored key at once end with the same one, and a later visit finds it.
func TestTypeScriptClientKeepsOneKey(t *testing.T) {
	longtest.Only(t)
	visit := serveWorkers(t, storedKeyPage, storedKeyWorker)

	first := visit()
	require.Regexp(t, `^(\d+,){31}\d+$`, first)
	require.Equal(t, first, visit())
}

// Scripts that share a key choose different nonces, even with equal clocks and equal random numbers.
func TestTypeScriptClientsShareNoNonce(t *testing.T) {
	longtest.Only(t)
	const worker = `import { browserSigner, Client } from "./twothirds-verifier.js";
		Date.now = () => 1;
		Math.random = () => 0;
		setInterval(() => {}, 1000); // The browser may end an idle worker, which releases its lock.
		const client = new Client({ gateways: ["/"], deployment: "test", signer: await browserSigner("user"), timeout: 100 });
		const { envelope } = await client.submit("pay");
		postMessage(new TextDecoder().decode(envelope).split(" ")[3]);`
	visit := serveWorkers(t, storedKeyPage, worker)
	require.Regexp(t, `^(\d+ ){3}\d+$`, visit())
}

func TestTypeScriptClientAsksToKeepTheKey(t *testing.T) {
	longtest.Only(t)
	const page = `<!doctype html><body><script type="module">
		import { browserSigner } from "./twothirds-verifier.js";
		let calls = 0;
		navigator.storage.persist = () => new Promise(() => calls++); // The user never answers.
		await browserSigner("user");
		document.body.innerHTML = "<output>" + calls + "</output>";
		</script>`
	visit := serveWorkers(t, page, "")
	require.Equal(t, "1", visit())
}
