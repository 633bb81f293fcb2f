//go:build linux

package acceptance

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	cmtjson "github.com/cometbft/cometbft/libs/json"
	coretypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Each replica's application is a process of `abci-cli kvstore`.
func TestExternalKVStore(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	sockets, apps := freeAddresses(t, founders), map[int]*process{}
	c := newCluster(t, quick(0), func(c *cluster, id int) *exec.Cmd { return c.nodeCommand(id, "tcp://"+sockets[id]) })
	startBoth := func(id int) {
		c.start(id) // it waits for the application
		cmd := exec.Command(program(t, "abci-cli"), "kvstore", "--address", "tcp://"+sockets[id], "--persist", appDir(c.net, id))
		apps[id] = startProcess(t, cmd, filepath.Join(c.net.Dir(id), "app-output"))
	}
	for _, id := range c.members {
		startBoth(id)
	}
	l := startLoad(c, 20)
	l.commitTo(c.members...)

	useCurl(t, c)
	useClient(t, c)

	require.NoError(t, apps[2].Kill())
	require.Equal(t, 75, c.awaitExit(2).State().ExitCode())
	require.Contains(t, c.last[2].tail(3), "lost the connection to the application at tcp://"+sockets[2])
	t.Log(c.last[2].tail(1))
	l.commitTo(0, 1, 3)
	startBoth(2)
	l.verify()
	c.stop(c.members...)
}

// curl runs curl, and decodes the result in its output.
func curl(t *testing.T, result any, args ...string) {
	output, err := exec.Command("curl", append([]string{"--silent", "--show-error", "--noproxy", "*", "--max-time", "180"}, args...)...).CombinedOutput()
	require.NoError(t, err, "%s", output)
	var response struct{ Result, Error json.RawMessage }
	require.NoError(t, json.Unmarshal(output, &response), "%s", output)
	require.Empty(t, string(response.Error))
	require.NoError(t, cmtjson.Unmarshal(response.Result, result), "%s", output)
}

func useCurl(t *testing.T, c *cluster) {
	if _, err := exec.LookPath("curl"); err != nil && os.Getenv("CI") != "true" {
		t.Log("curl is not installed, so it is left out")
		return
	}
	var sent coretypes.ResultBroadcastTx
	curl(t, &sent, c.rpc[0]+`/broadcast_tx_sync?tx="name=satoshi"`)
	require.Zero(t, sent.Code)
	c.awaitHeight(c.awaitTx(0, sent.Hash).Height, 1)

	var got, posted coretypes.ResultABCIQuery
	curl(t, &got, c.rpc[1]+`/abci_query?data="name"`)
	require.Equal(t, "satoshi", string(got.Response.Value))
	curl(t, &posted, "--data", `{"jsonrpc": "2.0", "id": 1, "method": "abci_query", "params": {"data": "6e616d65"}}`, c.rpc[1])
	require.Equal(t, "satoshi", string(posted.Response.Value))

	var refused coretypes.ResultBroadcastTxCommit
	curl(t, &refused, c.rpc[0]+`/broadcast_tx_commit?tx="malformed"`)
	require.NotZero(t, refused.CheckTx.Code)
	require.Zero(t, refused.Height)
}

func useClient(t *testing.T, c *cluster) {
	tx := types.Tx("color=blue")
	sent, err := c.clients[3].BroadcastTxAsync(t.Context(), tx)
	require.NoError(t, err)
	found := c.awaitTx(0, sent.Hash)
	require.Equal(t, tx, found.Tx)
	require.NotEmpty(t, found.TxResult.Events)

	block, err := c.clients[0].Block(t.Context(), &found.Height)
	require.NoError(t, err)
	require.Equal(t, tx, block.Block.Txs[found.Index])
	status, err := c.clients[3].Status(t.Context())
	require.NoError(t, err)
	require.Equal(t, status.ValidatorInfo.Address, block.Block.ProposerAddress)
	_, err = c.clients[0].Health(t.Context())
	require.NoError(t, err)
	_, err = c.clients[0].Commit(t.Context(), nil)
	require.ErrorContains(t, err, "not supported")
}

func (c *cluster) awaitTx(id int, hash []byte) (found *coretypes.ResultTx) {
	c.await("the transaction is committed", func() bool {
		var err error
		found, err = c.clients[id].Tx(c.t.Context(), hash, false)
		return err == nil
	})
	return found
}
