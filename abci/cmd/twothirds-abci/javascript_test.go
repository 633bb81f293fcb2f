package main

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
)

func program(t *testing.T, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	return string(out), err
}

func awaitChain(t *testing.T, url string) {
	require.Eventually(t, func() bool {
		res, err := http.Get(url + "/abci_info")
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	}, patience, 50*time.Millisecond)
}

// The commands that testnet prints run four copies of app.js. client.js uses them through the gateway, and directly.
func TestJavaScript(t *testing.T) {
	longtest.Only(t)
	t.Chdir(npmtest.Install(t, "../../examples/js"))
	npmtest.Run(t, ".", "run", "check")
	commands, port := newNet(t, ""), freePorts(t, 5)
	var replica string
	for i, command := range commands[:4] {
		app := exec.CommandContext(t.Context(), "node", "app.js", strconv.Itoa(port+i))
		app.Stderr = t.Output()
		require.NoError(t, app.Start())
		t.Cleanup(func() { _ = app.Wait() })
		background(t, command+" --app tcp://"+local(port+i))
	}
	for _, command := range commands[:4] {
		_, address, _ := strings.Cut(command, "--rpc ")
		replica = "http://" + address
		awaitChain(t, replica)
	}
	background(t, commands[4]+" --listen "+local(port+4))
	gateway := "http://" + local(port+4)
	awaitChain(t, gateway)

	// The long value arrives at the application in several pieces.
	for url, value := range map[string]string{gateway: "ada", replica: strings.Repeat("x", 100_000)} {
		out, err := program(t, "node", "client.js", url, "name="+value)
		require.NoError(t, err, out)
		assert.Regexp(t, `^chain net\ncommitted at height [1-9]\d*\n`, out)
		assert.Contains(t, out, fmt.Sprintf("query: name is %[1]s\ntx: name=%[1]s has code 0\nblock: name=%[1]s\n", value))
	}
	out, err := program(t, "node", "client.js", gateway, "nonsense")
	assert.Error(t, err)
	assert.Contains(t, out, "refused: ")
}
