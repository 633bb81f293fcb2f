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
		latest, err := json.Marshal(e)
		if err != nil {
			return nil, err
		}
		tx.Set("latest", latest)
		return value, effects.Put(tx, e)
	},
	Query:        queryEffects,
	AdmitWatcher: admitReader,
}

func admitReader(_ *state.View, key message.PublicKey) error {
	if key == bannedKey.Public() {
		return result.Error("this key is banned")
	}
	return nil
}

func queryEffects(v *state.View, q pbft.Query) ([]byte, error) {
	if err := admitReader(v, q.Client); err != nil {
		return nil, err
	}
	switch string(q.Data) {
	case "first":
		first, _ := effects.Get(v, 1)
		return json.Marshal(first)
	case "latest":
		return v.Get("latest"), nil
	case "refuse":
		return nil, result.Error(v.Get("latest"))
	}
	var cursor table.Cursor
	if v.User() == "" || v.Decode(q.Data, &cursor) != nil {
		return nil, result.Error("the query is not a signed cursor")
	}
	page, err := effects.Page(v, cursor)
	if err != nil {
		return nil, err
	}
	return json.Marshal(page)
}

// serveEffects runs a replica until its standard input ends, and keeps the id of its primary in a file.
func serveEffects(t *testing.T, dir string) {
	store, err := effectRules.Open(filepath.Join(dir, "app"))
	require.NoError(t, err)
	joins := filepath.Base(dir) == fmt.Sprint("replica", spare)
	cfg := pbft.Config{Application: store, Bootstrap: joins, Logger: slog.New(slog.DiscardHandler)}
	r, err := twothirds.Start(filepath.Join(dir, "node.toml"), cfg)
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

// spare is the replica that is not a founder.
const spare = 4

// effectsCluster runs replicas as processes.
type effectsCluster struct {
	t           *testing.T
	dir         string
	net         twothirds.Testnet
	killPrimary string   // an address at which one request may kill the primary
	killed      chan int // gets the id of that primary
}

func (e *effectsCluster) start(id int) (*os.Process, error) {
	own := filepath.Join(e.dir, fmt.Sprint("replica", id))
	cmd := exec.CommandContext(e.t.Context(), os.Args[0], "-test.run=^TestTypeScriptClient$", "-replica", own)
	cmd.Stdout, cmd.Stderr = e.t.Output(), e.t.Output()
	if _, err := cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	e.t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process, nil
}

// startEffects starts the four founders.
func startEffects(t *testing.T, dir string) *effectsCluster {
	ports, err := loopback.Listen(5)
	require.NoError(t, err)
	e := &effectsCluster{t: t, dir: dir, net: twothirds.Testnet{Spares: 1}, killed: make(chan int, 1)}
	for _, l := range ports {
		key, err := crypto.Generate(rand.Reader)
		require.NoError(t, err)
		e.net.Keys = append(e.net.Keys, key)
		e.net.Addresses = append(e.net.Addresses, l.Addr().String())
	}
	ports.Close()
	require.NoError(t, e.net.Write(dir))

	var replicas []*os.Process
	for id := range 4 {
		process, err := e.start(id)
		require.NoError(t, err)
		replicas = append(replicas, process)
	}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		id, err := os.ReadFile(filepath.Join(dir, "replica0", "primary"))
		if assert.NoError(t, err) {
			t.Log("killing primary", id[0])
			assert.NoError(t, replicas[id[0]].Kill())
			e.killed <- int(id[0])
		}
	}))
	t.Cleanup(server.Close)
	e.killPrimary = server.URL
	return e
}

func dialEffects(t *testing.T, dir string, key crypto.Signer) *client.Client {
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{Key: key})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func startEffectsGateway(t *testing.T, dir string, key crypto.Signer) string {
	g, err := httpgateway.New(httpgateway.Config{Client: dialEffects(t, dir, key)})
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
	killPrimary := startEffects(t, dir).killPrimary
	gateway := startEffectsGateway(t, dir, nil)
	upstream := startEffectsGateway(t, dir, nil)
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

	user := userclient.New(dialEffects(t, dir, nil), "test", key)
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
