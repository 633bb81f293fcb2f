//go:build unix

package heavytests

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
)

const followScript = "../../../examples/registry/page/follow.js"

// followerPage shows what the followers in Node.js and Python print, and how a follower with a bad cursor ends.
const followerPage = `<!doctype html><pre id="got"></pre><pre id="answer"></pre><pre id="refusal"></pre>
<script type="module">
import { follow } from "./follow.js";

follow("/v1/events", "now", (e) => got.append(JSON.parse(e.data).text, "\n"), (outage) => outage || (got.textContent ||= "ready\n"));
follow("/v1/events", "nonsense", () => {}, () => {}).catch((error) => refusal.append(error.cause.type));
window.crowd = async (body) => {
	window.sources = Array.from({ length: 20 }, () => new EventSource("/v1/events"));
	await Promise.all(sources.map((source) => new Promise((resolve) => (source.onmessage = resolve))));
	const response = await fetch("/v1/operations", { method: "POST", body });
	answer.append(response.status, " beside ", sources.filter((source) => source.readyState === EventSource.OPEN).length);
};
</script>`

func TestGuideLinksToTheTestedFiles(t *testing.T) {
	for _, file := range []string{followScript, "../../../deploy/nginx/twothirds.conf", "../../../deploy/nginx/login.inc"} {
		require.Contains(t, readText(t, "../../../docs/http.md"), "]("+strings.TrimPrefix(file, "../../")+")")
	}
}

// installFollowers returns a directory with the followers, whose types it has checked.
func (s *site) installFollowers(mypy string) string {
	dir := npmtest.Install(s.t, "followers")
	for name, text := range map[string]string{"follow.js": readText(s.t, followScript), "index.html": followerPage} {
		require.NoError(s.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	npmtest.Run(s.t, dir, "exec", "--no", "--", "tsc")
	s.run(mypy, "--strict", "--cache-dir", os.DevNull, "followers/follower.py")
	return dir
}

// register submits new deeds without the gateway, and returns their events as lines.
func (s *site) register(count int) (events string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	for range count {
		op, event := s.newDeed()
		_, err := s.client.Do(ctx, op)
		require.NoError(s.t, err)
		events += event + "\n"
	}
	return events
}

// Followers in Chromium, Node.js and Python get exactly the cluster's events through nginx, while the gateway and the
// primary are each killed five times. The first kill comes before their first event.
func TestFollowersBehindNginx(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	nginx, python, mypy := tool(t, "nginx"), tool(t, "python3"), tool(t, "mypy")
	b, s := chromium(t, chromedp.IgnoreCertErrors), newSite(t)
	dir := s.installFollowers(mypy)
	s.register(1) // which no follower may get
	_, err := s.cluster.Settle(t.Context(), []int{0, 1, 2, 3})
	require.NoError(t, err)
	gateway := s.startGateway("--static", dir)
	s.startProxy(nginx)
	s.awaitReady(s.proxy)
	url := "https://" + s.proxy
	b.run(t, chromedp.Navigate(url))
	s.start("node.out", "node", filepath.Join(dir, "follower.js"), url+"/v1/events")
	s.start("python.out", python, "followers/follower.py", url+"/v1/events")
	want := "ready\n"
	caughtUp := func() {
		b.awaitText(t, "#got", want)
		s.await(func(t *assert.CollectT) {
			require.Equal(t, want, readText(t, s.path("node.out")), "Node.js")
			require.Equal(t, want, readText(t, s.path("python.out")), "Python")
		})
	}
	caughtUp()
	b.awaitText(t, "#refusal", "/problems/bad-request")

	for round := range 5 {
		require.NoError(t, gateway.Kill())
		want += s.register(5)
		if round == 0 {
			s.awaitBadGateway(b)
		}
		gateway = s.startGateway("--static", dir)
		caughtUp()

		reports, err := s.cluster.Settle(t.Context(), []int{0, 1, 2, 3})
		require.NoError(t, err)
		primary := int(reports[0].Primary)
		require.NoError(t, s.cluster.Kill(primary))
		want += s.register(5)
		require.NoError(t, s.cluster.Start(primary))
	}
	caughtUp()
	s.submitBesideStreams(b)

	// The gateway's own TLS serves as many streams.
	require.NoError(t, gateway.Stop())
	s.startGateway("--static", dir, "--tls-cert", s.path("cert.pem"), "--tls-key", s.path("cert-key.pem"))
	s.awaitReady(s.gateway)
	b.run(t, chromedp.Navigate("https://"+s.gateway))
	s.submitBesideStreams(b)
}

// awaitBadGateway waits until the browser has got the status at which an EventSource gives up.
func (s *site) awaitBadGateway(b *browser) {
	s.await(func(t *assert.CollectT) {
		b.mu.Lock()
		defer b.mu.Unlock()
		require.Contains(t, fmt.Sprint(b.complaints), "status of 502")
	})
}

func (s *site) submitBesideStreams(b *browser) {
	op, _ := s.newDeed()
	ask[bool](s.t, b, fmt.Sprintf("crowd(%q), true", op))
	b.awaitText(s.t, "#answer", "200 beside 20")
}
