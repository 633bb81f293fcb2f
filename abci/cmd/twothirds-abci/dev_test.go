package main

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	abciserver "github.com/cometbft/cometbft/abci/server"
	"github.com/cometbft/cometbft/privval"
	rpc "github.com/cometbft/cometbft/rpc/client/http"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// commitAt commits a transaction at a node that may still be starting, and returns the client.
func commitAt(t *testing.T, address, tx string) *rpc.HTTP {
	awaitChain(t, "http://"+address)
	c, err := rpc.New("http://"+address, "/websocket")
	require.NoError(t, err)
	res, err := c.BroadcastTxSync(t.Context(), types.Tx(tx))
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := c.Tx(t.Context(), res.Hash, false)
		return err == nil
	}, patience, 10*time.Millisecond)
	return c
}

func TestDevelopmentNodeKeepsItsChain(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, tx := range []string{"name=ada", "city=london"} {
		address := local(freePorts(t, 1))
		node := background(t, "node --dev --app kvstore --rpc "+address)
		answer, err := commitAt(t, address, tx).ABCIQuery(t.Context(), "", []byte("name"))
		require.NoError(t, err)
		require.Equal(t, "ada", string(answer.Response.Value))
		require.Contains(t, node.String(), "tolerates no fault")
		require.Zero(t, node.interrupt())
	}
}

func TestNodeAnswersAtListedHosts(t *testing.T) {
	t.Chdir(t.TempDir())
	address := local(freePorts(t, 1))
	node := background(t, "node --dev=net --app kvstore --allow-host proxy.example --rpc "+address)
	awaitChain(t, "http://"+address)
	files, err := twothirds.ReadNode("net/replica0/node.toml")
	require.NoError(t, err)

	for _, url := range []string{address + "/health", files.Admin + "/livez"} {
		for host, want := range map[string]int{"proxy.example": http.StatusOK, "other.example": http.StatusForbidden} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+url, nil)
			require.NoError(t, err)
			req.Host = host
			res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			require.Equal(t, want, res.StatusCode, "%s at %s", url, host)
		}
	}
	require.Zero(t, node.interrupt())
}

// A supervisor does not restart a replica after the status 1.
func TestLostApplicationIsTransient(t *testing.T) {
	t.Chdir(t.TempDir())
	port := freePorts(t, 2)
	app := abciserver.NewSocketServer("tcp://"+local(port), kvstore.NewInMemoryApplication())
	require.NoError(t, app.Start())
	node := background(t, "node --dev --app tcp://"+local(port)+" --rpc "+local(port+1))
	commitAt(t, local(port+1), "name=ada")

	require.NoError(t, app.Stop())

	node.await(t, "twothirds-abci: ")
	require.Equal(t, cli.ExitTransient, node.interrupt())
}

func TestSingleNodeHasCometBFTsAddresses(t *testing.T) {
	t.Chdir(t.TempDir())
	require.Regexp(t, `(?s)tolerates no fault.* --rpc 127.0.0.1:26657\n.*curl '127.0.0.1:26657/`, succeed(t, "testnet --out net --replicas 1"))
	n := nodeFlags{dev: "net"}
	require.NoError(t, n.develop(io.Discard))
	require.Equal(t, "tcp://127.0.0.1:26658", n.app)
	require.Equal(t, "127.0.0.1:26657", n.cfg.RPC)
}

// 'cometbft init' gives its validator the power 10, so f is not 0.
func TestSingleNodeWithValidatorKey(t *testing.T) {
	t.Chdir(t.TempDir())
	pv := privval.GenFilePV("key.json", "state.json")
	pv.Save()
	doc := types.GenesisDoc{ChainID: "chain", GenesisTime: time.Unix(1, 0), Validators: []types.GenesisValidator{{PubKey: pv.Key.PubKey, Power: 10}}}
	require.NoError(t, doc.SaveAs("genesis.json"))
	commands := newNet(t, "--genesis genesis.json --validator-key key.json")
	require.Len(t, commands, 1, "there is no gateway")
	node := background(t, commands[0])
	_, address, _ := strings.Cut(commands[0], "--rpc ")
	status, err := commitAt(t, address, "name=ada").Status(t.Context())
	require.NoError(t, err)
	require.Equal(t, "chain", status.NodeInfo.Network)
	require.Equal(t, pv.Key.PubKey, status.ValidatorInfo.PubKey)
	require.Contains(t, node.String(), "tolerates no fault")
}
