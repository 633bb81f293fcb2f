package heavytests

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// replaceFounder runs a cluster over TLS with its files in dir, and replaces replica 0 by replica 4 in three changes.
// It returns a client.
func replaceFounder(ctx context.Context, t *testing.T, dir string) *client.Client {
	ports, err := loopback.Listen(5)
	require.NoError(t, err)
	net := twothirds.Testnet{Spares: 1, Interval: 8}
	for _, l := range ports {
		key, err := crypto.Generate(rand.Reader)
		require.NoError(t, err)
		net.Addresses, net.Keys = append(net.Addresses, l.Addr().String()), append(net.Keys, key)
	}
	ports.Close()
	require.NoError(t, net.Write(dir))
	start := func(i int) {
		store, err := kv.New(kv.Config{})
		require.NoError(t, err)
		cfg := pbft.Config{Context: ctx, Application: store, Bootstrap: i == 4, Logger: slog.New(slog.DiscardHandler)}
		r, err := twothirds.Start(filepath.Join(dir, fmt.Sprint("replica", i), "node.toml"), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { r.Close() })
	}
	for i := range 4 {
		start(i)
	}
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	founders, err := cert.ReadMembers(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	change := func(to []message.Member) {
		change := &message.Change{From: c.Members().Digest(), To: to}
		for _, id := range []message.ReplicaID{1, 2, 3} {
			require.NoError(t, change.Sign(founders.Cluster(), id, net.Keys[id]))
		}
		require.NoError(t, c.Reconfigure(ctx, change, true))
	}

	list := append(c.Members().List(), message.Member{ID: 4, Key: net.Keys[4].Public(), Address: net.Addresses[4]})
	change(list)
	start(4)
	list[0].Power, list[4].Power = 0, 1
	change(list)
	change(list[1:])
	return c
}

const verifierPage = `<!doctype html>
<link rel="icon" href="data:,">
<script type="module">
import { readCluster, verify } from "./twothirds-verifier.js";

window.check = (genesis, proof, operation) => {
	try {
		const p = verify(readCluster(genesis), proof, { operation: Uint8Array.from(atob(operation), (c) => c.charCodeAt(0)) });
		return [p.epoch, p.block, p.client, btoa(String.fromCharCode(...p.result))].join(" ");
	} catch (error) {
		return error.code ?? String(error);
	}
};
</script>`

// A static page verifies a proof of epoch 3 with the bundle of verifier/ and only the genesis (spec G13).
func TestVerifierInABrowser(t *testing.T) {
	longtest.Only(t)
	b, source := chromium(t), npmtest.Install(t, "../../../verifier")
	npmtest.Run(t, source, "run", "bundle")
	site := filepath.Join(source, "dist")
	require.NoError(t, os.WriteFile(filepath.Join(site, "index.html"), []byte(verifierPage), 0o600))
	server := httptest.NewServer(http.FileServer(http.Dir(site)))
	defer server.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	op, err := kv.Append(nil, kv.Incr, []byte("n"))
	require.NoError(t, err)
	proof, err := replaceFounder(ctx, t, dir).DoCertified(ctx, op)
	require.NoError(t, err)
	genesis, err := os.ReadFile(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)

	b.run(t, chromedp.Navigate(server.URL))
	text := base64.StdEncoding.EncodeToString
	check := func(proof, op []byte) string {
		return ask[string](t, b, fmt.Sprintf("check(%q, %q, %q)", genesis, text(proof), text(op)))
	}
	require.Equal(t, fmt.Sprintf("3 %d %x %s", proof.Block(), proof.Client(), text(proof.Result())), check(proof.Bytes(), op))
	require.Equal(t, "mismatch", check(proof.Bytes(), op[1:]))
	forged := bytes.Clone(proof.Bytes())
	forged[len(forged)-1] ^= 1
	require.Equal(t, "forged", check(forged, op))
}
