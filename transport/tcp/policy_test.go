package tcp

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

// A process reads its policy for TLS only once, so each policy gets a process of its own.
func TestPolicyWithoutEd25519IsNamed(t *testing.T) {
	if policy := os.Getenv("GODEBUG"); strings.HasPrefix(policy, "tlsauth=") {
		cfg := testConfig()
		cfg.Key = friend
		cfg.Handler = ignoreFrames
		_, err := New(cfg)
		require.ErrorIs(t, err, transport.ErrConfig)
		require.ErrorContains(t, err, policy)
		return
	}
	for _, policy := range []string{"tlsauth=no256ecc", "tlsauth=pq"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "GODEBUG="+policy)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}
