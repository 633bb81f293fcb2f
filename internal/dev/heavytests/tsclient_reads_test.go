package heavytests

import (
	"bytes"
	"context"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var readCount = flag.Int("reads", 5000, "the reads of TestTypeScriptClientProvesReads")

// bannedKey may neither query nor watch, so a gateway that asks with it gets proofs of refusals.
var bannedKey, _ = crypto.Generate(bytes.NewReader(make([]byte, 32)))

// stealKey saves a backup's key as stolen.pem, and returns its id. The primary's key would be retired during the test.
func (e *effectsCluster) stealKey() (member int) {
	require.EventuallyWithT(e.t, func(t *assert.CollectT) {
		primary, err := os.ReadFile(filepath.Join(e.dir, "replica0", "primary"))
		require.NoError(t, err)
		member = (int(primary[0]) + 3) % 4
	}, 2*time.Minute, 50*time.Millisecond)
	require.NoError(e.t, crypto.SaveKey(filepath.Join(e.dir, "stolen.pem"), e.net.Keys[member]))
	return member
}

// replaceKilled gives the seat of the killed primary to the spare, in three changes of members.
func (e *effectsCluster) replaceKilled(ctx context.Context, c *client.Client) error {
	killed := <-e.killed
	e.t.Log("replacing member", killed)
	list := append(c.Members().List(), message.Member{ID: spare, Key: e.net.Keys[spare].Public(), Address: e.net.Addresses[spare]})
	if err := e.change(ctx, c, list); err != nil {
		return err
	}
	if _, err := e.start(spare); err != nil {
		return err
	}
	list[killed].Power = 0
	list[spare].Power = 1
	if err := e.change(ctx, c, list); err != nil {
		return err
	}
	return e.change(ctx, c, slices.Delete(list, killed, killed+1))
}

// change has all voters approve a list of members, and waits until it is in force.
func (e *effectsCluster) change(ctx context.Context, c *client.Client, to []message.Member) error {
	founders, err := cert.ReadMembers(filepath.Join(e.dir, "genesis.toml"))
	if err != nil {
		return err
	}
	change := &message.Change{From: c.Members().Digest(), To: to}
	for _, m := range c.Members().List() {
		if m.Power == 0 {
			continue
		}
		if err := change.Sign(founders.Cluster(), m.ID, e.net.Keys[m.ID]); err != nil {
			return err
		}
	}
	return c.Reconfigure(ctx, change, true)
}

// A gateway with one member's key invents, replays, swaps and withholds answers, refusals and events. Beside a correct
// gateway, reads under writes are linearizable and events are exact, through a killed primary and changes of members.
// Alone, it causes errors. The checks are in verifier/test/reads.ts.
func TestTypeScriptClientProvesReads(t *testing.T) {
	longtest.Only(t)
	source := npmtest.Install(t, "../../../verifier")
	npmtest.Run(t, source, "exec", "--no", "--", "tsc")
	dir := filepath.Join(t.TempDir(), "net")
	cluster := startEffects(t, dir)
	member := cluster.stealKey()
	gateway := startEffectsGateway(t, dir, nil)
	upstream := startEffectsGateway(t, dir, nil)
	banned := startEffectsGateway(t, dir, bannedKey)
	operator := dialEffects(t, dir, nil)
	replace := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		assert.NoError(t, cluster.replaceKilled(r.Context(), operator))
	}))
	defer replace.Close()

	out, err := exec.CommandContext(t.Context(), "node", "--test-reporter=tap", filepath.Join(source, "dist/test/reads.js"),
		dir, strconv.Itoa(member), strconv.Itoa(*readCount), gateway, upstream, banned, cluster.killPrimary, replace.URL).CombinedOutput()
	t.Logf("%s", out)
	require.NoError(t, err)
	require.Contains(t, string(out), "# pass 2\n")
}
