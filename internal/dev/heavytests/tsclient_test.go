package heavytests

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/httpgateway"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/table"
	"github.com/twothirds-bft/twothirds/state/userclient"
)

var (
	burstSize  = flag.Int("burst", 5000, "the operations that one key sends at once in TestTypeScriptClient, at least 257")
	replicaDir = flag.String("replica", "", "makes TestTypeScriptClient run only the replica in this directory")
)

type effect struct {
	ID      uint64 `json:"id"`
	User    string `json:"user"`
	Payload string `json:"payload"`
}

var effects = table.New("effects", func(e effect) uint64 { return e.ID })

// effectRules number each execution, so that a second one shows. They refuse payloads that begin with "no", and record
// all others but "burst".
var effectRules = state.Config{
	Migrate: func(tx *state.Tx) error {
		tx.AdoptEdition(1)
		tx.RequireSignatures("test")
		return nil
	},
	Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		if bytes.HasPrefix(op.Data, []byte("no")) {
			return nil, result.Error(op.Data)
		}
		e := effect{ID: effects.Next(tx), User: tx.User(), Payload: string(op.Data)}
		value := fmt.Append(nil, "id ", e.ID)
		if e.Payload == "burst" {
			return value, nil
		}
		tx.Emit(op.Data)
		return value, effects.Put(tx, e)
	},
	Query: func(v *state.View, q pbft.Query) ([]byte, error) {
		var cursor table.Cursor
		if v.User() == "" || v.Decode(q.Data, &cursor) != nil {
			return nil, result.Error("the query is not a signed cursor")
		}
		page, err := effects.Page(v, cursor)
		if err != nil {
			return nil, err
		}
		return json.Marshal(page)
	},
	AdmitWatcher: func(*state.View, message.PublicKey) error { return nil },
}

// serveEffects runs a replica until its standard input ends, and keeps the id of its primary in a file.
func serveEffects(t *testing.T, dir string) {
	store, err := effectRules.Open(filepath.Join(dir, "app"))
	require.NoError(t, err)
	r, err := twothirds.Start(filepath.Join(dir, "node.toml"), pbft.Config{Application: store, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		r.Close()
	}()
	file := filepath.Join(dir, "primary")
	for primary, err := range r.Primaries(t.Context()) {
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file+".new", []byte{byte(primary.ID)}, 0o600))
		require.NoError(t, os.Rename(file+".new", file))
	}
}

// startEffects runs four replicas as processes. It returns an address at which a request kills the primary.
func startEffects(t *testing.T, dir string) string {
	ports, err := loopback.Listen(4)
	require.NoError(t, err)
	var net twothirds.Testnet
	for _, l := range ports {
		net.Addresses = append(net.Addresses, l.Addr().String())
	}
	ports.Close()
	require.NoError(t, net.Write(dir))

	var replicas []*os.Process
	for i := range 4 {
		own := filepath.Join(dir, fmt.Sprint("replica", i))
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestTypeScriptClient$", "-replica", own)
		cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
		_, err := cmd.StdinPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		replicas = append(replicas, cmd.Process)
	}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		id, err := os.ReadFile(filepath.Join(dir, "replica0", "primary"))
		if assert.NoError(t, err) {
			t.Log("killing primary", id[0])
			assert.NoError(t, replicas[id[0]].Kill())
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func dialEffects(t *testing.T, dir string) *client.Client {
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func startEffectsGateway(t *testing.T, dir string) string {
	g, err := httpgateway.New(httpgateway.Config{Client: dialEffects(t, dir)})
	require.NoError(t, err)
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	t.Cleanup(func() { g.Close() })
	return server.URL
}

// One key sends a burst from each client in turn. Then twice as many operations each have one effect and the right outcome,
// beside a faulty gateway and with a killed primary. The checks are in verifier/test/cluster.ts.
func TestTypeScriptClient(t *testing.T) {
	longtest.Only(t)
	if *replicaDir != "" {
		serveEffects(t, *replicaDir)
		return
	}
	source := npmtest.Install(t, "../../../verifier")
	npmtest.Run(t, source, "exec", "--no", "--", "tsc")
	dir := filepath.Join(t.TempDir(), "net")
	killPrimary := startEffects(t, dir)
	gateway := startEffectsGateway(t, dir)
	upstream := startEffectsGateway(t, dir)
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	require.NoError(t, crypto.SaveKey(filepath.Join(dir, "user.pem"), key))
	run := func(name string, count int) {
		out, err := exec.CommandContext(t.Context(), "node", "--test-reporter=tap", "--test-name-pattern="+name,
			filepath.Join(source, "dist/test/cluster.js"), dir, gateway, upstream, killPrimary, strconv.Itoa(count)).CombinedOutput()
		t.Logf("%s", out)
		require.NoError(t, err)
		require.Contains(t, string(out), "# pass 1\n")
	}

	user := userclient.New(dialEffects(t, dir), "test", key)
	var calls sync.WaitGroup
	for range *burstSize {
		calls.Go(func() {
			_, err := user.Do(t.Context(), []byte("burst"))
			assert.NoError(t, err)
		})
	}
	calls.Wait()
	run("burst", *burstSize)
	run("faults", 2*(*burstSize))
}
