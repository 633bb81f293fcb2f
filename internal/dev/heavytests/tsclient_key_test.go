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

// Scripts that create the stored key at once end with the same one, and a later visit finds it.
func TestTypeScriptClientKeepsOneKey(t *testing.T) {
	longtest.Only(t)
	b := chromium(t)
	source := npmtest.Install(t, "../../../verifier")
	npmtest.Run(t, source, "run", "bundle")
	site := filepath.Join(source, "dist")
	require.NoError(t, os.WriteFile(filepath.Join(site, "index.html"), []byte(storedKeyPage), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(site, "worker.js"), []byte(storedKeyWorker), 0o600))
	server := httptest.NewServer(http.FileServer(http.Dir(site)))
	defer server.Close()
	visit := func() string {
		b.run(t, chromedp.Navigate(server.URL), chromedp.WaitVisible("body > output"))
		return ask[string](t, b, "document.body.textContent")
	}

	first := visit()
	require.Regexp(t, `^(\d+,){31}\d+$`, first)
	require.Equal(t, first, visit())
}
