//go:build unix

package heavytests

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

func execute(t *testing.T, dir string, words ...string) {
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Dir = dir
	_, err := harness.Execute(cmd)
	require.NoError(t, err)
}

// npmStart runs `npm start` until the page is served. The returned function does what Ctrl-C does.
func npmStart(t *testing.T, dir, address string) (interrupt func()) {
	cmd, output := exec.Command("npm", "start", "--", "-listen", address), filepath.Join(t.TempDir(), "output")
	cmd.Dir = dir
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{Output: output})
	require.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Kill(-p.Pid(), syscall.SIGKILL) })
	await := func(text string) {
		require.EventuallyWithT(t, func(t *assert.CollectT) { require.Contains(t, readText(t, output), text) }, 5*time.Minute, 100*time.Millisecond)
	}
	await("Open http://" + address)
	return func() {
		require.NoError(t, syscall.Kill(-p.Pid(), syscall.SIGINT))
		await("replica closed")
		_ = p.Wait() // npm reports the signal
	}
}

// addOperation applies the diff in the auction's README. Each part has a file's name, a context, and the lines that go below it.
func addOperation(t *testing.T, dir string) {
	readme := readText(t, "../../../examples/auction/README.md")
	parts := regexp.MustCompile(`(?m)^# (\S+)\n((?: .*\n)+)((?:\+.*\n)+)`).FindAllStringSubmatch(readme, -1)
	require.NotEmpty(t, parts)
	marks := regexp.MustCompile(`(?m)^.`)
	for _, part := range parts {
		file := filepath.Join(dir, part[1])
		text, context, added := readText(t, file), marks.ReplaceAllString(part[2], ""), marks.ReplaceAllString(part[3], "")
		require.Equal(t, 1, strings.Count(text, context), context)
		require.NoError(t, os.WriteFile(file, []byte(strings.Replace(text, context, context+added, 1)), 0o600))
	}
}

// The auction's README leads from a clone to a page, and then to a second version on the same data.
func TestNewServiceWithAPage(t *testing.T) {
	longtest.Only(t)
	dir := filepath.Join(t.TempDir(), "myshop")
	ports, err := loopback.Listen(1)
	require.NoError(t, err)
	ports.Close()
	address := ports[0].Addr().String()
	execute(t, "../../..", "make", "new", "DIR="+dir, "FROM=auction")

	interrupt := npmStart(t, dir, address)
	d := &auctionDemo{url: "http://" + address}
	alice, bob := d.visit(t), d.visit(t)
	alice.enter("#title", "Vase\r")
	bob.sees("#lot-1 h3", "Vase")
	bob.enter("#lot-1 input", "30\r")
	bob.sees(".settlement", bidAccepted)
	interrupt()

	addOperation(t, dir)
	execute(t, dir, "sh", "-ec", `test -z "$(gofmt -l *.go)"; go test`)
	interrupt = npmStart(t, dir, address)
	defer interrupt()
	awaitVersion(t, dir, 1)
	for _, user := range []bidder{alice, bob} {
		user.run(t, chromedp.Navigate(d.url))
		user.sees("#lot-1 .price", "30")
	}
	bob.click("#lot-1 .end")
	bob.sees(".refused .note", "It had no effect: only the seller can end an open lot.")
	alice.screenshot(t, "new-service")
	alice.click("#lot-1 .end")
	bob.sees("#news", "Latest: lot 1 has closed at 30")
}

// awaitVersion waits until the replica for development has begun a version, in the edition that the manual describes.
func awaitVersion(t *testing.T, dir string, version int) {
	node, err := twothirds.ReadNode(filepath.Join(dir, "twothirds-dev/replica0/node.toml"))
	require.NoError(t, err)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		res, err := http.Get("http://" + node.Admin + "/status")
		require.NoError(t, err)
		defer res.Body.Close()
		var status struct{ Version, Edition int }
		require.NoError(t, json.NewDecoder(res.Body).Decode(&status))
		require.Equal(t, version, status.Version)
		require.Equal(t, 3, status.Edition)
	}, time.Minute, 100*time.Millisecond)
}
